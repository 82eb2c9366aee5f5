"""A process that ends in order says goodbye, however it ends: the other members see it leave, not fail."""

import os
import queue
import signal
import sys
import textwrap
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import gossip
import pytest
from conftest import MakeNode
from gossip._process.signal_mask import with_signals_blocked
from rig.process import Process
from support import DEADLINE, PYTHONPATH, Recorder, eventually, need, pool_config

ENVIRONMENT = {**os.environ, "PYTHONPATH": PYTHONPATH}

BOOT = """
    import os, signal, sys, threading
    import gossip
    from support import config, pool_config

    # Wherever a function of this file runs, the names that it made stay.
    kept = []

    def boot():
        node = gossip.Gossip(config(f"worker-{os.getpid()}")).start()
        kept.append(node.register_pool(pool_config(probe_interval=30.0)))
        kept[0].join([sys.argv[1]], timeout=20)
        return node
"""


@pytest.fixture
def seed(make_node: MakeNode) -> gossip.Pool:
    """The member that hears how the others go; it finds no failure by itself within the test."""
    return make_node("seed").register_pool(pool_config(probe_interval=30.0))


@contextmanager
def running(seed: gossip.Pool, tmp_path: Path, script: str, *command: str) -> Iterator[Process]:
    """Runs a script that joins the seed, and ends it with the block."""
    program = tmp_path / "program.py"
    program.write_text(textwrap.dedent(BOOT) + textwrap.dedent(script))
    arguments = [*(command or [sys.executable, "-X", "faulthandler", str(program)]), seed.local_node.endpoint]
    with Process(*arguments, env=ENVIRONMENT, cwd=tmp_path) as process:
        yield process
        # Its children may keep the output open.
        process.popen.wait(DEADLINE)


def expect_goodbyes(news: gossip.Subscription[gossip.Event], count: int) -> None:
    for _ in range(count):
        event = news.get(timeout=DEADLINE)
        assert isinstance(event, gossip.MemberLeft)
        assert not event.failed, event.member.name


@pytest.mark.slow
@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_workers_of_every_start_method_say_goodbye(seed: gossip.Pool, tmp_path: Path, method: str) -> None:
    news = seed.events(gossip.MemberLeft)
    script = f"""
        import multiprocessing

        if __name__ == "__main__":
            with gossip.Gossip(config("parent")):
                context = multiprocessing.get_context({method!r})
                workers = [context.Process(target=boot) for _ in range(2)]
                for worker in workers:
                    worker.start()
                for worker in workers:
                    worker.join()
    """
    with running(seed, tmp_path, script):
        expect_goodbyes(news, 2)


def test_a_worker_keeps_its_node_while_its_threads_run(seed: gossip.Pool, tmp_path: Path) -> None:
    news = seed.events(gossip.MemberLeft)
    messages = seed.messages()
    script = """
        import multiprocessing

        def work():
            boot()
            threading.Thread(target=later).start()

        def later():
            threading.Event().wait(0.5)
            kept[0].send_reliable(kept[0].member("seed"), b"from a thread", timeout=20)

        worker = multiprocessing.get_context("fork").Process(target=work)
        worker.start()
        worker.join()
        sys.exit(worker.exitcode)
    """
    with running(seed, tmp_path, script) as program:
        assert messages.get(timeout=DEADLINE).data == b"from a thread"
        expect_goodbyes(news, 1)
    assert program.status() == 0


# Python's own waits miss a signal that comes just before they begin: the programs look again after a moment.
WAYS_TO_WAIT = {
    "a with block": """
        with boot():
            print("ready", flush=True)
            while not threading.Event().wait(0.05):
                pass
    """,
    "a wait of the library": """
        node = boot()
        print("ready", flush=True)
        list(kept[0].messages())
    """,
    "a wait of another thread": """
        node = boot()
        threading.Thread(target=lambda: list(node.events()), daemon=True).start()
        print("ready", flush=True)
        while not threading.Event().wait(0.05):
            pass
    """,
    "asyncio": """
        import asyncio
        from gossip import aio

        async def main():
            async with aio.Gossip(config("worker")) as node:
                await node.register_pool(pool_config(probe_interval=30.0)).join([sys.argv[1]])
                print("ready", flush=True)
                await asyncio.Event().wait()

        asyncio.run(main())
    """,
    "uvloop": """
        import asyncio
        import uvloop
        from gossip import aio

        async def main():
            async with aio.Gossip(config("worker")) as node:
                await node.register_pool(pool_config(probe_interval=30.0)).join([sys.argv[1]])
                print("ready", flush=True)
                await asyncio.Event().wait()

        uvloop.run(main())
    """,
}


@pytest.mark.slow
@pytest.mark.parametrize("way", WAYS_TO_WAIT)
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_program_that_is_told_to_end_says_goodbye(
    seed: gossip.Pool, tmp_path: Path, way: str, number: signal.Signals
) -> None:
    if way == "uvloop":
        need("uvloop")
    news = seed.events(gossip.MemberLeft)

    with running(seed, tmp_path, "gossip.exit_on_signals()\n" + textwrap.dedent(WAYS_TO_WAIT[way])) as program:
        assert program.line() == "ready"
        program.send_signal(number)
        expect_goodbyes(news, 1)
    assert program.status() == 0


@pytest.mark.slow
def test_workers_that_their_pool_terminates_say_goodbye(seed: gossip.Pool, tmp_path: Path) -> None:
    news = seed.events(gossip.MemberLeft)
    script = """
        import contextlib, multiprocessing, time

        def begin():
            gossip.exit_on_signals()
            boot()

        def terminate_again(workers):
            # The pool wakes a worker just before it sends SIGTERM, and Python misses one that comes before a wait.
            while True:
                time.sleep(5)
                for worker in workers:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(worker, signal.SIGTERM)

        with multiprocessing.get_context("fork").Pool(2, begin) as pool:
            pool.map(abs, range(8))
            kept.append(boot())
            kept[-2].wait_for(4, timeout=20)
            workers = [worker.pid for worker in multiprocessing.active_children()]
            threading.Thread(target=terminate_again, args=(workers,), daemon=True).start()
        # The end of the block terminates the workers.
    """
    with running(seed, tmp_path, script):
        expect_goodbyes(news, 3)


def test_a_signal_breaks_off_no_goodbye_that_is_under_way(seed: gossip.Pool, tmp_path: Path) -> None:
    news = seed.events(gossip.MemberLeft)
    script = """
        gossip.exit_on_signals()
        boot()
        leave = gossip.Gossip.leave

        def leave_and_be_terminated(node, timeout):
            os.kill(os.getpid(), signal.SIGTERM)
            leave(node, timeout=timeout)

        gossip.Gossip.leave = leave_and_be_terminated
    """
    with running(seed, tmp_path, script) as program:
        expect_goodbyes(news, 1)
    assert program.status() == 0


@pytest.mark.slow
def test_workers_that_end_without_a_signal_say_goodbye(seed: gossip.Pool, tmp_path: Path) -> None:
    news = seed.events(gossip.MemberLeft)
    script = """
        import multiprocessing

        with multiprocessing.get_context("fork").Pool(2, boot) as pool:
            pool.map(abs, range(8))
            pool.close()
            pool.join()
    """
    with running(seed, tmp_path, script) as program:
        expect_goodbyes(news, 2)
    assert program.status() == 0


def test_ignored_signals_stay_ignored() -> None:
    before = signal.signal(signal.SIGHUP, signal.SIG_IGN)
    try:
        gossip.exit_on_signals(signal.SIGHUP)
        assert signal.getsignal(signal.SIGHUP) is signal.SIG_IGN
    finally:
        signal.signal(signal.SIGHUP, before)


CELERY = """
    from celery import Celery
    from celery.signals import worker_process_init

    app = Celery("program", broker="memory://")
    worker_process_init.connect(lambda **_: boot(), weak=False)

    if __name__ == "__main__":
        app.worker_main(["worker", "--pool=prefork", "--concurrency=2", "--loglevel=ERROR", "--without-gossip"])
"""


def test_workers_of_celery_say_goodbye(seed: gossip.Pool, tmp_path: Path) -> None:
    need("celery")
    news = seed.events(gossip.MemberLeft)

    with running(seed, tmp_path, CELERY) as program:
        seed.wait_for(3, timeout=DEADLINE)
        program.send_signal(signal.SIGTERM)
        expect_goodbyes(news, 2)


def test_the_threads_of_a_node_take_no_signals(make_node: MakeNode) -> None:
    """Python runs handlers in the main thread, which sleeps on if another thread is given the signal."""
    node = make_node("a")
    node.register_pool(pool_config(), Recorder())
    with node.listen(0x0101) as listener, listener.share():
        python = {thread.native_id: thread.name for thread in threading.enumerate()}

        def taking() -> dict[str, bool]:
            """The names of all threads, and whether one of that name takes SIGTERM."""
            names: dict[str, bool] = {}
            for task in Path("/proc/self/task").iterdir():
                with suppress(FileNotFoundError, ProcessLookupError):
                    name = python.get(int(task.name)) or (task / "comm").read_text().strip()
                    mask = int((task / "status").read_text().split("SigBlk:\t")[1].split()[0], 16)
                    names[name] = names.get(name, False) or not mask >> (signal.SIGTERM - 1) & 1
            return names

        quiet = dict.fromkeys(["gossip-io-0", "gossip-cb-0", "gossip-log", "gossip-delegate-1", "gossip-share"], False)
        # Those that call the application take signals while they do so.
        eventually(lambda: taking().items() >= quiet.items())
        assert taking()["MainThread"]


def test_a_program_that_a_hook_starts_ends_at_sigterm(make_node: MakeNode) -> None:
    started: queue.Queue[Process] = queue.Queue()

    class Starter(gossip.Delegate):
        def notify_join(self, member: gossip.Member) -> None:
            started.put(Process("sleep", "600"))

    make_node("a").register_pool(pool_config(), Starter())
    program = started.get(timeout=DEADLINE)
    program.terminate()
    assert program.wait() == -signal.SIGTERM


def test_a_signal_that_comes_while_threads_begin_is_served_after_it() -> None:
    with pytest.raises(KeyboardInterrupt):
        with_signals_blocked(signal.pthread_kill, threading.get_ident(), signal.SIGINT)
    assert not signal.pthread_sigmask(signal.SIG_BLOCK, ())

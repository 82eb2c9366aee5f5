"""SIGTERM beside loops, other handlers, servers and `multiprocessing`."""

import os
import signal
from contextlib import closing
from http.client import HTTPConnection

import gossip
import pytest
from rig.pausing import assert_quiet, without_pauses
from support import DEADLINE, need

from connect.hosts import Host
from connect.hosts import host as host

pool = gossip.connect("shop")

LOOPS = """
    import asyncio, time
    def follow(source, is_awaited):
        try:
            for item in source:
                if is_awaited(item):
                    break
        finally:
            print('went on after', source)
    async def follow_async(source, is_awaited):
        try:
            async for item in source:
                if is_awaited(item):
                    break
        finally:
            print('went on after', source)
    def waits(pool, news):
        next(approval := pool.map.watch('approved'))
        next(busy := pool.map.watch(prefix='busy'))
        yield approval, bool
        yield busy, lambda entries: not entries
        yield pool.events(snapshot=False), bool
        yield pool.messages(), bool
        yield news, bool
    async def main(shop):
        async with shop:
            pool.map.own['busy'] = b''
            # A slow leave gives the loops time to go wrong.
            pool._worker().at_end.callback(time.sleep, 0.3)
            for wait in waits(pool, pool.subscribe('a')):
                threading.Thread(target=follow, args=wait).start()
            tasks = [asyncio.create_task(follow_async(*wait)) for wait in waits(shop, await shop.subscribe('a'))]
            print('waiting')
            await asyncio.wait(tasks)
    asyncio.run(main(gossip.aio.connect('shop')))
"""


def test_no_loop_looks_successful(host: Host) -> None:
    script = host.script(LOOPS)
    script.says("waiting\n")
    assert (script.end(signal.SIGTERM), without_pauses(script.output)) == (-signal.SIGTERM, "waiting\n")


def test_the_loops_of_a_running_handler_still_work(host: Host) -> None:
    script = host.script("""
        def handle(request):
            changes = pool.events(gossip.ServersChanged)
            os.kill(os.getpid(), signal.SIGTERM)
            for _ in changes:
                if not pool.servers('stop'):
                    break
            for _ in (states := pool.map.watch('a')):
                states.close()
            changes.close()
            list(changes)
            return b'done'
        with pool:
            pool.serve('stop', handle)
            list(pool.map.watch('b'))
    """)
    assert pool.call("stop", b"", timeout=DEADLINE).data == b"done"
    assert script.end() == -signal.SIGTERM
    assert_quiet(script.output)


def test_a_daemon_thread_does_not_pass_its_watch_at_the_exit(host: Host) -> None:
    script = host.script("""
        def follow():
            for _ in pool.map.watch('approved'):
                os.kill(os.getpid(), signal.SIGTERM)
            print('went on')
        gossip.exit_on_signals()
        pool.start()
        thread = threading.Thread(target=follow, daemon=True)
        pool._worker().at_end.callback(thread.join)
        thread.start()
        list(pool.map.watch('b'))
    """)
    assert script.end() == 0
    assert_quiet(script.output)


def test_a_chained_handler_runs_once_and_to_its_end(host: Host) -> None:
    script = host.script("""
        def report(number, frame):
            print('before')
            previous(number, frame)
            print('after')
            has_reported.set()
        with pool:
            pool._worker().at_end.callback((has_reported := threading.Event()).wait)
            previous = signal.signal(signal.SIGTERM, report)
            for _ in pool.map.watch('a'):
                signal.raise_signal(signal.SIGTERM)
            print('went on')
    """)
    assert (script.end(), without_pauses(script.output)) == (-signal.SIGTERM, "before\nafter\n")


def test_the_process_ends_by_the_signal_even_if_the_main_thread_blocks_it(host: Host) -> None:
    script = host.script("""
        with pool:
            threading.Thread(target=threading.Event().wait).start()
            signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
            os.kill(os.getpid(), signal.SIGTERM)
            list(pool.map.watch('a'))
    """)
    assert script.end() == -signal.SIGTERM


def test_the_process_ends_by_the_signal_even_if_all_threads_block_it_by_then(host: Host) -> None:
    """That happens if a request handler catches the signal while the main thread starts a thread of the package."""
    script = host.script("""
        def catch():
            signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])
            signal.raise_signal(signal.SIGTERM)
        # Before the block, so that the thread of the log inherits the mask and can't catch the signal by chance.
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        with pool:
            pool._worker().at_end.callback((thread := threading.Thread(target=catch)).join)
            thread.start()
            list(pool.map.watch('a'))
    """)
    assert script.end() == -signal.SIGTERM


@pytest.mark.parametrize("has_thread", [False, True])
def test_uvicorn_finishes_its_request_within_a_block(host: Host, has_thread: bool) -> None:
    need("uvicorn")
    script = host.script(f"""
        import asyncio, warnings
        from gossip.contrib import uvicorn
        warnings.simplefilter('ignore', DeprecationWarning)
        async def app(scope, receive, send):
            if os.fork() == 0:
                os._exit(signal.getsignal(signal.SIGTERM) is not signal.SIG_DFL)
            assert os.wait()[1] == 0
            signal.raise_signal(signal.SIGTERM)
            await asyncio.sleep(0.5)
            await send(dict(type='http.response.start', status=200))
            await send(dict(type='http.response.body', body=pool.map.get('a', b'paid')))
        async def main():
            config = gossip.Config(bind_addr='127.0.0.1', bind_port=0)
            async with gossip.aio.connect('shop'), gossip.aio.Gossip(config) as node:
                if {has_thread}:
                    gossip._process.sigterm_handler.EXIT_TIMEOUT = 0.5
                    threading.Thread(target=lambda: print(list(pool.map.watch('a')))).start()
                listener = node.listen_tcp()
                print(node.address[1])
                await uvicorn.serve(app, listener, lifespan='off', log_level='error')
        asyncio.run(main())
    """)
    script.says("\n")
    with closing(HTTPConnection("127.0.0.1", int(script.output), timeout=DEADLINE)) as client:
        client.request("GET", "/")
        assert client.getresponse().read() == b"paid"
    assert script.end() == (128 + signal.SIGTERM if has_thread else 0)
    assert ["the program is ended" in line for line in without_pauses(script.output).splitlines()[1:]] == [
        True
    ] * has_thread


def test_a_child_leaves_although_its_main_thread_misses_the_signal(host: Host) -> None:
    departures = pool.events(gossip.MemberLeft)
    script = host.script("""
        import multiprocessing
        def work():
            pool.start()
            pool.wait_for(2)
            threading.Thread(target=threading.Event().wait, daemon=True).start()
            # The other thread catches it. As in the race, nothing then interrupts the wait.
            signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
            pool.serve('pid', lambda _: b'%d' % os.getpid())
            threading.Event().wait()
        (child := multiprocessing.get_context('fork').Process(target=work, daemon=True)).start()
        child.join()
    """)
    os.kill(int(pool.call("pid", b"", timeout=DEADLINE).data), signal.SIGTERM)
    assert script.end() == 0 and not departures.get(DEADLINE).failed
    assert_quiet(script.output)


def test_a_new_child_of_a_started_process_misses_no_signal(host: Host) -> None:
    script = host.script("""
        pool.start()
        for _ in range(20):
            if (child := os.fork()) == 0:
                threading.Event().wait()
            os.kill(child, signal.SIGTERM)
            assert os.wait()[1] == signal.SIGTERM
        assert not signal.pthread_sigmask(signal.SIG_BLOCK, [])
    """)
    assert script.end() == 0


@pytest.mark.slow
def test_500_blocks_of_a_process_pool_end(host: Host) -> None:
    script = host.script("""
        import multiprocessing
        for _ in range(500):
            with multiprocessing.get_context('fork').Pool(1, pool.start) as workers:
                workers.map(abs, range(3))
            print('ended')
    """)
    for blocks in range(50, 501, 50):
        script.says("ended", blocks)
    assert script.end() == 0 and "Traceback" not in script.output

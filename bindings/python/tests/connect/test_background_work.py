"""Jobs, tasks and loops that go on during SIGTERM or the exit."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import gossip
import pytest
from rig.pausing import assert_quiet, without_pauses
from support import DEADLINE

from connect.hosts import Host
from connect.hosts import host as host

pool = gossip.connect("shop")

CHILD = """
    import ctypes, multiprocessing, time
    def wait_in_c(seconds):
        # Like a database driver, it goes on after an interruption.
        ctypes.CDLL(None).system(b'sleep %d' % seconds)
"""
END = """
    (child := multiprocessing.get_context('fork').Process(target=work, daemon=True)).start()
    child.join()
    print('status', child.exitcode)
"""


@pytest.mark.slow
@pytest.mark.parametrize("job", ["time.sleep(2)", "wait_in_c(2)"])
def test_a_child_that_has_handled_sigterm_itself_finishes_its_job(host: Host, job: str) -> None:
    work = f"""
    def work():
        def stop(number, frame):
            signal.signal(signal.SIGTERM, previous)
        with pool:
            previous = signal.signal(signal.SIGTERM, stop)
            os.kill(os.getpid(), signal.SIGTERM)
            {job}
            pool.map.own['job'] = b'done'
        print('done')
    """
    script = host.script(CHILD + work + END)
    assert script.end() == 0 and without_pauses(script.output).endswith("done\nstatus 0\n")


@pytest.mark.parametrize(
    ("before", "wait"),
    [
        ("pass", "wait_in_c(3600)"),
        ("signal.signal(signal.SIGTERM, signal.signal(signal.SIGTERM, print))", "threading.Event().wait()"),
        ("gossip._process.sigterm_handler.restore(signal.signal(signal.SIGTERM, print))", "wait_in_c(3600)"),
        ("signal.signal(signal.SIGTERM, signal.signal(signal.SIGTERM, print)); pool.__enter__()", "wait_in_c(3600)"),
    ],
    ids=["in a long call", "after another handler", "after a server", "in a later block"],
)
def test_a_child_whose_main_thread_misses_sigterm_leaves(host: Host, before: str, wait: str) -> None:
    departures = pool.events(gossip.MemberLeft)
    work = f"""
    def work():
        pool.start()
        pool.wait_for(2)
        {before}
        threading.Thread(target=threading.Event().wait, daemon=True).start()
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        pool.serve('pid', lambda _: b'%d' % os.getpid())
        {wait}
    """
    script = host.script(CHILD + work + END)
    os.kill(int(pool.call("pid", b"", timeout=DEADLINE).data), signal.SIGTERM)
    assert script.end() == 0 and not departures.get(DEADLINE).failed


@pytest.mark.parametrize(
    "loop",
    [
        "for entries in pool.map.watch(prefix=''):\n                if len(entries) == 2:",
        "for event in events:\n                if getattr(event, 'key', None) == 'result':",
    ],
    ids=["watch", "events"],
)
def test_after_sigterm_a_handler_can_rely_on_a_background_loop(host: Host, loop: str) -> None:
    script = host.script(f"""
        import time
        pool, has_result = gossip.connect('shop', leave_timeout=60), threading.Event()
        def follow(events):
            {loop}
                    has_result.set()
        def handle(request):
            os.kill(os.getpid(), signal.SIGTERM)
            while pool.servers('order'):
                time.sleep(0.01)
            print('leaving')
            has_result.wait()
            return b'done'
        with pool:
            pool.map.own['busy'] = b''
            threading.Thread(target=follow, args=[pool.events(gossip.EntryChanged, gossip.ServersChanged)]).start()
            pool.serve('order', handle)
            # Python would miss a signal that arrives just before a wait without a time limit.
            while True:
                time.sleep(0.05)
    """)
    with ThreadPoolExecutor() as threads:
        call = threads.submit(pool.call, "order", b"", timeout=DEADLINE / 2)
        script.says("leaving")
        pool.map.own["result"] = b""
        assert call.result().data == b"done"
    assert (script.end(), without_pauses(script.output)) == (-signal.SIGTERM, "leaving\n")


def test_the_exit_ends_a_thread_quietly_whose_task_awaits_get(host: Host) -> None:
    program = """if True:
        import asyncio, atexit, sys, threading, gossip.aio
        sys.stderr = sys.stdout
        is_following = threading.Event()
        atexit.register(lambda: thread.join())
        shop = gossip.aio.connect('shop', map_file='shop.map')
        async def follow():
            subscription = await shop.subscribe('news')
            asyncio.get_running_loop().call_soon(is_following.set)
            await subscription.get()
        thread = threading.Thread(target=asyncio.run, args=[follow()], daemon=True)
        thread.start()
        is_following.wait()
    """
    script = host.start("-c", program)
    assert script.end() == 0
    assert_quiet(script.output)

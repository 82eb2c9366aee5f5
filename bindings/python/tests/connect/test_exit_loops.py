"""The code after a loop over a watch or a subscription doesn't run merely because the process exits."""

import pytest
from rig.pausing import without_pauses

from connect.hosts import Host
from connect.hosts import host as host

pytestmark = pytest.mark.slow

ASYNC_SOURCES = ["shop.map.watch('flag')", "shop.events()", "await shop.subscribe('news')"]

TASK = """if True:
    import asyncio, atexit, threading, gossip.aio
    is_following = threading.Event()
    # Functions of atexit run in reverse order, so the node has left before this one.
    atexit.register(lambda: at_exit())
    shop = gossip.aio.connect('shop', map_file='shop.map')
    async def follow():
        global source, task, loop
        await shop.wait_for(1)
        source, task, loop = {source}, asyncio.current_task(), asyncio.get_running_loop()
        loop.call_soon(is_following.set)
        async for _ in source:
            pass
        print('after the loop', flush=True)
"""

SHARED_LOOP = """
    async def close_clients():
        {first}
        await asyncio.wait([task])
        await asyncio.sleep(0.01)
        print('cancelled' if task.cancelled() else 'done')
    def at_exit():
        asyncio.run_coroutine_threadsafe(close_clients(), loop).result()
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    asyncio.run_coroutine_threadsafe(follow(), loop)
    is_following.wait()
"""

OWN_THREAD = """
    def at_exit():
        {at_exit}
    thread = threading.Thread(target=asyncio.run, args=[follow()], daemon=True)
    thread.start()
    is_following.wait()
"""


def output_of(host: Host, program: str) -> str:
    script = host.start("-c", program)
    assert script.end() == 0
    return without_pauses(script.output)


@pytest.mark.parametrize("source", ASYNC_SOURCES)
@pytest.mark.parametrize("at_exit", ["pass", "thread.join()"])
def test_a_task_in_a_daemon_thread_ends_quietly_inside_its_loop(host: Host, source: str, at_exit: str) -> None:
    assert output_of(host, (TASK + OWN_THREAD).format(source=source, at_exit=at_exit)) == ""


@pytest.mark.parametrize("source", ASYNC_SOURCES)
@pytest.mark.parametrize(
    ("first", "output"),
    [("pass", "cancelled\n"), ("task.cancel()", "cancelled\n"), ("source.close()", "after the loop\ndone\n")],
)
def test_a_function_of_atexit_can_await_the_task(host: Host, source: str, first: str, output: str) -> None:
    assert output_of(host, (TASK + SHARED_LOOP).format(source=source, first=first)) == output


THREAD = """if True:
    import atexit, threading, gossip
    atexit.register(lambda: thread.join())
    node = gossip.Gossip(gossip.Config(bind_addr='127.0.0.1', bind_port=0)).start()
    pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=1 << 20))
    source = {source}
    def follow():
        for _ in source:
            pass
        print('after the loop', flush=True)
    thread = threading.Thread(target=follow, daemon=True)
    thread.start()
    {end}
"""


@pytest.mark.parametrize(("end", "output"), [("pass", ""), ("node.close()", "after the loop\n")])
def test_a_watch_of_an_ordinary_node_ends_normally_only_if_the_program_ends_it(
    host: Host, end: str, output: str
) -> None:
    assert output_of(host, THREAD.format(source="pool.map.watch('flag')", end=end)) == output


@pytest.mark.parametrize("source", ["pool.map.watch('flag')", "pool.events()"])
def test_a_loop_in_a_function_of_atexit_raises_an_error(host: Host, source: str) -> None:
    program = f"""if True:
        import atexit, gossip
        @atexit.register
        def follow():
            try:
                for _ in source:
                    pass
            except gossip.ClosedError:
                print('closed')
        node = gossip.Gossip(gossip.Config(bind_addr='127.0.0.1', bind_port=0)).start()
        pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=1 << 20))
        source = {source}
    """
    assert output_of(host, program) == "closed\n"

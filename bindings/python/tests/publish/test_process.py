"""Publications with few file descriptors, with Ctrl-C, after a fork and at the interpreter's exit."""

import gossip
import pytest
from gossip import Publication
from process.test_signals_and_forks import run


@pytest.mark.slow
def test_subscriptions_of_coroutines_need_no_file_descriptors() -> None:
    ended = run("""
        import asyncio, resource
        from gossip import aio
        from support import config, pool_config

        async def main():
            async with aio.Gossip(config("a")) as node:
                pool = node.register_pool(pool_config())
                rooms = [await pool.subscribe(f"room:{number}") for number in range(300)]
                readers = asyncio.gather(*(room.get() for room in rooms))
                await asyncio.sleep(0)
                for number in range(300):
                    await pool.publish(f"room:{number}", b"%d" % number)
                assert [int(event.data) for event in await readers] == list(range(300))

        resource.setrlimit(resource.RLIMIT_NOFILE, (128, 128))
        asyncio.run(main())
    """)

    assert (ended.returncode, ended.stderr) == (0, "")


def test_ctrl_c_in_subscribe_leaves_no_subscription() -> None:
    ended = run("""
        import signal, socket, threading
        import gossip
        from support import config, eventually, pool_config

        def interrupt():
            eventually(lambda: pool.stats().counters["commands_open"])
            signal.raise_signal(signal.SIGINT)

        silent, node = socket.create_server(("127.0.0.1", 0)), gossip.Gossip(config("a")).start()
        pool = node.register_pool(pool_config(seeds=[silent.getsockname()]))
        threading.Thread(target=interrupt).start()
        try:
            pool.subscribe("s")
        except KeyboardInterrupt:
            eventually(lambda: not pool.stats().counters["commands_open"])
            print(pool.stats().counters["subscriptions"])
        node.close()
    """)

    assert ended.stdout == "0\n", ended.stderr


def test_a_forked_child_gets_errors_and_the_exit_of_the_parent_delivers(node: gossip.Gossip) -> None:
    subscription = node.register_pool(gossip.PoolConfig.lan(1)).subscribe("s")

    ended = run(f"""
        import os, sys, threading
        import gossip
        from support import config

        node = gossip.Gossip(config("parent")).start()
        pool = node.register_pool(gossip.PoolConfig.lan(1, seeds=[{node.address!r}]))
        own = pool.subscribe("s")
        pool.publish("s", b"before")
        if (child := os.fork()) == 0:
            for call in (lambda: pool.publish("s", b"child"), lambda: pool.subscribe("s"), own.get):
                try:
                    call()
                except gossip.ForkedError:
                    print("forked")
            own.close()
            sys.exit()
        assert os.waitpid(child, 0)[1] == 0
        assert own.get(60).data == b"before" and not own.ended
        threading.Thread(target=pool.subscribe("idle").get, daemon=True).start()
        pool.publish("s", b"after")
    """, "-W", "ignore::DeprecationWarning")  # fmt: skip

    assert (ended.returncode, ended.stdout, ended.stderr) == (0, "forked\n" * 3, "")
    assert subscription.drain() == [Publication("s", data, "parent", {}) for data in (b"before", b"after")]


@pytest.mark.slow
def test_the_exit_of_a_forked_child_is_quiet_and_does_not_deafen_the_reader_of_its_parent() -> None:
    ended = run("""
        import asyncio, os, sys, time
        from gossip import aio
        from support import DEADLINE, config, pool_config

        async def start():
            node = await aio.Gossip(config("a")).start()
            pool = node.register_pool(pool_config())
            subscription = await pool.subscribe("s")
            reader = asyncio.create_task(subscription.get())
            await asyncio.sleep(0)
            return node, pool, reader

        # It forks between two runs. A child that exits inside of a task hangs in asyncio.
        with asyncio.Runner() as runner:
            node, pool, reader = runner.run(start())
            if (child := os.fork()) == 0:
                # The check for an idle node is then due, when the reader is cancelled.
                time.sleep(aio._calls.WATCHED_FOR)
                reader.cancel()
                runner.run(asyncio.wait([reader]))
                sys.exit()
            os.waitpid(child, 0)
            pool.sync.publish("s", b"after")
            print(runner.run(asyncio.wait_for(reader, DEADLINE)).data)
            # asyncio itself has deafened the loop to other threads.
            node.sync.close()
    """, "-W", "ignore::DeprecationWarning")  # fmt: skip

    assert (ended.returncode, ended.stdout, ended.stderr) == (0, "b'after'\n", "")

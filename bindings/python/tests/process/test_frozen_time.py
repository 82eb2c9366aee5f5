"""Timeouts expire while freezegun stops the clocks of the standard library."""

import pytest
from support import need

from process.test_signals_and_forks import run


@pytest.mark.parametrize("is_imported_first", [False, True])
def test_timeouts_expire(is_imported_first: bool) -> None:
    need("freezegun")
    ended = run(f"""
    import asyncio, freezegun, pytest
    if {is_imported_first}:
        import gossip.aio
    freezegun.freeze_time("2030-01-01").start()
    import gossip
    from support import config, pool_config

    with gossip.Gossip(config("a")) as node, node.listen_tcp() as listener, listener.share() as shared:
        pool = node.register_pool(pool_config())
        shared.settimeout(0.3)
        for wait in (lambda: pool.wait_for(2, timeout=0.05), lambda: pool.messages().get(0.05), shared.accept):
            with pytest.raises(TimeoutError):
                wait()

    class Hanging(gossip.aio.Delegate):
        async def notify_join(self, member):
            await asyncio.Event().wait()

    async def main():
        async with gossip.aio.Gossip(config("a")) as node:
            with pytest.raises(TimeoutError, match="member"):
                await node.register_pool(pool_config(), Hanging()).wait_for(2, timeout=0.05)

    asyncio.run(main())
    """)

    assert ended.returncode == 0, ended.stderr

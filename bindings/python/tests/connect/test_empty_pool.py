"""A script that has found nothing to talk to says so."""

import gossip
import pytest
from rig.pausing import assert_quiet

from connect.hosts import Host
from connect.hosts import host as host

pool = gossip.connect("shop")

WARNING = "no other process of 'shop' was found"

JOBS = {
    "block": "with pool: pool.map.get('payments')",
    "plain": "pool.publish('notices', b'')",
    "asyncio": """
        import asyncio
        async def main():
            async with gossip.aio.connect('shop') as pool:
                await anext(pool.map.watch('payments'))
        asyncio.run(main())
    """,
}


@pytest.mark.parametrize("kind", JOBS)
def test_a_job_warns_only_without_its_servers(host: Host, kind: str) -> None:
    script = host.script(JOBS[kind])
    assert (script.end(), script.output.count(WARNING)) == (0, 1)
    with pool:
        script = host.script(JOBS[kind])
        assert script.end() == 0
        assert_quiet(script.output)


def test_healthy_programs_are_silent(host: Host, caplog: pytest.LogCaptureFixture) -> None:
    with pool, pool.serve("shout", lambda request: request.data.upper()):
        pass
    with pool, pool.subscribe("news"):
        pass
    with pool:
        assert host.script(JOBS["block"]).end() == 0
    with gossip.connect("shop", map_file="new.map") as first:
        assert not first.map
    assert WARNING not in caplog.text
    with pool:
        pass
    assert WARNING in caplog.text

"""A new worker takes the port of one that has ended, while a caller still lists the former one."""

import gossip
import pytest
from support import DEADLINE, eventually

# Nothing notices the end of the former member.
POOL = gossip.PoolConfig.lan(1, crash_detection=False, probe_interval=3600)


def node_at(name: str, port: int = 0) -> gossip.Gossip:
    # No other test uses this address, so the port stays free.
    return gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.83.1", bind_port=port))


def test_calls_to_a_former_member_do_not_count_against_its_successor(caplog: pytest.LogCaptureFixture) -> None:
    with node_at("caller") as node, node_at("old") as old:
        pool, port = node.register_pool(POOL), old.address[1]
        old.register_pool(POOL).join([node.address], timeout=DEADLINE)
        pool.wait_for(2, timeout=DEADLINE)
        old.shutdown()
        with node_at("new", port) as new:
            new.register_pool(POOL).join([node.address], timeout=DEADLINE)
            pool.wait_for(lambda _: "new" in pool, timeout=DEADLINE)

            for name in ["old"] * 3 + ["new"] * 3:
                with pytest.raises(gossip.NotTakenError):
                    pool.request(name, f"for-{name}", b"", timeout=DEADLINE)

            eventually(lambda: "member=new topic=for-new" in caplog.text, "the successor's own refusals are reported")
            assert "member=new topic=for-old" not in caplog.text
            new.shutdown()
        node.shutdown()

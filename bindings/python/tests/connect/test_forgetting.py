"""`forget` takes a host's address, and a worker's further pools follow its first one."""

import re
from contextlib import ExitStack

import gossip
import pytest
from support import DEADLINE, eventually

from .hosts import Host, new_address
from .hosts import host as host

WITH_TWO_POOLS = """
config, shop = gossip.connect_config("shop")
with gossip.Gossip(config) as node:
    node.register_pool(shop), node.register_pool(shop.further_pool(2))
    sys.stdin.read()
"""


def gauge(node: gossip.Gossip, name: str) -> list[int]:
    """Its value in each pool."""
    return [int(value) for value in re.findall(rf"(?m)^gossip_pool_{name}\S+ (\d+)$", node.metrics())]


def start(stack: ExitStack, *ids: int) -> gossip.Gossip:
    config, shop = gossip.connect_config("shop")
    node = stack.enter_context(gossip.Gossip(config))
    for pool in (shop, *map(shop.further_pool, ids)):
        node.register_pool(pool)
    return node


@pytest.mark.slow
@pytest.mark.parametrize("by_address", [False, True])
def test_further_pools_follow_and_can_still_be_told(host: Host, by_address: bool) -> None:
    here, there = new_address(), new_address()
    host.set(GOSSIP_SEEDS=f"{here},{there}", GOSSIP_BIND=there)
    program = host.script(WITH_TWO_POOLS)
    host.set(GOSSIP_BIND=here)
    with ExitStack() as stack:
        nodes = [start(stack, 2), start(stack, 2)]
        for pool in (pool for node in nodes for pool in node.pools.values()):
            pool.wait_for(3, timeout=DEADLINE)
            pool.wait_ready(DEADLINE)
        first, further = nodes[0].pools.values()
        [dead] = [member for member in first.members() if there.startswith(f"{member.address[0]}:")]
        program.kill()
        eventually(lambda: all(gauge(node, "members_lost") == gauge(node, "hosts_missing") == [1, 1] for node in nodes))

        first.forget(target := dead.address[0] if by_address else dead.name)

        eventually(lambda: all(gauge(node, "members_lost") == [0, 0] for node in nodes))
        further.forget(target)
        for unknown in ("nobody", "127.0.0.9"):
            with pytest.raises(gossip.UnknownMemberError):
                further.forget(unknown)


def test_a_host_that_only_lacks_a_further_pool_is_not_missing(host: Host) -> None:
    here, there = new_address(), new_address()
    host.set(GOSSIP_SEEDS=f"{here},{there}", GOSSIP_BIND=here)
    with ExitStack() as stack:
        node = start(stack, 2)
        eventually(lambda: gauge(node, "hosts_missing") == [1, 1])

        host.set(GOSSIP_BIND=there)
        start(stack)

        eventually(lambda: gauge(node, "hosts_missing") == [0, 0])

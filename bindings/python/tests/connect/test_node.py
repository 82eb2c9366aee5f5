"""The node of `connect`, with listeners and further pools."""

import gossip
import pytest
from support import DEADLINE

from .hosts import Host
from .hosts import host as host


def test_the_node_has_listeners_and_further_pools_until_the_pool_leaves() -> None:
    pool = gossip.connect("shop")
    with pool:
        node = pool.node
        second = node.register_pool(pool.config.further_pool(2))
        assert second.wait_ready(DEADLINE) is gossip.Readiness.ALONE
        with node.listen(0x0101) as service, pool.dial(node.node_name, 0x0101) as client, service.accept()[0] as server:
            server.sendall(b"hello")
            assert client.recv(5) == b"hello"
        assert gossip.aio.connect("shop").sync.node is node is pool.node

    with pytest.raises(gossip.ClosedError):
        second.map["tea"] = b"3"
    with pool:
        assert pool.node is not node and list(pool.node.pools) == [1]


def test_a_child_gets_a_new_node_on_which_nothing_is_registered(host: Host) -> None:
    script = host.script("""
        import warnings
        warnings.simplefilter('ignore', DeprecationWarning)
        with pool:
            parent = pool.node
            name = parent.node_name
            parent.register_pool(pool.config.further_pool(2))
            if child := os.fork():
                assert pool.node is parent
                sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
            assert pool.node.node_name != name and list(pool.node.pools) == [1]
    """)

    assert script.end() == 0, script.output

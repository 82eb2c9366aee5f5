"""Calls by topic from a node that has just started."""

import gossip
import pytest
from conftest import MakeNode
from support import DEADLINE, eventually

from rpc.busy_server import key_of, patient


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
@pytest.mark.parametrize("source", ["configuration", "add_seeds"])
def test_a_first_call_finds_the_servers_behind_the_seed(make_node: MakeNode, host: str, source: str) -> None:
    seed, *others = (make_node(name).register_pool(patient()) for name in "abc")
    for pool in (seed, *others):
        pool.serve("work", lambda _: b"done")
    seed.join([pool.local_node for pool in others], timeout=DEADLINE)
    eventually(lambda: len(seed.servers("work")) == 3)
    seeds, key = [f"{host}:{seed.local_node.port}"], key_of("c", seed.servers("work"))

    def client(name: str) -> gossip.Pool:
        pool = make_node(name).register_pool(patient(seeds=seeds if source == "configuration" else []))
        if source == "add_seeds":
            pool.add_seeds(seeds)
        return pool

    assert client("one").call("work", b"", key=key, timeout=DEADLINE).member.name == "c"
    results = client("all").request_all("work", b"", timeout=DEADLINE)
    assert [(name, reply) for name, reply, _ in results] == [(name, b"done") for name in "abc"]


def test_no_server_names_its_cause(make_node: MakeNode) -> None:
    # This node has no pool yet, so it is a seed that can't be joined.
    seed = make_node("seed")
    pool = make_node("new").register_pool(patient(seeds=[seed.address]))
    pool.serve("own", lambda _: b"")

    def error_of(topic: str) -> str:
        with pytest.raises(gossip.NotTakenError) as caught:
            pool.call(topic, b"", timeout=0.05)
        assert caught.value.reason is gossip.Refusal.NO_SERVER
        return str(caught.value)

    assert "has not joined" in error_of("other")
    assert "serves it itself, but is not ready" in error_of("own")
    pool.join([seed.register_pool(patient()).local_node], timeout=DEADLINE)
    assert "none of the 2 members" in error_of("other")

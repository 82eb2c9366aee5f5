"""The example that is a member among Serf agents; here another copy or a pool of the test plays the other side."""

from collections.abc import Iterator
from contextlib import ExitStack
from queue import Queue
from typing import Any

import gossip
import pytest
from support import DEADLINE, need

from examples.test_examples import EXAMPLES, Process


@pytest.fixture
def start() -> Iterator[Any]:
    with ExitStack() as stack:

        def start(*arguments: str) -> Process:
            process = Process(str(EXAMPLES / "serf_member.py"), *arguments)
            stack.callback(process.kill)
            return process

        yield start


def test_events_of_serf_reach_every_member_once(start: Any) -> None:
    need("msgpack")
    first = start("first")
    seed = first.says("127.0.0.1").split()[0]
    second = start("second", seed)
    assert second.says("127.0.0.1").endswith("knows 2 members")

    first.tell("good morning")
    first.tell("and good night")

    assert {second.says("chat"), second.says("chat")} == {"chat good morning", "chat and good night"}
    assert second.end() == 0


class Cluster(gossip.Delegate):
    """Stands for an agent of a Serf cluster in which the three clocks are far apart."""

    CLOCKS = (("LTime", 9000), ("EventLTime", 40), ("QueryLTime", 3))

    def __init__(self, node: gossip.Gossip, start: Any) -> None:
        need("msgpack")
        import msgpack

        self.msgpack = msgpack
        self.states: Queue[bytes] = Queue()
        versions: dict[str, Any] = {f"delegate_protocol_{name}": 5 for name in ("version", "min", "max")}
        self.pool = node.register_pool(
            gossip.PoolConfig.lan(1, framing="bare", broadcast_mode="plain", allow_unencrypted=True, **versions), self
        )
        self.inbox = self.pool.messages()
        self.guest = start("guest", self.pool.local_node.endpoint)
        self.guest.says("127.0.0.1")
        self.pool.wait_for(2, timeout=DEADLINE)

    def encode(self, kind: int, value: Any) -> bytes:
        packed = self.msgpack.packb(value, use_bin_type=False)
        assert packed is not None
        return bytes([kind, *packed])

    def local_state(self, join: bool) -> bytes:
        return self.encode(2, dict(self.CLOCKS))

    def merge_remote_state(self, state: bytes, join: bool) -> None:
        self.states.put(state)

    def receive(self, kind: int) -> Any:
        while (data := self.inbox.get(timeout=DEADLINE).data)[0] != kind:
            pass
        return self.msgpack.unpackb(data[1:], raw=True)


def test_each_clock_follows_only_its_own_kind(node: gossip.Gossip, start: Any) -> None:
    cluster = Cluster(node, start)
    reported = {"LTime": 0}

    while reported["LTime"] < 9000:
        cluster.pool.join([cluster.pool.member("guest").endpoint], timeout=DEADLINE)
        reported = cluster.msgpack.unpackb(cluster.states.get(timeout=DEADLINE)[1:])
    cluster.guest.tell("hello")

    assert (reported["EventLTime"], reported["QueryLTime"]) == (40, 3)
    assert cluster.receive(3)[b"LTime"] == 40


def test_an_event_with_any_bytes_is_passed_on_and_printed_as_text(node: gossip.Gossip, start: Any) -> None:
    cluster = Cluster(node, start)

    cluster.pool.send("guest", cluster.encode(3, {"LTime": 40, "Name": "raw", "Payload": b"\xfe\x1b\n"}), reliable=True)

    assert cluster.receive(3)[b"Payload"] == b"\xfe\x1b\n"
    assert cluster.guest.says("raw") == r"raw \xfe\x1b\n"


def test_only_a_query_whose_filters_match_is_answered(node: gossip.Gossip, start: Any) -> None:
    cluster = Cluster(node, start)
    filters = [(0, ["other"]), (1, {"Tag": "role", "Expr": "^web$"}), (1, {"Tag": "role", "Expr": "^py"})]

    for id, (kind, wanted) in enumerate(filters):
        query = {"LTime": 3, "ID": id, "Name": "ping", "Flags": 2, "SourceNode": node.node_name}
        message = cluster.encode(4, {**query, "Filters": [cluster.encode(kind, wanted)]})
        cluster.pool.send("guest", message, reliable=True)

    assert cluster.receive(5)[b"ID"] == 2

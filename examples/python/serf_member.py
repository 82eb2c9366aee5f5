"""A member of a Serf cluster: `serf_member.py NAME SEED...`, with `pip install msgpack`. Each line that you type is sent as a user event.

Serf wraps its own messages in memberlist's: a byte for the type, then a msgpack map (see `serf/messages.go` in
github.com/hashicorp/serf). This node uses them to publish tags, send and receive events, answer queries, and leave without
being reported as failed.
"""

import sys
import threading
import time
from typing import Any

import gossip
import msgpack

LEAVE, JOIN, STATE, EVENT, QUERY, RESPONSE = range(6)
ACK, NO_BROADCAST = 1, 2  # flags of a query


def pack(value: Any) -> bytes:
    packed: bytes = msgpack.Packer(use_bin_type=False).pack(value)
    return packed


def tags(**values: str) -> bytes:
    return b"\xff" + pack(values)


class Serf(gossip.Delegate):
    pool: gossip.Pool

    def __init__(self, name: str) -> None:
        self.name = name
        self.lock = threading.Lock()
        self.clock = 1  # Lamport time: one for members, events and queries alike
        self.seen: dict[bytes, None] = {}

    def tick(self, heard: int = 0) -> int:
        with self.lock:
            self.clock = max(self.clock, heard) + 1
            return self.clock

    def say(self, kind: int, **fields: Any) -> None:
        """Broadcasts a message of this node."""
        message = bytes([kind]) + pack({"LTime": self.tick(), **fields})
        self.is_new(message)
        self.pool.broadcast(message, timeout=5)

    def is_new(self, message: bytes) -> bool:
        with self.lock:
            known = message in self.seen
            self.seen[message] = None
            if len(self.seen) > 1000:
                del self.seen[next(iter(self.seen))]
            return not known

    def notify_msg(self, message: gossip.Message) -> None:
        kind, fields = message.data[0], msgpack.unpackb(message.data[1:], raw=True)
        if kind not in (LEAVE, JOIN, EVENT, QUERY) or not self.is_new(message.data):
            return
        self.tick(fields[b"LTime"])
        if kind == EVENT:
            print(fields[b"Name"].decode(), (fields[b"Payload"] or b"").decode(), flush=True)
        if kind == QUERY:
            self.answer(fields)
        if kind != QUERY or not fields[b"Flags"] & NO_BROADCAST:
            self.pool.broadcast(message.data)  # in Serf, receivers forward messages

    def answer(self, query: dict[bytes, Any]) -> None:
        """Acknowledges a query if that is wanted, and answers those named `ping`. Filters are ignored."""
        answer = {"LTime": query[b"LTime"], "ID": query[b"ID"], "From": self.name}
        answers = [{**answer, "Flags": ACK, "Payload": None}] if query[b"Flags"] & ACK else []
        if query[b"Name"] == b"ping":
            answers.append({**answer, "Flags": 0, "Payload": b"pong"})
        for fields in answers:
            self.pool.send(query[b"SourceNode"].decode(), bytes([RESPONSE]) + pack(fields))

    def local_state(self, join: bool) -> bytes:
        now = self.clock
        fields = {
            "LTime": now,
            "StatusLTimes": {},
            "LeftMembers": [],
            "EventLTime": now,
            "Events": [],
            "QueryLTime": now,
        }
        return bytes([STATE]) + pack(fields)

    def merge_remote_state(self, state: bytes, join: bool) -> None:
        fields = msgpack.unpackb(state[1:], raw=True)
        self.tick(max(fields[b"LTime"], fields[b"EventLTime"], fields[b"QueryLTime"]))


name, *seeds = sys.argv[1:]
serf = Serf(name)
config = gossip.PoolConfig.lan(
    1,
    framing="bare",
    broadcast_mode="plain",  # Serf's agents don't understand relayed broadcasts
    meta=tags(role="python"),
    delegate_protocol_version=5,
    delegate_protocol_min=2,
    delegate_protocol_max=5,
)
with gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)) as node:
    serf.pool = node.register_pool(config, serf)
    if seeds:
        serf.pool.join(seeds, timeout=10)
    serf.say(JOIN, Node=name)
    print("{}:{}".format(*node.address), "knows", len(serf.pool), "members", flush=True)
    for line in sys.stdin:
        serf.say(EVENT, Name="chat", Payload=line.strip().encode(), CC=False)
    serf.say(LEAVE, Node=name, Prune=False)
    time.sleep(1)  # Serf must receive this before the end of the block leaves the pool

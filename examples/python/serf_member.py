"""A member of a Serf cluster: `serf_member.py NAME SEED...`, with `pip install msgpack`. Each line that you type is sent as a user event.

Serf wraps its own messages in memberlist's: a byte for the type, then a msgpack map (see `serf/messages.go` in
github.com/hashicorp/serf). This node uses them to publish tags, send and receive events, answer queries, and leave without
being reported as failed.
"""

import re
import sys
import threading
import time
from typing import Any

import gossip
import msgpack

LEAVE, JOIN, STATE, EVENT, QUERY, RESPONSE = range(6)
ACK, NO_BROADCAST = 1, 2  # flags of a query
# Serf has three Lamport clocks, named here as in its state. An agent adopts the clocks that a member reports, and then drops
# events and queries that are more than 512 ticks behind. So no clock may follow another one.
CLOCKS = {LEAVE: "LTime", JOIN: "LTime", EVENT: "EventLTime", QUERY: "QueryLTime"}
TAGS = {"role": "python"}


def pack(value: Any) -> bytes:
    packed: bytes = msgpack.Packer(use_bin_type=False).pack(value)
    return packed


def unpack(message: bytes) -> Any:
    """What follows the type byte."""
    return msgpack.unpackb(message[1:], raw=True)


def printable(data: bytes | None) -> str:
    """Names and payloads can be any bytes."""
    text = (data or b"").decode(errors="backslashreplace")
    return "".join(character if character.isprintable() else repr(character)[1:-1] for character in text)


class Serf(gossip.Delegate):
    pool: gossip.Pool

    def __init__(self, name: str) -> None:
        self.name = name
        self.lock = threading.Lock()
        self.clocks = dict.fromkeys(CLOCKS.values(), 1)  # the time that the next message gets
        self.seen: dict[bytes, None] = {}

    def advance(self, clock: str, to: int) -> None:
        with self.lock:
            self.clocks[clock] = max(self.clocks[clock], to)

    def say(self, kind: int, **fields: Any) -> None:
        """Broadcasts a message of this node."""
        now = self.clocks[CLOCKS[kind]]
        self.advance(CLOCKS[kind], now + 1)
        message = bytes([kind]) + pack({"LTime": now, **fields})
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
        if not message.data or (kind := message.data[0]) not in CLOCKS or not self.is_new(message.data):
            return
        fields = unpack(message.data)
        self.advance(CLOCKS[kind], fields[b"LTime"] + 1)
        # In Serf, receivers forward messages. That comes first, because the cluster relies on it.
        if kind != QUERY or not fields[b"Flags"] & NO_BROADCAST:
            self.pool.broadcast(message.data)
        if kind == EVENT:
            print(printable(fields[b"Name"]), printable(fields[b"Payload"]), flush=True)
        if kind == QUERY and all(map(self.matches, fields.get(b"Filters") or ())):
            self.answer(fields)

    def matches(self, condition: bytes) -> bool:
        """Whether a filter of a query includes this node. It has a list of names (type 0), or a pattern for a tag."""
        wanted = unpack(condition)
        if condition[0] == 0:
            return self.name.encode() in wanted
        return re.search(wanted[b"Expr"], TAGS.get(wanted[b"Tag"].decode(), "").encode()) is not None

    def answer(self, query: dict[bytes, Any]) -> None:
        """Acknowledges a query if that is wanted, and answers those named `ping`."""
        answer = {"LTime": query[b"LTime"], "ID": query[b"ID"], "From": self.name}
        answers = [{**answer, "Flags": ACK, "Payload": None}] if query[b"Flags"] & ACK else []
        if query[b"Name"] == b"ping":
            answers.append({**answer, "Flags": 0, "Payload": b"pong"})
        for fields in answers:
            self.pool.send(query[b"SourceNode"].decode(), bytes([RESPONSE]) + pack(fields))

    def local_state(self, join: bool) -> bytes:
        return bytes([STATE]) + pack({**self.clocks, "StatusLTimes": {}, "LeftMembers": [], "Events": []})

    def merge_remote_state(self, state: bytes, join: bool) -> None:
        if state[:1] == bytes([STATE]):
            fields = unpack(state)
            for clock in self.clocks:
                self.advance(clock, fields[clock.encode()])


name, *seeds = sys.argv[1:]
serf = Serf(name)
config = gossip.PoolConfig.lan(
    1,
    framing="bare",
    allow_unencrypted=True,  # for agents without a key; otherwise set key_file
    broadcast_mode="plain",  # Serf's agents don't understand relayed broadcasts
    meta=b"\xff" + pack(TAGS),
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

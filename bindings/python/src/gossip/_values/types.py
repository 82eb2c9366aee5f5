"""The values that the library returns. They are frozen, comparable and safe to keep."""

from collections.abc import Iterable, Mapping
from enum import Enum, IntEnum
from typing import Any, NamedTuple, final

from .._base.record import record, with_fields
from .headers import Headers

__all__ = [
    "Buffer",
    "Delivery",
    "HostPort",
    "JoinResult",
    "Member",
    "MemberState",
    "Message",
    "Reply",
    "Origin",
    "Packet",
    "PoolStats",
    "PortStats",
    "QueueStats",
    "Readiness",
]

# A union and not a `type` alias, so that `isinstance` accepts it.
Buffer = bytes | bytearray | memoryview
"""Bytes, in any contiguous form."""

type HostPort = tuple[str, int]
"""A host, as a name or an IP address, and a port."""


def host_port(address: tuple[Any, ...]) -> HostPort:
    """Returns the host and port of a socket address. A link-local host includes its interface."""
    host, port, *rest = address
    return (f"{host}%{rest[1]}" if len(rest) > 1 and rest[1] else host, port)


def mutable_twin(cls: Any) -> Any:
    """Returns a mutable twin of a frozen record. Fill an instance, then assign the record to its `__class__`.

    That is several times faster than the record's constructor, which calls `object.__setattr__` for each field.
    """
    return type(cls.__name__, cls.__bases__, {"__slots__": cls.__slots__})


class MemberState(IntEnum):
    """The state of a member, as this node sees it."""

    ALIVE = 0
    """Responds to pings, as far as this node knows."""
    SUSPECT = 1
    """Didn't respond to a probe. It is declared dead unless it refutes this in time."""
    DEAD = 2
    """Stopped responding, and didn't refute the suspicion."""
    LEFT = 3
    """Left the pool gracefully."""

    def __str__(self) -> str:
        return self.name.lower()


_STATES = tuple(MemberState)
"""The states by number, which is faster than calling the class."""


@final
@record()
class Member:
    """A member of a pool, as this node saw it at one moment.

    >>> import gossip
    >>> gossip.Member(name="a", host="2001:db8::1", port=7946).endpoint
    '[2001:db8::1]:7946'
    """

    name: str
    """Its name, unique in the pool. Invalid UTF-8 appears as surrogate escapes."""
    host: str
    """Its IP address."""
    port: int
    """Its port, TCP and UDP."""
    state: MemberState = MemberState.ALIVE
    """Its state, as this node sees it."""
    meta: bytes = b""
    """Bytes that its application attached."""
    incarnation: int = 0
    """A version number that the member raises when it changes its record or refutes a suspicion."""
    protocol: tuple[int, int, int] = (0, 0, 0)
    """The lowest and highest protocol version that it understands, and the version that it speaks."""
    delegate_protocol: tuple[int, int, int] = (0, 0, 0)
    """The same three versions for the application's own protocol."""

    @property
    def address(self) -> HostPort:
        """Its socket address."""
        return self.host, self.port

    @property
    def endpoint(self) -> str:
        """Its address as `host:port`."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @classmethod
    def _from_core(cls, fields: tuple[Any, ...], /) -> Member:
        return cls._all_from_core(fields)[0]

    @classmethod
    def _all_from_core(cls, fields: Iterable[Any], /) -> list[Member]:
        # `fields` is flat, because a tuple and a call for each member would double the time. `zip` reuses its tuple.
        new, states = _MutableMember, _STATES
        members = []
        each = iter(fields)
        rows = zip(each, each, each, each, each, each, each, each, strict=True)
        for name, host, port, state, meta, incarnation, protocol, delegate_protocol in rows:
            made = new()
            made.name = name
            made.host = host
            made.port = port
            made.state = states[state]
            made.meta = meta
            made.incarnation = incarnation
            made.protocol = protocol
            made.delegate_protocol = delegate_protocol
            made.__class__ = cls
            members.append(made)
        return members


_MutableMember = mutable_twin(Member)


class Readiness(Enum):
    """How `wait_ready` has ended. Only `JOINED` is true in a condition."""

    JOINED = "joined"
    """The node has joined another member, and has loaded the shared map if the pool has one."""
    ALONE = "alone"
    """The node has no sign of another member. It is the first to start, or can't reach its seeds."""
    INCOMPLETE = "incomplete"
    """Other members refuse the node, it hasn't loaded their map, or it lists fewer than `min_members`. Wait again."""

    def __bool__(self) -> bool:
        return self is Readiness.JOINED


class Delivery(Enum):
    """How certain it is that a reliable message arrived."""

    ACKNOWLEDGED = "acknowledged"
    """The receiver has acknowledged it: its callback has returned, or its queue holds it.

    A hook in Python has a queue in front of it, so it may not have been called yet.
    """
    CLOSED = "closed"
    """The receiver doesn't send acknowledgements, but closed the connection normally.

    A Go node does that after its delegate has returned. Another program at that address might do so too.
    """


@final
@record()
class Origin:
    """The author of a relayed broadcast. `instance` and `sequence` identify the broadcast in the pool."""

    node: str
    """The name of the member that broadcast it."""
    instance: int
    """A random number that the member chose when it started."""
    sequence: int
    """Counts its broadcasts since then, from 1. They arrive in any order."""
    name: bytes = b""
    """The name under which it replaces older broadcasts, or empty."""


class _WithResponder:
    """A slot outside of the fields of a record, so that it isn't compared, printed or pickled."""

    __slots__ = ("_responder",)


@final
@record()
class Message(_WithResponder):
    """A message from another node's application.

    Without keys, the sender isn't verified. With keys, you only know that the sender has one.
    """

    data: bytes
    """The bytes as sent."""
    source: HostPort
    """Where it came from: the sender's gossip port, or an ephemeral one if `reliable`.

    A link-local address includes the interface: `fe80::1%2`.
    """
    reliable: bool
    """Whether it was sent with `send_reliable` or `request`. Always false for broadcasts."""
    pool_id: int = 0
    """The pool in which it arrived."""
    sender: str | None = None
    """The name of the member from which the message came directly, or `None` if that is unknown.

    For a broadcast this may be a member that relayed it; the author is `origin.node`. The sender of a datagram is
    identified by its address. A reliable message states its sender, unless it comes from a Go node.
    """
    encrypted: bool = False
    """Whether it came encrypted."""
    received: float = 0.0
    """When it arrived, in seconds since the start of the node: a clock that never jumps.

    `Pool.wall_clock` gives the time of day.
    """
    origin: Origin | None = None
    """The author of a relayed broadcast. `None` for direct messages, and for plain broadcasts such as Go's."""

    @property
    def time_left(self) -> float:
        """In a handler, the seconds until the caller's timeout, or 0 after it. Infinite if this isn't a request."""
        responder = getattr(self, "_responder", None)
        return float("inf" if responder is None else responder.time_left())

    @property
    def headers(self) -> Mapping[str, str]:
        """In a handler, the caller's headers. Their names are in lower case, but a lookup ignores the case.

        It is empty if this isn't a request, or if the caller has sent none. Any member can send any header.
        """
        responder = getattr(self, "_responder", None)
        return Headers(() if responder is None else responder.headers())

    @classmethod
    def _from_core(cls, pool_id: int, fields: tuple[Any, ...], responder: object = None, /) -> Message:
        made = _MutableMessage()
        made._responder = responder
        made.data, source, made.reliable, made.sender, made.encrypted, made.received, origin = fields
        made.source = source if len(source) == 2 else host_port(source)
        made.pool_id, made.origin = pool_id, origin and _origin(*origin)
        made.__class__ = cls
        message: Message = made
        return message


_MutableMessage = mutable_twin(Message)


def _origin(node: str, instance: int, sequence: int, name: bytes) -> Origin:
    return Origin(node=node, instance=instance, sequence=sequence, name=name)


@final
@record()
class Packet:
    """A datagram for the application."""

    data: bytes
    """The bytes as sent."""
    address: HostPort
    """The sender's address. A link-local one includes the interface: `fe80::1%2`."""


@with_fields
class Reply(NamedTuple):
    """The result of `Pool.request_first` and `Pool.call`."""

    member: Member
    """The member that has taken the request."""
    data: bytes
    """The reply of its handler."""

    @classmethod
    def _from_core(cls, end: tuple[Any, ...], /) -> Reply:
        fields, result = end
        member = fields and Member._from_core(fields)
        if isinstance(result, bytes):
            return cls(member, result)
        result.member = member
        try:
            raise result
        finally:
            # The traceback refers to this frame, which would keep the exception in a cycle.
            del end, result


@with_fields
class JoinResult(NamedTuple):
    """The result of a join."""

    joined: tuple[HostPort, ...]
    """Addresses with which state was exchanged."""
    failed: Mapping[str, str]
    """The reason for each seed or address that wasn't reached."""
    untried: int = 0
    """The number of addresses left out. If a name has more than 64, a random 64 are tried."""

    @classmethod
    def _from_core(cls, found: tuple[Any, ...], /) -> JoinResult:
        reached, failed, untried = found
        return cls(tuple(map(host_port, reached)), dict(failed), untried)


@final
@record(kw_only=False)
class QueueStats:
    """The counters of a queue."""

    accepted: int
    """How many were queued for the application."""
    dropped: int
    """How many were dropped because the queue was full, or closed before they were read."""
    pending: int
    """How many are queued now."""
    limit: int
    """The capacity of the queue."""


@final
@record()
class PoolStats:
    """Counters of a pool since its start."""

    packets_received: int
    """Datagrams received."""
    bytes_received: int
    """Their bytes."""
    packets_sent: int
    """Datagrams sent."""
    bytes_sent: int
    """Their bytes, all layers included."""
    inbox_dropped: int
    """Datagrams dropped because the pool's inbox was full."""
    inbox_no_buffer: int
    """Datagrams dropped because the port had no buffer left for this pool."""
    inbox_abandoned: int
    """Datagrams and connections that were still queued at shutdown."""
    send_dropped: int
    """Datagrams not sent because the socket refused them."""
    refused: Mapping[str, int]
    """Datagrams, messages and streams refused, for each reason that has occurred."""
    sources_refused: int
    """Datagrams and streams from addresses that are not allowed."""
    messages_received: int
    """Messages of other applications received."""
    messages_dropped: int
    """Messages and other events dropped because the delegate's queue was full."""
    notices_abandoned: int
    """Events that were still queued at shutdown."""
    broadcasts_refused: int
    """Broadcasts of this application refused: the queue was full, or they were too large."""
    questions_defaulted: int
    """Questions that the delegate didn't answer in time."""
    callback_errors: int
    """Exceptions raised by the delegate's hooks and by the handlers of requests."""
    push_pulls: int
    """Push/pulls completed, incoming and outgoing."""
    push_pulls_refused: int
    """Incoming push/pulls refused because too many were in progress."""
    merges_refused: int
    """States not merged because the versions were incompatible or the application refused."""
    streams_failed: int
    """TCP exchanges that failed, incoming and outgoing."""
    streams_dropped: int
    """Incoming connections closed because the pool's queue was full."""
    streams_refused: int
    """Incoming connections closed because too many were open."""
    alives: int
    """Alive messages accepted."""
    suspicions: int
    """Suspicions begun."""
    deaths: int
    """Members that died or left."""
    refutations: int
    """Suspicions of this node that it refuted."""
    conflicts: int
    """Name conflicts seen."""
    facts_invalid: int
    """Membership updates refused because of an invalid address, version or size."""
    not_allowed: int
    """Membership updates refused because the address is outside `cidrs_allowed`."""
    probes: int
    """Probes begun."""
    probes_degraded: int
    """Probes started while the health score was above 0."""
    probes_failed: int
    """Probes that ended without any answer."""
    probes_saved_by_stream: int
    """Probes that were answered only over TCP."""
    timeouts_degraded: int
    """Suspicions that ran out before all expected confirmations came."""
    acks_unmatched: int
    """Acks and nacks that matched no pending ping."""
    pings_misdirected: int
    """Pings for another node's name."""
    broadcasts_too_long: int
    """Membership updates that weren't forwarded because they don't fit into a datagram."""
    overflows: int
    """Operations skipped because a table was full."""
    stalls: int
    """Times that the process was paused long enough to delay a timer by 50 ms."""
    broadcasts_queued: int
    """Broadcasts that are queued now."""
    members_alive: int
    """The current number of alive members."""
    members_suspect: int
    """The current number of suspect members."""
    members_dead: int
    """The number of dead members that are still remembered."""
    members_left: int
    """The number of members that have left and are still remembered."""
    health_score: int
    """The current health score. 0 is healthy."""
    counters: Mapping[str, int]
    """Every counter and gauge of the core by name, including those without an attribute here."""
    sends_acknowledged: int = 0
    """Reliable messages that their receivers have accepted."""
    sends_not_taken: int = 0
    """Reliable messages that were refused."""
    sends_failed: int = 0
    """Reliable messages that are not known to have arrived, for another reason."""
    requests_replied: int = 0
    """Requests of this node that got a reply."""
    requests_failed: int = 0
    """Requests of this node whose handler failed."""
    requests_not_taken: int = 0
    """Requests of this node that were not taken."""
    requests_in_doubt: int = 0
    """Requests of this node that timed out, lost their link or were cancelled."""
    served_replied: int = 0
    """Received requests that got a reply in time."""
    served_late: int = 0
    """Received requests that got a reply after their callers had given up."""
    served_failed: int = 0
    """Received requests whose handler failed."""
    served_not_taken: int = 0
    """Received requests that were not taken."""
    requests_open: int = 0
    """Received requests that are queued or being handled now."""
    links_outbound: int = 0
    """The current number of links on which this node is the caller."""
    links_inbound: int = 0
    """The current number of links on which this node is the receiver."""
    links_resumed: int = 0
    """Connections that replaced another one while calls were outstanding."""
    links_overflowed: int = 0
    """Inbound links that were forgotten early, because of a limit."""
    call_bytes_outbound: int = 0
    """Bytes that this node's open calls hold now."""
    call_bytes_inbound: int = 0
    """Bytes that received calls and their unconfirmed results hold now."""


@final
@record()
class PortStats:
    """Counters of the port since it was bound."""

    packets_received: int
    """Datagrams read, including those dropped later."""
    bytes_received: int
    """Their bytes, prefixes included."""
    packets_unknown_pool: int
    """Datagrams dropped: for a prefix pool that isn't here."""
    packets_pool_full: int
    """Datagrams dropped: the inbox of their pool was full."""
    packets_no_receiver: int
    """Datagrams dropped: not gossip, and there is no packet receiver."""
    packets_receiver_full: int
    """Datagrams dropped: the queue of the packet receiver was full."""
    packets_no_buffer: int
    """Datagrams dropped: no buffer was left for their pool or receiver."""
    receive_errors: int
    """Errors while reading from a UDP socket."""
    packets_sent: int
    """Datagrams sent."""
    bytes_sent: int
    """Their bytes, prefixes included."""
    send_would_block: int
    """Datagrams not sent: the send buffer of the operating system was full."""
    send_no_socket: int
    """Datagrams not sent: no bind address of the destination's family."""
    send_errors: int
    """Datagrams not sent: the operating system refused."""
    connections_accepted: int
    """Connections accepted, including those closed later."""
    connections_over_limit: int
    """Connections closed: `max_sniffing` was reached."""
    connections_over_source_limit: int
    """Connections closed: `max_sniffing_per_source` was reached."""
    connections_no_descriptor: int
    """Connections closed: no file descriptor was left."""
    connections_ended_early: int
    """Connections that ended before they were routed to a pool or listener."""
    connections_silent: int
    """Connections closed: silent for `sniff_timeout`, and no native listener."""
    connections_unknown_pool: int
    """Connections closed: for a prefix pool that isn't here."""
    connections_pool_full: int
    """Connections closed: the queue of their pool was full."""
    connections_no_listener: int
    """Connections closed: not gossip, and there is no native listener."""
    connections_listener_full: int
    """Connections closed: the backlog of their listener was full."""
    accept_errors: int
    """Errors while accepting connections."""
    counters: Mapping[str, int]
    """Every counter of the core by name, including those without an attribute here."""

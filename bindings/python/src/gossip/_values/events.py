"""The events of a pool."""

from collections.abc import Callable
from typing import Any, final

from .._base.record import record
from .migration import MigrationKind, Step
from .types import HostPort, JoinResult, Member, MemberState, Message, host_port


@final
@record()
class MemberJoined:
    """A member has joined or rejoined. Also reported for this node when it starts."""

    pool_id: int
    """The id of the pool."""
    member: Member
    """The member."""


@final
@record()
class MemberLeft:
    """A member has left or failed."""

    pool_id: int
    """The id of the pool."""
    member: Member
    """The member, with the state `LEFT` or `DEAD`."""

    @property
    def failed(self) -> bool:
        """Whether the member was declared dead instead of leaving."""
        return self.member.state is MemberState.DEAD


@final
@record()
class MemberUpdated:
    """A member has changed its metadata, or this node its own address."""

    pool_id: int
    """The id of the pool."""
    member: Member
    """The member as it is now."""


@final
@record()
class MemberRestarted:
    """A member runs in a new process, and has lost what it kept in memory. Go nodes don't report this."""

    pool_id: int
    """The id of the pool."""
    member: Member
    """The member."""


@final
@record()
class MemberSuspected:
    """A member has not answered a probe. It is declared dead unless it refutes this in time."""

    pool_id: int
    """The id of the pool."""
    member: Member
    """The member."""


@final
@record()
class MemberConflict:
    """Another node claims the name of a member; it was refused."""

    pool_id: int
    """The id of the pool."""
    member: Member
    """The member that keeps the name."""
    other: Member
    """The node that was refused."""


@final
@record()
class Isolated:
    """This node can't reach any other member or seed. It keeps trying, and reports success as `Healed`.

    There is no event if all other members have left and there are no seeds.
    """

    pool_id: int
    """The id of the pool."""


@final
@record()
class Healed:
    """This node is no longer isolated, or lost members are back.

    It is reported when no further member has returned for 2 s, or after 10 s at the latest.
    """

    pool_id: int
    """The id of the pool."""
    returned: int
    """The number of lost members that have returned since the last such event."""
    missing: int
    """The number of members that are still lost."""


@final
@record()
class BroadcastsLost:
    """This node has missed broadcasts for good. Reload any data that you keep up to date with them.

    It is also reported after a pause or a network partition so long that broadcasts may have been missed.
    """

    pool_id: int
    """The pool in which they are missing."""


@final
@record()
class DeclaredDead:
    """Other members had declared this node dead while it was paused or cut off, and may have taken over its work."""

    pool_id: int
    """The pool in which it was declared dead."""


@final
@record()
class ServersChanged:
    """A server of some topic has come, gone or restarted. Call `Pool.servers` again for the topics that you use.

    A subscription begins with this event if any server is known.
    """

    pool_id: int
    """The id of the pool."""


@final
@record()
class BroadcastRoom:
    """The broadcast queue has room again after a `QueueFullError`."""

    pool_id: int
    """The id of the pool."""


@final
@record()
class EntryChanged:
    """An entry of the shared map was written or is gone.

    An event without a key means "read the whole map". It is the first event, and comes when the map is complete. It
    also replaces changes that didn't fit into the queue, so no change goes unnoticed.
    """

    pool_id: int
    """The id of the pool."""
    key: str | None = None
    """The key, or `None` if any entry may have changed."""
    value: bytes | None = None
    """The new value. `None` if the entry was deleted, has expired, or has disappeared with its member."""
    member: str | None = None
    """The name of the member that wrote the entry."""
    own: bool = False
    """Whether it is that member's own entry, not a shared one."""


@final
@record()
class Migrated:
    """This node has completed a step of a migration, which changed its keys, encryption or label.

    A pool with a `key_file` has already saved its keys. Save any other change in your configuration. With the old
    values, the node can't rejoin after a restart.
    """

    pool_id: int
    """The id of the pool."""
    kind: MigrationKind
    """What has changed."""
    step: Step
    """Which step was taken."""
    by: str
    """The name of the member that leads the migration, which may be this node."""


@final
@record()
class SeedsTried:
    """The pool has made its first attempt to join the seeds of `add_seeds`. It keeps retrying those that failed."""

    pool_id: int
    """The pool that they were added to."""
    result: JoinResult
    """The seeds that were reached, and the reasons for those that failed."""


@final
@record(uncompared=("sender", "source"))
class RemoteState:
    """Another node's application state arrived."""

    pool_id: int
    """The pool in which it arrived."""
    data: bytes
    """The bytes that the other application published."""
    join: bool
    """Whether it came in a join."""
    sender: str | None = None
    """The name of the member that sent it, if known. Not used by `==`."""
    source: HostPort | None = None
    """The peer address of the TCP connection. Not used by `==`."""


@final
@record()
class PingCompleted:
    """A probe was answered directly."""

    pool_id: int
    """The id of the pool."""
    member: Member
    """The member that responded."""
    rtt: float
    """Seconds from the ping to its answer."""
    payload: bytes
    """The bytes that the other application attached."""


@final
@record()
class Overflow:
    """Events were dropped, because the subscription was full. Changes of membership never are."""

    dropped: int
    """The number of events dropped since the last `Overflow`."""


@final
@record()
class PoolEnded:
    """The pool has been shut down. This is its last event."""

    pool_id: int
    """The id of the pool."""


# These are unions and not `type` aliases, so that `isinstance` accepts them.
Kept = (
    MemberJoined
    | MemberLeft
    | MemberUpdated
    | MemberRestarted
    | MemberSuspected
    | Isolated
    | Healed
    | BroadcastsLost
    | BroadcastRoom
    | DeclaredDead
    | ServersChanged
    | EntryChanged
    | Migrated
    | SeedsTried
    | PoolEnded
)
"""Events that are never dropped. A subscription to only these has no `Overflow`."""

Dropped = MemberConflict | Message | RemoteState | PingCompleted
"""Events that a full subscription drops."""

Event = Kept | Dropped | Overflow
"""Any event of a subscription."""

type RawEvent = tuple[str, int, tuple[Any, ...], Any]
"""An event or question from the core: hook name, pool id, fields, and the `Answer` of a question."""

MEMBERSHIP: tuple[type, ...] = (
    MemberJoined,
    MemberLeft,
    MemberUpdated,
    MemberConflict,
    Isolated,
    Healed,
    PoolEnded,
)
"""The default kinds of a subscription."""

CHANGES: tuple[type, ...] = (*MEMBERSHIP, MemberRestarted, MemberSuspected, ServersChanged, EntryChanged)
"""The events after which `wait_for` checks its condition again."""

_member = Member._from_core

KINDS: dict[str, tuple[Any, dict[str, Callable[[Any], object]]]] = {
    "notify_join": (MemberJoined, {"member": _member}),
    "notify_leave": (MemberLeft, {"member": _member}),
    "notify_update": (MemberUpdated, {"member": _member}),
    "notify_restart": (MemberRestarted, {"member": _member}),
    "notify_suspect": (MemberSuspected, {"member": _member}),
    "notify_conflict": (MemberConflict, {"member": _member, "other": _member}),
    "notify_isolated": (Isolated, {}),
    "notify_healed": (Healed, {}),
    "notify_broadcasts_lost": (BroadcastsLost, {}),
    "notify_broadcast_room": (BroadcastRoom, {}),
    "notify_declared_dead": (DeclaredDead, {}),
    "notify_servers": (ServersChanged, {}),
    "notify_migrated": (Migrated, {"kind": MigrationKind, "step": Step}),
    "notify_entry": (EntryChanged, {}),
    "notify_seeds": (SeedsTried, {"result": JoinResult._from_core}),
    "notify_msg": (Message, {}),
    "merge_remote_state": (RemoteState, {"source": host_port}),
    "notify_ping_complete": (PingCompleted, {"member": _member}),
    "notify_overflow": (Overflow, {}),
    "notify_shutdown": (PoolEnded, {}),
}
"""For each hook: its event, and converters for some fields. The core lists the fields in the order of the class."""

_HOOKS = {kind: hook for hook, (kind, _) in KINDS.items()}


def hooks_of(kinds: tuple[type, ...]) -> list[str]:
    """Returns the names by which the core knows these kinds of events."""
    for kind in kinds:
        if not isinstance(kind, type) or kind not in _HOOKS:
            raise TypeError(f"a kind of event must be a class such as gossip.MemberLeft, not {kind!r}")
    return [_HOOKS[kind] for kind in kinds]


def fields(hook: str, args: tuple[Any, ...]) -> dict[str, Any]:
    """Converts the fields of an event that follow `pool_id`."""
    kind, converters = KINDS[hook]
    values = dict(zip(kind.__slots__[1:], args, strict=False))
    for name, convert in converters.items():
        if name in values:
            values[name] = convert(values[name])
    return values


def event(call: RawEvent) -> Event:
    """Converts an event of the core."""
    hook, pool_id, args, _ = call
    if hook == "notify_msg":
        return Message._from_core(pool_id, args)
    if hook == "notify_overflow":
        return Overflow(dropped=args[0])
    made: Event = KINDS[hook][0](pool_id=pool_id, **fields(hook, args))
    return made


def message(call: RawEvent) -> Message | None:
    """Converts a message of the core, and skips an overflow."""
    return Message._from_core(call[1], call[2]) if call[0] == "notify_msg" else None

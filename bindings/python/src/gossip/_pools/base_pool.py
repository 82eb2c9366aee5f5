"""The methods that synchronous, asynchronous and simulated pools share."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any
lazy import datetime

from .. import _core
from .._values.address import Endpoint, Peer, Target, as_bytes, direct, is_address, name_of, seconds, split
from .._values.config import PoolConfig
from .._values.types import Buffer, Member, PoolStats
from ..errors import UnknownMemberError
from .arguments import check_topic, seeds_of
from .hook_caller import HookCaller
from .keyring import Keyring
lazy from .._values.diagnosis import Explanation
lazy from .shared_map import SharedMap

__all__ = ["BasePool"]

_NO_ADDRESS = ("0.0.0.0", 0)


class BasePool:
    """The methods of a pool that never wait for the network.

    Use it in annotations to accept a `gossip.Pool`, a `gossip.aio.Pool` and a `gossip.testing.Node`.
    """

    def __init__(self, config: PoolConfig, core: _core.Pool, caller: HookCaller) -> None:
        self._config = config
        self._tcp_timeout = seconds(config.tcp_timeout)
        self._core = core
        self._caller = caller
        self._map: SharedMap | None = None
        self._cached_members: tuple[_core.View | None, dict[str, Member]] = None, {}

    @property
    def id(self) -> int:
        """The pool's number on its node."""
        return self._config.id

    @property
    def config(self) -> PoolConfig:
        """The configuration with which the pool was registered."""
        return self._config

    @property
    def map(self) -> SharedMap:
        """The shared map. Its methods raise `ConfigError` unless `PoolConfig.map_size` is set."""
        if self._map is None:
            self._map = SharedMap(self._core)
        return self._map

    @property
    def keyring(self) -> Keyring:
        """The pool's keys."""
        return Keyring(self._core)

    @property
    def local_node(self) -> Member:
        """This node, as other members see it."""
        return Member._from_core(self._core.local_node())

    @property
    def health_score(self) -> int:
        """0 if this node is healthy. The score rises when its probes fail, and the node then probes less often."""
        return self._core.health_score()

    @property
    def leave_confirmed(self) -> bool:
        """Whether the latest `leave` has succeeded and is confirmed.

        During that leave, a member that stays has confirmed all shared entries and broadcasts that this node holds, or
        no member may stay. A successful leave that isn't confirmed logs a warning, because data may be lost.

        It is false before a leave, and again after a join. You can still read it after the shutdown.
        """
        return self._core.leave_confirmed()

    @property
    def leave_kept_map(self) -> bool:
        """Whether the shared entries have survived the latest `leave`.

        A member that stays has confirmed them, or they are saved in `map_file`, or there are none. You can still read
        it after the shutdown.
        """
        return self._core.leave_kept_map()

    @property
    def protocol_version(self) -> int:
        """The memberlist protocol version that this node speaks in the pool."""
        return self._config.protocol_version

    @property
    def max_broadcast_size(self) -> int:
        """The size limit of a broadcast, in bytes."""
        return self._core.max_broadcast_size()

    def members(self) -> list[Member]:
        """Returns a snapshot of the alive and suspect members, including this node, sorted by name."""
        return list(self._by_name().values())

    def member(self, name: str, /) -> Member:
        """Returns the member with this name, or raises `UnknownMemberError`."""
        if (member := self.find(name)) is None:
            raise UnknownMemberError(f"pool {self.id} has no member {name!r}")
        return member

    def find(self, name: str, /) -> Member | None:
        """Returns the member with this name, or `None`."""
        return self._by_name().get(name)

    def servers(self, topic: str) -> list[Member]:
        """Returns a snapshot of the members that serve `topic`, which may include this node, sorted by name.

        A member serves a topic while it has a handler for it, has been ready, and hasn't begun to leave. Go nodes are
        never listed. This node is omitted as soon as its handler is closed. `ServersChanged` reports changes.
        """
        names = self._core.servers(check_topic(topic))
        # This list is the newer one, so a server that it lacks has just gone.
        members = self._by_name()
        return [members[name] for name in names if name in members]

    def __len__(self) -> int:
        return self._core.num_members()

    def __iter__(self) -> Iterator[Member]:
        return iter(self.members())

    def __contains__(self, item: object) -> bool:
        return (item.name if isinstance(item, Member) else item) in self._by_name()

    def __bool__(self) -> bool:
        """Always true, even without members."""
        return True

    def add_seeds(self, seeds: Iterable[Endpoint | Member]) -> None:
        """Adds seeds that the pool keeps trying to join, like `PoolConfig.seeds`, and returns immediately.

        Use it for addresses from service discovery. A call accepts up to 64 seeds, and the pool keeps the 64 that were
        added last. `SeedsTried` reports the first attempt. After `leave`, this rejoins the pool. Raises
        `NotStartedError` before the node has started.
        """
        self._core.add_seeds(seeds_of(seeds))

    def wall_clock(self, received: float) -> datetime.datetime:
        """Converts `Message.received` to UTC, using the current setting of the system clock."""
        return datetime.datetime.fromtimestamp(self._core.wall_clock(received), datetime.UTC)

    def explain(self, member: Member | str, /) -> Explanation:
        """Explains why this node considers a member alive, suspect or dead. Nothing is sent.

        This also works for the node itself, and for dead members that it still remembers. Raises `UnknownMemberError`
        for other names.

            >>> import gossip
            >>> config = gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)
            >>> with gossip.Gossip(config) as node:
            ...     pool = node.register_pool(gossip.PoolConfig.local(1))
            ...     why = pool.explain("a")
            >>> why.accusers
            ()
            >>> print(str(why).splitlines()[-1])
            conclusion: no member has suspected this node
        """
        name = member.name if isinstance(member, Member) else member
        return Explanation._from_core(self._core.explain(name_of(name)))

    def set_local_state(self, state: Buffer) -> None:
        """Sets the application state that other members receive in each push/pull."""
        self._core.set_local_state(state)

    def set_ack_payload(self, payload: Buffer) -> None:
        """Sets the bytes that are sent with each ack to a ping."""
        self._core.set_ack_payload(payload)

    def forget(self, member: Member | str, /) -> None:
        """Makes all members stop trying to reconnect to a lost member, and list it as left.

        A member that still responds stays. The IP address of a host stands for all its members, and a worker's further
        pools follow its first one. Raises `UnknownMemberError` if this node neither lists the member nor tries to
        reconnect to it.
        """
        self._core.forget(name_of(member.name if isinstance(member, Member) else member))

    def disable_tcp_pings_for(self, names: Iterable[str]) -> None:
        """Sets the members that are never pinged over TCP, replacing the previous list.

        Use it if a firewall blocks TCP to them. `PoolConfig.disable_tcp_pings` applies to all members, and
        `Delegate.allow_tcp_ping` decides case by case.
        """
        if isinstance(names, str | bytes):
            raise TypeError("names must be a list, such as ['b'], not a single name")
        self._core.disable_tcp_pings_for([name_of(name) for name in names])

    def accept_label(self, label: str | Buffer) -> None:
        """Accepts this label in addition to the current one. An empty label means none.

        To change the label by hand without an interruption, call `accept_label` on every node, then `speak_label`, then
        `require_label`. This also turns a bare pool into a label pool, or the reverse.
        """
        self._core.accept_label(as_bytes(label))

    def speak_label(self, label: str | Buffer) -> None:
        """Sends with this label, and still accepts the previous one. The step after `accept_label`."""
        self._core.speak_label(as_bytes(label))

    def require_label(self, label: str | Buffer) -> None:
        """Sends with this label, and accepts no other. The step after `speak_label`."""
        self._core.require_label(as_bytes(label))

    def set_gossip_verify(self, *, incoming: bool, outgoing: bool) -> None:
        """Sets whether a pool with keys refuses unencrypted traffic, and whether it encrypts its own.

        To turn on encryption by hand, complete each step on every node before the next: turn both off and call
        `keyring.add`; turn on `outgoing`; turn on `incoming`.
        """
        self._core.set_gossip_verify(incoming, outgoing)

    def metrics(self) -> str:
        """Returns the pool's metrics in the Prometheus text format. Also works before the start and after shutdown."""
        return self._core.metrics()

    def stats(self) -> PoolStats:
        """Returns the pool's counters. Raises `NotStartedError` before the start, and `ClosedError` after shutdown."""
        return PoolStats(**self._core.stats(), callback_errors=self._caller.errors.total())

    def _by_name(self) -> dict[str, Member]:
        """Returns the members by name, and converts only those that have changed.

        There is no lock, because a signal handler or a finalizer may re-enter this method.
        """
        view, cached = self._cached_members
        if (difference := self._core.members(view)) is None:
            return cached
        now, gone, changed = difference
        # The simulator returns the whole list, unsorted.
        members = {} if gone is None else dict(cached)
        for name in gone or ():
            del members[name]
        for member in Member._all_from_core(changed):
            members[member.name] = member
        members = dict(sorted(members.items())) if cached or gone is None else members
        self._cached_members = now, members
        return members

    def _direct(self, target: Target) -> Peer | str:
        """Converts a target for the core, or returns text if it has to be resolved first."""
        if isinstance(target, str) and (member := self._known(target)) is not None:
            target = member
        return direct(target)

    def _callee(self, member: Target) -> Peer:
        """Converts the target of a request. The core finds a member by its name, and never resolves a host name."""
        if isinstance(member, str):
            if ":" not in member or member in self or not is_address(member):
                return name_of(member), _NO_ADDRESS
            name, _, endpoint = member.rpartition("/")
            return name_of(name), split(endpoint)
        if isinstance(member, Member):
            return name_of(member.name), _NO_ADDRESS
        if isinstance(found := direct(member), str):
            raise ValueError(f"member is {member!r}, must be a Member, its name, or an IP address with a port")
        return found

    def _callees(self, members: Iterable[Any]) -> list[Peer]:
        if isinstance(members, (str, bytes, Member)):
            raise TypeError(f"members must be a list, not {type(members).__name__}")
        return [self._callee(member) for member in members]

    def _known(self, name: str) -> Member | None:
        """Finds a member by name, including dead members that are still remembered."""
        if (member := self.find(name)) is None and not is_address(name):
            with suppress(UnknownMemberError):
                return self.explain(name).member
        return member

    def _named(self, target: Target) -> Target:
        """Replaces the name of a member, even a dead one, with the member."""
        return (isinstance(target, str) and self._known(target)) or target

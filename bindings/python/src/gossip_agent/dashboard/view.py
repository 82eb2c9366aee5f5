"""The state that the agent shows: members, former members, round trips, events.

Hooks run on threads of the pools; everything here runs on one asyncio loop, to which
they hand over. So nothing here is locked.
"""

import asyncio
import base64
import heapq
import itertools
import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from statistics import median
from typing import Any

from gossip import (
    Delegate,
    Explanation,
    Gossip,
    GossipError,
    Member,
    MemberState,
    Message,
    MigrationKind,
    PathState,
    Pool,
    PoolConfig,
    Step,
    UnknownMemberError,
    UnknownPoolError,
    __version__,
)

from ..binding import members_by_name

__all__ = ["Event", "Subscriber", "View", "describe", "endpoint"]

Event = dict[str, Any]
"""An event: `time`, `event`, usually `pool`, and the fields of its kind."""

RECENT = 100
"""Events of each kind in a snapshot. The limit is per kind, so that a flood of one kind hides no other."""
JOINS = 1000
"""The limit for joins, which the page counts after a start."""
GONE = 256
"""Members of each pool that are remembered after they are gone."""
BACKLOG = 512
"""Queued events of one subscriber. A subscriber with more is disconnected."""
HANDOVERS = BACKLOG // 2
"""Events in transit from the pools' threads. At the limit the threads wait, and the core drops and counts events.

Less than `BACKLOG`, so that each subscriber runs before a burst fills its queue."""
PREVIEW = 256
"""Bytes of a message that are shown."""
ROUND_TRIPS = 7
"""The median of this many round trips is shown, so that an outlier does not move a member in the diagram."""
HISTORY = 60
QUIET = ("ping", "numbers")
"""Periodic events, which are neither remembered nor printed."""
SUSPECTS_PERIOD = 0.1
NUMBERS_PERIOD = 1.0
REVIEWS = 16
"""Members of a pool that are reviewed per second, so that a large pool costs no more than a small one."""
INDIRECT = (PathState.ONE_WAY, PathState.RELAYED, PathState.STREAM_ONLY)
PINGS = 3
"""Pings that must fail after a probe before UDP counts as blocked. A single datagram can be lost on any network."""


def now() -> str:
    """The current time, in the format of events."""
    return datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


class Subscriber:
    """A client that follows the events."""

    def __init__(self) -> None:
        self._queue: asyncio.Queue[Event] = asyncio.Queue(BACKLOG)
        self.lost = False

    def put(self, event: Event) -> None:
        """Queues an event. Once the queue has overflowed, all further events are dropped."""
        if not self.lost:
            try:
                self._queue.put_nowait(event)
            except asyncio.QueueFull:
                self.lost = True

    async def get(self) -> Event | None:
        """The next event, or `None` when a queue that overflowed is empty."""
        return None if self.lost and self._queue.empty() else await self._queue.get()


class Recent:
    """The last events of each kind."""

    def __init__(self) -> None:
        self._numbers = itertools.count()
        self._kinds: dict[str, deque[tuple[int, Event]]] = {}

    def add(self, event: Event) -> None:
        """Remembers an event, and forgets the oldest of its kind if there are too many."""
        kind = event["event"]
        if kind not in self._kinds:
            self._kinds[kind] = deque(maxlen=JOINS if kind == "join" else RECENT)
        self._kinds[kind].append((next(self._numbers), event))

    def all(self) -> list[Event]:
        """All events, the oldest first."""
        return [event for _, event in heapq.merge(*self._kinds.values(), key=lambda numbered: numbered[0])]


class PoolView:
    """The agent's own records about one pool."""

    def __init__(self, pool: Pool) -> None:
        self.pool = pool
        self.since: dict[str, tuple[MemberState, str]] = {}
        self.trips: dict[str, deque[float]] = {}
        self.history: deque[tuple[str, int, int]] = deque(maxlen=HISTORY)
        self.gone: dict[str, Event] = {}
        self.suspects: set[str] = set()
        self.shown_suspects: dict[str, Member] = {}
        self.looked_at: object = None
        self.probes_fail = False
        self.verifies_outgoing = pool.config.gossip_verify_outgoing
        self.udp_blocked: set[str] = set()
        self.declared_dead = 0

    def came(self, member: Member) -> None:
        self.gone.pop(member.name, None)
        self.since[member.name] = member.state, now()

    def went(self, member: Member) -> None:
        self.since.pop(member.name, None)
        self.trips.pop(member.name, None)
        self.suspects.discard(member.name)
        self.shown_suspects.pop(member.name, None)
        self.udp_blocked.discard(member.name)
        # If the member is back and suspected again, that event follows its join.
        self.looked_at = None
        # The latest come last.
        self.gone.pop(member.name, None)
        self.gone[member.name] = {**describe(member), "since": now()}
        while len(self.gone) > GONE:
            del self.gone[next(iter(self.gone))]

    def target(self, name: str) -> str:
        """The doctor's target for a member, even one that the pool has forgotten."""
        if (gone := self.gone.get(name)) is None:
            if name in self.pool:
                return name
            raise UnknownMemberError(f"no member is named {name}")
        # The part of a name after a slash would be read as the address.
        return gone["endpoint"] if "/" in name else f"{name}/{gone['endpoint']}"

    def answered(self, name: str, rtt: float) -> float:
        if name not in self.since:
            # The member is gone, so nothing would ever remove its round trips.
            return rtt
        self.udp_blocked.discard(name)
        trips = self.trips.setdefault(name, deque(maxlen=ROUND_TRIPS))
        trips.append(rtt)
        return median(trips)

    def member(self, member: Member) -> Event:
        state, since = self.since.get(member.name, (None, None))
        trips = self.trips.get(member.name)
        return {
            **describe(member),
            "since": since if state is member.state else None,
            "rtt_ms": round(median(trips) * 1000, 3) if trips else None,
            "udp_blocked": member.name in self.udp_blocked,
        }

    async def check_udp(self, member: Member, path: PathState) -> None:
        """Marks a member that responds only over TCP or through other members, and drops its old round trips."""
        if path in INDIRECT and not await asyncio.to_thread(self._answers_pings, member):
            if member.name in self.since:
                self.udp_blocked.add(member.name)
                self.trips.pop(member.name, None)
        # The path is unknown while a probe is running.
        elif path is not PathState.UNKNOWN:
            self.udp_blocked.discard(member.name)

    def _answers_pings(self, member: Member) -> bool:
        for _ in range(PINGS):
            with suppress(OSError):
                self.pool.ping(member)
                return True
        return False

    def explain_all(self, names: list[str]) -> list[Explanation]:
        """Explanations for those members that the pool still knows. Waits for the pool: call it on a thread."""
        found = []
        for name in names:
            with suppress(UnknownMemberError):
                found.append(self.pool.explain(name))
        return found

    def snapshot(self) -> Event:
        pool, config, members = self.pool, self.pool.config, self.pool.members()
        untold = (member for member in members if member.name not in self.suspects)
        self.shown_suspects |= {member.name: member for member in untold if member.state is MemberState.SUSPECT}
        return {
            "id": pool.id,
            "framing": config.framing,
            "label": config.label,
            "map_size": config.map_size,
            "self": pool.local_node.name,
            "members": [self.member(member) for member in members],
            "gone": list(self.gone.values()),
            "history": list(self.history),
            **self.numbers(),
        }

    def _suspects_everyone(self) -> bool:
        """Whether all of several other members are suspected: then this node is probably isolated."""
        members, own = members_by_name(self.pool), self.pool.local_node.name
        return len(members) > 2 and all(
            member.state is MemberState.SUSPECT for name, member in members.items() if name != own
        )

    def remember(self) -> None:
        stats = self.pool.stats()
        self.history.append((now(), stats.packets_received, stats.packets_sent))

    def numbers(self) -> Event:
        stats = self.pool.stats()
        return {
            "encrypted": self.verifies_outgoing and len(self.pool.keyring) > 0,
            "health_score": stats.health_score,
            "isolated": bool(stats.counters["isolated"]) or self.probes_fail or self._suspects_everyone(),
            "udp_blocked": sorted(self.udp_blocked),
            "declared_dead": self.declared_dead,
            "stats": {
                **stats.counters,
                "refused": sum(stats.refused.values()),
                "callback_errors": stats.callback_errors,
            },
        }


def describe(member: Member) -> Event:
    """A member's own record."""
    return {
        "name": member.name,
        "endpoint": member.endpoint,
        "state": str(member.state),
        "meta": member.meta.decode("utf-8", "backslashreplace"),
        "meta_base64": base64.b64encode(member.meta).decode(),
        "incarnation": member.incarnation,
        "protocol": list(member.protocol),
    }


class View:
    """The state of a node. Create it on the loop that uses it."""

    def __init__(self, node: Gossip) -> None:
        self.node = node
        self.listeners: list[Callable[[Event], None]] = []
        self._loop = asyncio.get_running_loop()
        self._pools: dict[int, PoolView] = {}
        self._recent = Recent()
        self._subscribers: set[Subscriber] = set()
        self._handovers = threading.Semaphore(HANDOVERS)
        self._closed = False
        self._started = now()
        self._told = 0
        self.lost_subscribers = 0
        self.dropped = 0
        self._has_ended_pool = False
        self.not_ready: str | None = "joining"
        """Why the agent isn't ready, or `None` while it is."""

    def register_pool(self, config: PoolConfig) -> Pool:
        """Adds a pool to the node, and shows it."""
        pool = self.node.register_pool(config, _Hooks(self, config.id))
        self._pools[config.id] = PoolView(pool)
        return pool

    def close(self) -> None:
        """Stops accepting events; hooks that wait to hand over return."""
        self._closed = True

    def pool(self, id: int) -> PoolView:
        """The records of a pool."""
        if id not in self._pools:
            raise UnknownPoolError(f"there is no pool {id}; there are {', '.join(map(str, sorted(self._pools)))}")
        return self._pools[id]

    @property
    def is_running(self) -> bool:
        """Whether the node and all its pools run. A pool ends by itself only after a bug."""
        return not self.node.closed and not self._has_ended_pool

    @property
    def followers(self) -> int:
        """The number of clients that follow the events."""
        return len(self._subscribers)

    @contextmanager
    def subscribe(self) -> Iterator[Subscriber]:
        """Follows the events while the block lasts."""
        subscriber = Subscriber()
        self._subscribers.add(subscriber)
        try:
            yield subscriber
        finally:
            self._subscribers.discard(subscriber)
            self.lost_subscribers += subscriber.lost

    def publish(self, event: str, pool: int | None = None, **facts: Any) -> None:
        """Sends an event to all listeners and subscribers."""
        told: Event = {"time": now(), "event": event, **({} if pool is None else {"pool": pool}), **facts}
        if event not in QUIET:
            self._told += 1
            # Routine log records must not push out warnings.
            if facts.get("level") not in ("info", "debug"):
                self._recent.add(told)
            for listener in self.listeners:
                listener(told)
        for subscriber in self._subscribers:
            subscriber.put(told)

    def snapshot(self) -> Event:
        """The whole state of the node."""
        node, events = self.node, self._recent.all()
        return {
            "time": now(),
            "version": __version__,
            "started": self._started,
            "node": {
                "name": node.node_name,
                "addresses": [endpoint(address) for address in node.addresses],
                "advertise": endpoint(node.advertise_address),
            },
            "pools": [view.snapshot() for _, view in sorted(self._pools.items())],
            "port": dict(node.stats().counters),
            "followers": self.followers,
            "told": self._told,
            "events": events[-RECENT:],
            "earlier": events[:-RECENT],
        }

    async def watch(self) -> None:
        """Polls suspicions and statistics, for which there are no hooks."""
        rounds = round(NUMBERS_PERIOD / SUSPECTS_PERIOD)
        while True:
            for _ in range(rounds):
                await asyncio.sleep(SUSPECTS_PERIOD)
                with suppress(GossipError):
                    self._find_suspects()
            with suppress(GossipError):
                pools = {str(id): view.numbers() for id, view in self._pools.items()}
                for view in self._pools.values():
                    view.remember()
                self.publish("numbers", pools=pools, port=dict(self.node.stats().counters))

    async def review(self, id: int) -> None:
        """Goes round the members of a pool to find changes without an event: blocked UDP, and `gossip forget`."""
        view = self._pools[id]
        pending: list[str] = []
        pending_dead: list[str] = []
        while True:
            await asyncio.sleep(NUMBERS_PERIOD)
            dead = {name: gone for name, gone in view.gone.items() if gone["state"] == "dead"}
            # Dead members have their own list, so that they don't wait for a round through a large pool.
            pending, pending_dead = pending or [*view.since], pending_dead or [*dead]
            names = [*pending_dead[:REVIEWS], *pending[:REVIEWS]]
            del pending_dead[:REVIEWS], pending[:REVIEWS]
            with suppress(GossipError):
                for why in await asyncio.to_thread(view.explain_all, names):
                    name = why.member.name
                    # An isolated node holds back its suspicions, so its members may all look alive.
                    view.probes_fail = why.is_isolated and len(view.pool) > 2
                    if name not in dead:
                        await view.check_udp(why.member, why.path)
                    elif why.member.state is MemberState.LEFT:
                        self._publish_forgotten(id, dead[name])
                    if name in view.udp_blocked:
                        # The pings took seconds, so the other explanations are out of date.
                        pending[:0] = names[names.index(name) + 1 :]
                        break

    async def forget(self, id: int, name: str) -> None:
        """Makes the pool forget a member, and lists a dead one as left immediately."""
        view = self._pools[id]
        gone = view.gone.get(name)
        try:
            await asyncio.to_thread(view.pool.forget, name)
        except UnknownMemberError:
            # The agent lists former members for longer than the pool tries to reconnect to them.
            if gone is None:
                raise
        if gone and gone["state"] == "dead":
            self._publish_forgotten(id, gone)

    def _publish_forgotten(self, id: int, dead: Event) -> None:
        """Lists a dead member as left, unless it has changed meanwhile."""
        gone, name = self._pools[id].gone, dead["name"]
        if gone.get(name) is dead:
            del gone[name]
            gone[name] = {**dead, "state": "left", "since": now()}
            self.publish("leave", id, **gone[name])

    def _find_suspects(self) -> None:
        for id, view in self._pools.items():
            # The same object while nothing has changed: a large idle pool costs nothing.
            members = members_by_name(view.pool)
            if shown := view.shown_suspects:
                # A suspicion in a snapshot is published even if it is over, or followers would never see it end.
                members = {name: shown.get(name, member) for name, member in members.items()}
                shown.clear()
            if members is view.looked_at:
                continue
            suspects = {name for name, member in members.items() if member.state is MemberState.SUSPECT}
            # A member's join may still be queued, and must be published first.
            untold = suspects - view.since.keys()
            suspects -= untold
            view.looked_at = None if untold else members
            for name in sorted(suspects ^ view.suspects):
                if name in members:
                    self._publish_member("suspect" if name in suspects else "refuted", id, members[name])
            view.suspects = suspects

    def _publish_member(self, event: str, id: int, member: Member) -> None:
        view = self._pools[id]
        if event in ("leave", "fail"):
            view.went(member)
            return self.publish(event, id, **view.gone[member.name])
        if event != "update":
            view.came(member)
        self.publish(event, id, **view.member(member))

    def offer(self, event: str, **facts: Any) -> None:
        """Publishes from any thread without waiting; drops the event if too many are in transit."""
        if not self._closed and self._handovers.acquire(blocking=False):
            self._post(self.publish, event, **facts)
        else:
            self.dropped += 1

    def _hand_over(self, function: Callable[..., None], *args: Any) -> None:
        """Passes a call from a pool's thread to the loop. Waits while too many are in transit."""
        while not self._closed:
            if self._handovers.acquire(timeout=0.5):
                return self._post(function, *args)

    def _post(self, function: Callable[..., None], *args: Any, **facts: Any) -> None:
        def run() -> None:
            self._handovers.release()
            function(*args, **facts)

        # The loop is closed when the program ends.
        with suppress(RuntimeError):
            self._loop.call_soon_threadsafe(run)

    def _migrated(self, id: int, kind: MigrationKind, step: Step, by: str) -> None:
        if kind is MigrationKind.ENCRYPTION and step is not Step.ACCEPT:
            self._pools[id].verifies_outgoing = True
        self.publish("migrated", id, kind=kind.value, step=step.value, by=by)

    def _declared_dead(self, id: int) -> None:
        self._pools[id].declared_dead += 1
        self.publish("declared_dead", id)

    def _answered(self, id: int, member: Member, rtt: float) -> None:
        smooth = self._pools[id].answered(member.name, rtt)
        self.publish("ping", id, name=member.name, rtt_ms=round(rtt * 1000, 3), smooth_ms=round(smooth * 1000, 3))


class _Hooks(Delegate):
    """A pool's delegate, which passes each event to the loop."""

    def __init__(self, view: View, pool_id: int) -> None:
        self._view = view
        self._id = pool_id

    def _member(self, event: str, member: Member) -> None:
        self._view._hand_over(self._view._publish_member, event, self._id, member)

    def notify_join(self, member: Member) -> None:
        self._member("join", member)

    def notify_update(self, member: Member) -> None:
        self._member("update", member)

    def notify_restart(self, member: Member) -> None:
        self._member("restart", member)

    def notify_leave(self, member: Member) -> None:
        self._member("leave" if member.state is MemberState.LEFT else "fail", member)

    def notify_conflict(self, existing: Member, other: Member) -> None:
        facts = {"name": existing.name, "endpoint": existing.endpoint, "other": other.endpoint}
        self._view._hand_over(lambda: self._view.publish("conflict", self._id, **facts))

    def notify_shutdown(self) -> None:
        self._view._has_ended_pool = True

    def notify_isolated(self) -> None:
        self._view._hand_over(lambda: self._view.publish("isolated", self._id))

    def notify_declared_dead(self) -> None:
        self._view._hand_over(self._view._declared_dead, self._id)

    def notify_healed(self, returned: int, missing: int) -> None:
        self._view._hand_over(lambda: self._view.publish("healed", self._id, returned=returned, missing=missing))

    def notify_migrated(self, kind: MigrationKind, step: Step, by: str) -> None:
        self._view._hand_over(self._view._migrated, self._id, kind, step, by)

    def notify_msg(self, message: Message) -> None:
        # A relayed broadcast comes from a member that passed it on.
        sender = message.origin.node if message.origin else message.sender
        facts = {
            "sender": sender,
            "source": endpoint(message.source),
            "reliable": message.reliable,
            "size": len(message.data),
            "text": message.data[:PREVIEW].decode("utf-8", "backslashreplace"),
        }
        self._view._hand_over(lambda: self._view.publish("message", self._id, **facts))

    def notify_ping_complete(self, member: Member, rtt: float, payload: bytes) -> None:
        self._view._hand_over(self._view._answered, self._id, member, rtt)


def endpoint(address: tuple[str, int]) -> str:
    """An address as text."""
    host, port = address
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"

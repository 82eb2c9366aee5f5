"""The state of a node, which its pools' hooks and two polling tasks keep up to date."""

import asyncio
from contextlib import suppress

from gossip import (
    Delegate,
    Gossip,
    GossipError,
    Member,
    MemberState,
    Message,
    MigrationKind,
    Pool,
    PoolConfig,
    Step,
    UnknownMemberError,
    UnknownPoolError,
    __version__,
)

from ..binding import members_by_name, why_not_ready
from .bus import RECENT, EventBus
from .deaths import is_worker
from .formats import Event, endpoint, host_in, is_meant, now
from .pool import PoolView

__all__ = ["View"]

PREVIEW = 256
"""Bytes of a message that are shown."""
JOINING = "joining"
SUSPECTS_PERIOD = 0.1
NUMBERS_PERIOD = 1.0
REVIEWS = 16
"""Members of a pool that are reviewed per second, so that a large pool costs no more than a small one."""


class View(EventBus):
    """The state of a node. Create it on the loop that uses it."""

    def __init__(self, node: Gossip) -> None:
        super().__init__()
        self.node = node
        self._pools: dict[int, PoolView] = {}
        self._started = now()
        self._has_ended_pool = False
        self.not_ready: str | None = JOINING
        """Why the agent isn't ready, or `None` while it is."""

    def register_pool(self, config: PoolConfig) -> Pool:
        """Adds a pool to the node, and shows it."""
        pool = self.node.register_pool(config, _Hooks(self, config.id))
        self.show_pool(pool)
        return pool

    def show_pool(self, pool: Pool) -> None:
        """Shows the state of a pool. Its events appear only if it comes from `register_pool`."""
        self._pools[pool.id] = PoolView(pool)

    def pool(self, id: int) -> PoolView:
        """The records of a pool."""
        if id not in self._pools:
            raise UnknownPoolError(f"there is no pool {id}; there are {', '.join(map(str, sorted(self._pools)))}")
        return self._pools[id]

    @property
    def is_running(self) -> bool:
        """Whether the node and all its pools run. A pool ends by itself only after a bug."""
        return not self.node.closed and not self._has_ended_pool

    def readiness_problem(self) -> str | None:
        """`not_ready`, with the number of members that each pool still waits for."""
        if self.not_ready != JOINING:
            return self.not_ready
        needs = [
            f"pool {id} is missing {missing} of {view.pool.config.min_members} members (min_members)"
            for id, view in sorted(self._pools.items())
            if (missing := view.members_missing)
        ]
        with suppress(GossipError):
            for pool in self.node.pools.values():
                why = why_not_ready(pool)
                if why and (self.node.config.worker_ports or pool.config.min_hosts > 1 or "min_hosts" in why):
                    needs.append(f"pool {pool.id}: {why}")
        return "; ".join([JOINING, *needs])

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
            "told": self._published,
            "events": events[-RECENT:],
            "earlier": events[:-RECENT],
        }

    async def watch(self) -> None:
        """Polls suspicions and statistics, because no hook reports them."""
        rounds = round(NUMBERS_PERIOD / SUSPECTS_PERIOD)
        while True:
            for _ in range(rounds):
                await asyncio.sleep(SUSPECTS_PERIOD)
                with suppress(GossipError):
                    self._find_suspects()
            for view in self._pools.values():
                # Commands may occupy all threads, and followers need their sign of life.
                with suppress(GossipError, TimeoutError):
                    await asyncio.wait_for(view.explain_new_deaths(), NUMBERS_PERIOD)
            with suppress(GossipError):
                pools = {str(id): view.numbers() for id, view in self._pools.items()}
                for view in self._pools.values():
                    view.sample_traffic()
                self.publish("numbers", pools=pools, port=dict(self.node.stats().counters))

    async def review(self, id: int) -> None:
        """Goes round the members of a pool to find changes without an event: blocked UDP or TCP, and `gossip forget`."""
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
                await view.learn_earlier_deaths()
                for why in await asyncio.to_thread(view.explain_all, names):
                    name = why.member.name
                    # An isolated node holds back its suspicions, so its members may all look alive.
                    view.probes_fail = why.is_isolated and len(view.pool) > 2
                    if name not in dead:
                        view.note_tcp(why)
                        await view.check_udp(why.member, why.path)
                    elif why.member.state is not MemberState.LEFT:
                        view.deaths.note(why)
                    elif not is_worker(name):
                        self._publish_forgotten(id, dead[name])
                    if name in view.udp_blocked:
                        # The pings took seconds, so the other explanations are out of date.
                        pending[:0] = names[names.index(name) + 1 :]
                        break

    async def forget(self, id: int, name: str) -> None:
        """Makes the pool forget a member or those of a host, and lists dead ones as left immediately."""
        view = self._pools[id]
        meant = [gone for gone in view.gone.values() if is_meant(name, gone["name"], gone["endpoint"])]
        try:
            await asyncio.to_thread(view.pool.forget, name)
        except UnknownMemberError:
            # The agent lists former members for longer than the pool tries to reconnect to them.
            if not meant and host_in(name):
                raise UnknownMemberError(
                    f"no lost member has the address {name}; if that host has only just failed, try again in 20 s; "
                    "if it has stopped in good order, or all workers have restarted since, "
                    "only remove it from the seeds"
                ) from None
            if not meant:
                raise
        for gone in meant:
            if gone["state"] == "dead":
                self._publish_forgotten(id, gone)

    def _publish_forgotten(self, id: int, dead: Event) -> None:
        """Lists a dead member as left, unless it has changed meanwhile."""
        gone, name = self._pools[id].gone, dead["name"]
        if gone.get(name) is dead:
            del gone[name]
            self._pools[id].deaths.remove(name)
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
            if members is view.last_scanned:
                continue
            suspects = {name for name, member in members.items() if member.state is MemberState.SUSPECT}
            # A member's join may still be queued, and must be published first.
            unpublished = suspects - view.since.keys()
            suspects -= unpublished
            view.last_scanned = None if unpublished else members
            for name in sorted(suspects ^ view.suspects):
                if name in members:
                    self._publish_member("suspect" if name in suspects else "refuted", id, members[name])
            view.suspects = suspects

    def _publish_member(self, event: str, id: int, member: Member) -> None:
        view = self._pools[id]
        if event in ("leave", "fail"):
            view.remove_member(member)
            return self.publish(event, id, **view.gone[member.name])
        if event != "update":
            view.add_member(member)
        self.publish(event, id, **view.member(member))

    def _migrated(self, id: int, kind: MigrationKind, step: Step, by: str) -> None:
        if kind is MigrationKind.ENCRYPTION and step is not Step.ACCEPT:
            self._pools[id].verifies_outgoing = True
        self.publish("migrated", id, kind=kind.value, step=step.value, by=by)

    def _declared_dead(self, id: int) -> None:
        self._pools[id].declared_dead += 1
        self.publish("declared_dead", id)

    def _ping_completed(self, id: int, member: Member, rtt: float) -> None:
        smooth = self._pools[id].record_round_trip(member.name, rtt)
        self.publish("ping", id, name=member.name, rtt_ms=round(rtt * 1000, 3), smooth_ms=round(smooth * 1000, 3))


class _Hooks(Delegate):
    """A pool's delegate, which passes each event to the loop."""

    def __init__(self, view: View, pool_id: int) -> None:
        self._view = view
        self._id = pool_id

    def _member(self, event: str, member: Member) -> None:
        self._view.call_from_thread(self._view._publish_member, event, self._id, member)

    def notify_join(self, member: Member) -> None:
        self._member("join", member)

    def notify_update(self, member: Member) -> None:
        self._member("update", member)

    def notify_restart(self, member: Member) -> None:
        self._member("restart", member)

    def notify_leave(self, member: Member) -> None:
        self._member("leave" if member.state is MemberState.LEFT else "fail", member)

    def notify_conflict(self, existing: Member, other: Member) -> None:
        fields = {"name": existing.name, "endpoint": existing.endpoint, "other": other.endpoint}
        self._view.call_from_thread(lambda: self._view.publish("conflict", self._id, **fields))

    def notify_shutdown(self) -> None:
        self._view._has_ended_pool = True

    def notify_isolated(self) -> None:
        self._view.call_from_thread(lambda: self._view.publish("isolated", self._id))

    def notify_declared_dead(self) -> None:
        self._view.call_from_thread(self._view._declared_dead, self._id)

    def notify_healed(self, returned: int, missing: int) -> None:
        self._view.call_from_thread(lambda: self._view.publish("healed", self._id, returned=returned, missing=missing))

    def notify_migrated(self, kind: MigrationKind, step: Step, by: str) -> None:
        self._view.call_from_thread(self._view._migrated, self._id, kind, step, by)

    def notify_msg(self, message: Message) -> None:
        # A relayed broadcast comes from a member that passed it on.
        sender = message.origin.node if message.origin else message.sender
        fields = {
            "sender": sender,
            "source": endpoint(message.source),
            "reliable": message.reliable,
            "size": len(message.data),
            "text": message.data[:PREVIEW].decode("utf-8", "backslashreplace"),
        }
        self._view.call_from_thread(lambda: self._view.publish("message", self._id, **fields))

    def notify_ping_complete(self, member: Member, rtt: float, payload: bytes) -> None:
        self._view.call_from_thread(self._view._ping_completed, self._id, member, rtt)

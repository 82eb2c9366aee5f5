"""What the agent records about the members of one pool, beyond what the pool itself knows."""

import asyncio
import math
import time
from collections import deque
from contextlib import suppress
from itertools import islice
from statistics import median

from gossip import Explanation, Member, MemberState, PathState, Pool, UnknownMemberError

from ..binding import absent, ask_for_lost_members, members_by_name, unreachable_nodes, why_not_ready
from .deaths import Deaths
from .formats import Event, describe, now
from .topics import Survey

__all__ = ["GONE", "PoolView"]

GONE = 256
"""Members of each pool that are remembered after they are gone."""
ROUND_TRIPS = 7
"""The median of this many round trips is shown, so that an outlier does not move a member in the diagram."""
HISTORY = 60
INDIRECT = (PathState.ONE_WAY, PathState.RELAYED, PathState.STREAM_ONLY)
PINGS = 3
"""Pings that must fail after a probe before UDP counts as blocked. A single datagram can be lost on any network."""

LOST_WAIT = 1.0
"""Seconds in which members must name their lost members."""
LOST_PERIOD = 30.0
"""Seconds after which they are asked again if they have any, because they give them up without a message."""


class PoolView:
    """The agent's own records about one pool."""

    def __init__(self, pool: Pool) -> None:
        self.pool = pool
        self.since: dict[str, tuple[MemberState, str]] = {}
        self.trips: dict[str, deque[float]] = {}
        self.history: deque[tuple[str, int, int]] = deque(maxlen=HISTORY)
        self.publication_history: deque[tuple[str, int, int]] = deque(maxlen=HISTORY)
        self._created = now()
        self.gone: dict[str, Event] = {}
        self.deaths = Deaths()
        self.suspects: set[str] = set()
        self.shown_suspects: dict[str, Member] = {}
        self.last_scanned: object = None
        self.probes_fail = False
        self.verifies_outgoing = pool.config.gossip_verify_outgoing
        self.udp_blocked: set[str] = set()
        self.tcp_blocked: set[str] = set()
        self.declared_dead = 0
        self.survey = Survey(pool)
        self.is_ready = False
        self._first_contact: str | None = None
        self._lost_due = 0.0
        self._lost_since: dict[str, str] = {}

    @property
    def members_missing(self) -> int:
        """How many more members `min_members` requires. Members that go don't make a pool unready again."""
        return 0 if self.is_ready else max(0, self.pool.config.min_members - len(self.pool))

    def add_member(self, member: Member) -> None:
        self.gone.pop(member.name, None)
        self.deaths.remove(member.name)
        self.since[member.name] = member.state, now()
        if self._first_contact is None and len(self.since) > 1:
            self._first_contact = now()

    def remove_member(self, member: Member) -> None:
        self.since.pop(member.name, None)
        self.trips.pop(member.name, None)
        self.suspects.discard(member.name)
        self.shown_suspects.pop(member.name, None)
        self.udp_blocked.discard(member.name)
        self.tcp_blocked.discard(member.name)
        # If the member is back and suspected again, that event follows its join.
        self.last_scanned = None
        # The latest come last.
        self.gone.pop(member.name, None)
        self.gone[member.name] = {**describe(member), "since": now()}
        self.deaths.remove(member.name)
        if member.state is MemberState.DEAD:
            self.deaths.add(member.name)
        while len(self.gone) > GONE:
            oldest = next(iter(self.gone))
            del self.gone[oldest]
            self.deaths.remove(oldest)

    def explain(self, name: str) -> Explanation:
        """Like `Pool.explain`, but a dead worker stays dead. Waits for the pool: call it on a thread."""
        return self.deaths.explain(self.pool, name)

    async def explain_new_deaths(self) -> None:
        """Notes why members have died, before the pool forgets them."""
        if names := self.deaths.unexplained():
            for why in await asyncio.to_thread(self.explain_all, names):
                self.deaths.note(why)

    def target(self, name: str) -> str:
        """The doctor's target for a member, even one that the pool has forgotten."""
        if (gone := self.gone.get(name)) is None:
            if name in self.pool:
                return name
            raise UnknownMemberError(f"no member is named {name}")
        # The part of a name after a slash would be read as the address.
        return gone["endpoint"] if "/" in name else f"{name}/{gone['endpoint']}"

    def record_round_trip(self, name: str, rtt: float) -> float:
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
            "tcp_blocked": member.name in self.tcp_blocked,
        }

    def note_tcp(self, why: Explanation) -> None:
        """Marks a member that responds over UDP, while the connections to it keep failing."""
        if why.tcp_fails and why.member.name in self.since:
            self.tcp_blocked.add(why.member.name)
        else:
            self.tcp_blocked.discard(why.member.name)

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

    async def learn_earlier_deaths(self) -> None:
        """Asks the members for those that were lost before this node started. It sees later deaths itself."""
        if len(self.pool) > 1 and time.monotonic() >= self._lost_due:
            reports = await asyncio.to_thread(ask_for_lost_members, self.pool, LOST_WAIT)
            self._lost_due = time.monotonic() + LOST_PERIOD if reports else math.inf

    def explain_all(self, names: list[str]) -> list[Explanation]:
        """Explanations for those members that the pool still knows. Waits for the pool: call it on a thread."""
        found = []
        for name in names:
            with suppress(UnknownMemberError):
                found.append(self.pool.explain(name))
        return found

    def snapshot(self) -> Event:
        pool, config, members = self.pool, self.pool.config, self.pool.members()
        unpublished = (member for member in members if member.name not in self.suspects)
        self.shown_suspects |= {member.name: member for member in unpublished if member.state is MemberState.SUSPECT}
        return {
            "id": pool.id,
            "framing": config.framing,
            "label": config.label,
            "map_size": config.map_size,
            "self": pool.local_node.name,
            "members": [self.member(member) for member in members],
            "gone": list(self.gone.values()),
            "history": list(self.history),
            "publication_history": list(self.publication_history),
            **self.numbers(),
        }

    def _suspects_everyone(self) -> bool:
        """Whether all of several other members are suspected: then this node is probably isolated."""
        members, own = members_by_name(self.pool), self.pool.local_node.name
        return len(members) > 2 and all(
            member.state is MemberState.SUSPECT for name, member in members.items() if name != own
        )

    def sample_traffic(self) -> None:
        at, stats = now(), self.pool.stats()
        if not self.history:
            # A rate needs two samples. The counters of a new pool are zero.
            self.history.append((self._created, 0, 0))
            self.publication_history.append((self._created, 0, 0))
        self.history.append((at, stats.packets_received, stats.packets_sent))
        counters = stats.counters
        self.publication_history.append((at, counters["publications_received"], counters["publications_sent"]))

    def _unseen_deaths(self, lost: list[Member]) -> list[Event]:
        """The lost members that have no other row. Each has the time at which this node learnt of its death."""
        unseen = (member for member in lost if member.name not in self.gone and member.name not in self.since)
        at = now()
        self._lost_since = {member.name: self._lost_since.get(member.name, at) for member in lost}
        return [{**describe(member), "since": self._lost_since[member.name]} for member in islice(unseen, GONE)]

    def numbers(self) -> Event:
        stats = self.pool.stats()
        hosts, lost = absent(self.pool)
        unreachable = unreachable_nodes(self.pool)
        return {
            **({"unreachable": unreachable} if unreachable else {}),
            "hosts_missing": hosts,
            "lost": self._unseen_deaths(lost),
            "encrypted": self.verifies_outgoing and len(self.pool.keyring) > 0,
            "health_score": stats.health_score,
            "isolated": bool(stats.counters["isolated"]) or self.probes_fail or self._suspects_everyone(),
            "others_ended": len(self.pool) == 1 and bool(self.gone) and self.deaths.are_crashes(lost),
            "first_contact": self._first_contact,
            "not_ready": why_not_ready(self.pool),
            "udp_blocked": sorted(self.udp_blocked),
            "tcp_blocked": sorted(self.tcp_blocked),
            "declared_dead": self.declared_dead,
            "stats": {
                **stats.counters,
                "refused": sum(stats.refused.values()),
                "callback_errors": stats.callback_errors,
            },
        }

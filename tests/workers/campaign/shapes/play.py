"""One run: an ordinary day without any alert, a fault with exactly its alerts, and a repair that ends them.

Operations and the changes that follow them take their real time. Once nothing changes any more, the clock of Prometheus
runs faster than the real one, so that the rules' durations pass in under a minute.
"""

import itertools
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from ..servers import Programs
from ..summary import Result
from ..timeline import Timeline, now
from .plans import Shape
from .prometheus import INTERVAL, Alert, Prometheus
from .service import Host, Service

TICK = 0.1
# The quickest alert fires after two minutes, of which a stale record may have used 30 s.
SETTLES_WITHIN = 90
# In a steady state, each second counts as so many.
FAST = 30
# The longest duration of a rule, and the three minutes over which it looks back.
LONGEST_RULE = 13 * 60
# A little more than `reconnect_interval`.
ATTEMPTS_EVERY = 32
RISING_PERIODS = 4
# Different hosts that are missing one after the other would add up to an alert. So the gauges must settle this often.
BUSY_FOR = 20
# The exit status of a command that finds no worker.
UNREACHABLE = 3

# The gauge on which each alert depends, and its healthy value.
GAUGES = [
    ("GossipHostMissing", "gossip_pool_hosts_missing", 0),
    ("GossipMembersLost", "gossip_pool_members_lost", 0),
    ("GossipIsolated", "gossip_pool_isolated", 0),
    ("GossipNotReady", "gossip_pool_ready", 1),
    # No fault here concerns the name server.
    ("", "gossip_pool_seeds_unresolved", 0),
]


class Play:
    def __init__(self, shape: Shape, programs: Programs, log: Path) -> None:
        self._shape, self._log = shape, log
        self._timeline = Timeline(log)
        self._service = Service(shape, programs, self._timeline, self._wait)
        self._prometheus = Prometheus()
        self._scrapes = itertools.count()
        self._next_scrape = now() + 1

    def run(self) -> Result:
        self._service.start()
        self._wait(3)
        settled = now()
        for step in filter(None, map(str.strip, self._shape.plan.split(";"))):
            if now() > settled + BUSY_FOR or step.startswith("evict"):
                self._settle(set(), may_be_unready=True)
                settled = now()
            self._execute(step)
        # A plain node with seeds that is alone isn't ready, unless it has once joined a member.
        is_lone_seed = self._shape.seeds == "plain" and len(self._service.hosts) == 1
        if is_lone_seed:
            self._execute("scale_up 0")
        self._watch(set())
        self._prometheus.expect_none_so_far("a false alert")
        if self._shape.fault:
            self._play_fault()
        for fault, details in self._prometheus.evaluate(self._log.with_suffix(".series.json")).items():
            self._timeline.fault(fault, details)
        return Result(self._shape, self._timeline.faults, [], {})

    def _host(self, number: str) -> Host:
        return self._service.hosts[int(number) % len(self._service.hosts)]

    def _execute(self, step: str) -> None:
        self._timeline.note("STEP", step)
        name, number = step.split()
        if name == "wait":
            self._wait(float(number))
        else:
            getattr(self._service, name)(self._host(number))

    def _play_fault(self) -> None:
        service, is_plain = self._service, self._shape.seeds == "plain"
        fault, number = self._shape.fault.split()
        victim = self._host(number)
        others = [host for host in service.hosts if host is not victim]
        if fault == "cut_off" and not others or fault == "stop" and is_plain:
            fault = "crash"
        self._execute(f"{fault} {number}")
        if fault == "cut_off" and not is_plain:
            status, text = service.run_command(others[0], "keys", "rotate")
            names_worker = any(f"-{worker.pid}-" in text for worker in victim.workers)
            if status != 1 or not names_worker or not all(host.has_first_key for host in others):
                self._timeline.fault("a rotation isn't refused beside a host that is cut off", text)
        alerts = set(self._alerts_of(fault, victim, others))
        if fault in ("stop", "crash") and others and service.is_seed(victim):
            self._settle(alerts, may_be_unready=True)
            self._check_command_on_empty_host(victim, others)
        self._watch(alerts)
        # Whether a plain seed that is left alone counts as ready depends on whether it has ever joined a member.
        ignored = ["GossipNotReady"] if is_plain else []
        self._prometheus.expect_firing("wrong alerts during a fault", alerts, ignored)

        self._execute(f"repair {number}")
        self._watch(set())
        self._prometheus.expect_firing("an alert outlasts its fault", [])

    def _check_command_on_empty_host(self, victim: Host, others: list[Host]) -> None:
        status, text = self._service.run_command(victim, "members")
        names_host = f"no worker runs on the seed host {victim.address}" in text
        finds_nobody = status == UNREACHABLE and "no process of 'shop' was found" in text
        finds_nobody = finds_nobody and "none responds at the seeds (" in text
        # operations/network.md: while all listed hosts are down, a host that starts can't find the others. The command then
        # meets them only if they happen to try their seed while it runs.
        can_find_others = any(map(self._service.is_seed, others))
        if not names_host and (can_find_others or not finds_nobody):
            self._timeline.fault("a command doesn't say that its host has no workers", text)

    def _alerts_of(self, fault: str, victim: Host, others: list[Host]) -> Iterator[Alert]:
        def of_side(side: list[Host], gone: list[Host]) -> Iterator[Alert]:
            is_missing = any(map(self._service.is_seed, gone))
            # Workers forget a crash, unless it has left a seed host empty.
            is_lost = fault != "stop" and (fault != "crash" or is_missing or self._shape.seeds == "plain")
            is_isolated = len(side) * self._shape.workers == 1 and (is_missing or is_lost)
            names = {"GossipHostMissing": is_missing, "GossipMembersLost": is_lost, "GossipIsolated": is_isolated}
            return ((name, host.address) for host in side for name, fires in names.items() if fires)

        yield from of_side(others, [victim])
        yield from of_side([victim], others) if fault == "cut_off" else [("GossipScrapeFails", victim.address)]

    def _settle(self, alerts: set[Alert], may_be_unready: bool) -> None:
        """Waits until the gauges show these alerts. If they never do, promtool says what is wrong."""

        def is_settled() -> bool:
            gauges = [gauge for gauge in GAUGES if not may_be_unready or gauge[0] != "GossipNotReady"]
            return all(
                (value != healthy) == ((name, host.address) in alerts)
                for host in self._service.hosts
                for name, metric, healthy in gauges
                for value in self._prometheus.values(metric, host.address)
            )

        self._wait(60, lambda: self._service.has_current_records)
        self._wait(INTERVAL + 1)
        self._wait(SETTLES_WITHIN, is_settled)

    def _watch(self, alerts: set[Alert]) -> None:
        # During a fault, a plain seed may be left alone.
        self._settle(alerts, may_be_unready=bool(alerts))
        # A member that has returned on one side may take a moment longer on the other.
        self._wait(INTERVAL)
        self._timeline.note("WATCH", str(sorted(alerts)))
        begun, counters = now(), self._prometheus.counters()
        for _ in range(LONGEST_RULE // FAST + 1):
            time.sleep(1)
            self._scrape(FAST)
        if not alerts:
            self._wait(begun + ATTEMPTS_EVERY - now())
            self._check_counters(counters)

    def _check_counters(self, before: dict[str, float]) -> None:
        """The fast clock hides a counter that rises only with each attempt. A busy machine may raise one once."""
        for period in itertools.count(1):
            self._scrape(INTERVAL)
            after = self._prometheus.counters()
            if not (risen := [name for name in before if after.get(name, 0) > before[name]]):
                return
            if period == RISING_PERIODS:
                return self._timeline.fault("counters keep rising in a calm pool", risen)
            before = {name: after[name] for name in risen}
            self._wait(ATTEMPTS_EVERY)

    def _wait(self, seconds: float, condition: Callable[[], bool] = lambda: False) -> None:
        end = now() + seconds
        while now() < end and not condition():
            time.sleep(TICK)
            self._service.update_records()
            if now() >= self._next_scrape:
                self._scrape(INTERVAL)

    def _scrape(self, seconds: int) -> None:
        """The workers of a host share an HTTP port, so they take turns."""
        turn = next(self._scrapes)
        asked = {it.address: it.workers[turn % len(it.workers)] for it in self._service.hosts if it.workers}
        for worker in asked.values():
            worker.send("scrape")
        texts: dict[str, str | None] = {host.address: None for host in self._service.hosts}
        for address, worker in asked.items():
            texts[address] = "\n".join(iter(worker.line, "end"))
        self._prometheus.add(seconds, texts)
        self._next_scrape = now() + INTERVAL

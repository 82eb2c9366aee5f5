"""The promises about the map, calls and publications, checked against the workers' lines."""

import json
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any

from .servers import Cluster, Host, Worker
from .timeline import LONG_AGO, Line, now
from .traffic import POLL

# guides/map.md: "about a second", on a machine that runs many campaigns
SPREADS_WITHIN = 8
# guides/members.md: "about 30 s"
HEALS_WITHIN = 45
# guides/publish.md: the report of a lost publication can take this long
REPORTED_WITHIN = 10

# The time of each key's write, which may be a deletion.
Writes = dict[str, float]


@dataclass
class Observed:
    """What one worker has reported."""

    # The disks when it started. Each comes with the original, which a wiped host no longer has.
    disks: dict[Host, tuple[Writes, Writes]]
    state: dict[str, Any] = field(default_factory=lambda: {"map": {}})
    state_at: float = LONG_AGO
    wrote: Writes = field(default_factory=dict)
    # The numbers of the publications from each sender.
    got: dict[str, list[int]] = field(default_factory=dict)
    last_gap: float = LONG_AGO


class Checks:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster, self._fault = cluster, cluster.timeline.fault
        self._observed: dict[Worker, Observed] = {}
        self._deletions: defaultdict[str, float] = defaultdict(float)
        # The line that has said of each call that it ran, or that it wasn't taken.
        self._calls: dict[str, Line] = {}
        self._publications: list[tuple[float, Worker, int]] = []
        # In this period, nothing may fail or warn.
        self.calm = (LONG_AGO, LONG_AGO)

    def observed(self, worker: Worker) -> Observed:
        """Call it for each new worker before any later line is checked."""
        if worker not in self._observed:
            self._observed[worker] = Observed({host: (host.disk, dict(host.disk)) for host in self._cluster.hosts})
        return self._observed[worker]

    def require(self, kind: str, worker: Worker, writes: Writes) -> None:
        """The worker's latest map must show each of these writes, or a later one."""
        entries = self.observed(worker).state["map"]
        for key, written in writes.items():
            if entries.get(key, self._deletions[key]) < written:
                self._fault(kind, f"{worker.id} has {key}={entries.get(key)}, despite the write at {written}")

    def on_line(self, worker: Worker, line: Line) -> None:
        seen, words = self.observed(worker), line.details.split()
        match line.what:
            case "ready":
                self._on_state(worker, line)
                self._on_ready(worker)
            case "state":
                self._on_poll(worker, line)
            case "deletes":
                self._deletions[words[0]] = max(self._deletions[words[0]], float(words[1]))
            case "wrote":
                seen.wrote[words[0]] = float(words[1])
                _note_on_disk(worker.host, {words[0]: float(words[1])})
            case "ran":
                self._on_call(words[0], line)
            case "result" if words[1].endswith("NOT_TAKEN"):
                self._on_call(words[0], line)
            case "published":
                self._publications.append((line.at, worker, int(words[0])))
            case "got":
                self._on_publication(seen.got.setdefault(words[0], []), int(words[1]), line)
            case "gap":
                seen.last_gap = line.at
            case "error":
                self._fault("a call of the library has failed", line)
        has_failed = line.what == "result" and not words[1].endswith("OK")
        is_trouble = has_failed or line.what in ("warning", "gap", "unpublished")
        is_true = "was paused" in line.details or "not over udp" in line.details and self._cluster.network.blocks_udp
        if is_trouble and self.calm[0] < line.at < self.calm[1] and not is_true:
            self._fault("trouble in a calm pool", line)

    def _on_state(self, worker: Worker, line: Line) -> None:
        seen, hosts = self.observed(worker), self._cluster.hosts
        before = seen.state["map"]
        seen.state, seen.state_at = json.loads(line.details), line.at
        self.require("a value has gone back", worker, before)
        # One wiped host can't make a majority with another.
        is_the_only_empty_host = self._cluster.min_hosts > 1 and sum(not it.has_ballast for it in hosts) == 1
        must_have_ballast = worker.host.has_ballast or is_the_only_empty_host
        if must_have_ballast and seen.state["ballast"] < self._cluster.deployment.ballast:
            self._fault("a partial map", f"{worker.id} has {seen.state['ballast']} large entries")

    def _on_ready(self, worker: Worker) -> None:
        host = worker.host
        started_with = self.observed(worker).disks.items()
        disks = {it: copy if original is it.disk else {} for it, (original, copy) in started_with}
        self.require("ready without a write on its own disk", worker, disks.pop(host, {}))
        self.require("ready without a confirmed write", worker, self._cluster.confirmed)
        if host.is_cold and disks:
            keys = set().union(*disks.values())
            on_all = {key: min(disk.get(key, 0) for disk in disks.values()) for key in keys}
            self.require("ready without a write that all other hosts have", worker, on_all)
        host.is_cold = False

    def _on_poll(self, worker: Worker, line: Line) -> None:
        host, before = worker.host, self.observed(worker).state["map"]
        self._on_state(worker, line)
        # What the worker had at the poll before is saved by now, unless the saver was frozen.
        if all(it.thaws < line.at - POLL for it in host.processes):
            _note_on_disk(host, before)
        assert worker.ready is not None
        if line.at < worker.ready + SPREADS_WITHIN:
            return
        for other in self._cluster.serving:
            healed = max(host.interface.healed, other.host.interface.healed, worker.thaws, other.thaws)
            if host.reaches(other.host) and line.at > healed + HEALS_WITHIN:
                writes = self.observed(other).wrote.items()
                due = {key: written for key, written in writes if written < line.at - SPREADS_WITHIN}
                self.require("a write doesn't spread", worker, due)

    def _on_call(self, number: str, line: Line) -> None:
        earlier = self._calls.setdefault(number, line)
        if earlier is not line:
            self._fault("a call has run twice, or although it wasn't taken", f"{earlier}; {line}")

    def _on_publication(self, earlier: list[int], number: int, line: Line) -> None:
        if earlier and number <= earlier[-1]:
            self._fault("a publication is repeated or out of order", line)
        earlier.append(number)

    def check_publications(self) -> None:
        """Each running worker has got every publication since its subscription, or a later report of a loss."""
        for worker in self._cluster.serving:
            seen = self.observed(worker)
            assert worker.subscribed is not None
            # A line is printed a moment after its event.
            owed_from = max(worker.subscribed, seen.last_gap) + 0.1
            for at, sender, number in self._publications:
                is_owed = owed_from < at < now() - REPORTED_WITHIN and not sender.is_ending
                if is_owed and number not in seen.got.get(sender.id, []):
                    details = f"number {number} from {sender.id} to {worker.id}, published at {at}"
                    self._fault("a publication is lost without a report", details)


def _note_on_disk(host: Host, writes: Writes) -> None:
    for key, written in writes.items():
        host.disk[key] = max(written, host.disk.get(key, 0))

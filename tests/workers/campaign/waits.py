"""Measures how long each new worker waits, and checks the time to ready that reference/details/start.md promises."""

from dataclasses import dataclass

from .rolls import has_most_of_roll
from .servers import Cluster, Host, Worker
from .timeline import Line, now

# `ready_timeout` and 2 s
READY_WITHIN = 12


@dataclass
class Start:
    """The start of a worker in a pool that has today's library on some host."""

    worker: str
    begun: float
    # Since when its host has had a healthy majority.
    majority_since: float | None
    # A ready worker has been within reach, and its map has been enough, ever since the start.
    is_beside_ready_worker: bool
    # Its longest wait beside a healthy majority.
    waited: float = 0
    is_ready: bool = False
    why: str = ""


class Waits:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.starts: dict[Worker, Start] = {}

    def has_majority(self, host: Host) -> bool:
        """Whether the host reaches a majority, including itself, on which workers run.

        Without a ready worker, that majority also needs most of the hosts that ran last.
        """

        def is_healthy(other: Host) -> bool:
            return any(not it.is_frozen for it in other.workers)

        cluster = self._cluster
        reached = [it for it in cluster.hosts if it is host or host.reaches(it) and is_healthy(it)]
        are_all = len(reached) == len(cluster.hosts)
        if not any(it.has_ready_worker for it in reached):
            has_roll = has_most_of_roll((it.folder for it in reached), are_all and not cluster.deployment.is_pods)
            if has_roll is None or any(it.is_released for it in reached):
                # The notes of 0.2.0 take the place of the roll.
                has_roll = are_all or not all(it.is_behind for it in reached)
            if not has_roll:
                return False
        return len(reached) >= cluster.deployment.majority

    def _reaches_ready_worker(self, host: Host) -> bool:
        return any(host.reaches(it) and it.has_ready_worker for it in self._cluster.hosts)

    def _is_promised(self, host: Host) -> bool:
        may_miss_only_copy = host.has_frozen_process and not self._reaches_ready_worker(host)
        return self.has_majority(host) and not may_miss_only_copy

    def on_line(self, worker: Worker, line: Line) -> None:
        start = self.starts.get(worker)
        if start and line.what == "waits":
            start.why = line.details
        elif start and line.what == "ready":
            self._measure(start, line.at)
            start.is_ready = True

    def tick(self, is_rotating: bool) -> None:
        """Call it for each new worker before any later line is read."""
        # The last release alone shows nothing about today's library, and its build isn't optimised.
        if all(host.is_released for host in self._cluster.hosts):
            return
        for host in self._cluster.hosts:
            for worker in host.processes:
                if worker.ready is None:
                    # A worker that a rotation leaves behind waits for the operator.
                    self._follow(worker, self._is_promised(host) and not is_rotating and not worker.is_frozen)

    def _follow(self, worker: Worker, is_promised: bool) -> None:
        if worker not in self.starts:
            self.starts[worker] = Start(worker.id, worker.begun, worker.begun, is_beside_ready_worker=True)
        start = self.starts[worker]
        start.is_beside_ready_worker &= is_promised and self._reaches_ready_worker(worker.host)
        if not is_promised or worker.is_ending and not worker.is_script:
            start.majority_since = None
        elif start.majority_since is None:
            start.majority_since = now()
        # The worker may have become ready since then.
        self._measure(start, self._cluster.timeline.read_until)

    def _measure(self, start: Start, until: float) -> None:
        if start.majority_since is not None:
            start.waited = max(start.waited, until - start.majority_since)
        if start.waited > READY_WITHIN and self._cluster.min_hosts >= self._cluster.deployment.majority:
            self._cluster.timeline.fault("unready beside a healthy majority", f"{start.worker}: {start.why}")

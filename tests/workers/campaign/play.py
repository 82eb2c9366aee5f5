"""One run. After its plan, everything is repaired and must become calm. Then all processes are killed, and start again."""

import os
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from random import Random

from .checks import HEALS_WITHIN, REPORTED_WITHIN, Checks
from .plans import Deployment
from .rotations import Operator
from .servers import Cluster, Programs, Worker, kill
from .steps import Steps
from .summary import Result
from .timeline import Timeline, now
from .traffic import POLL, Traffic
from .waits import Waits

TICK = 0.1
# More than this in a calm pool is a leak.
USE_MAX = {"file descriptors": 80, "threads": 16, "files": 16}


class Play:
    def __init__(self, deployment: Deployment, programs: Programs, log: Path) -> None:
        self._deployment = deployment
        self._timeline = Timeline(log)
        self._cluster = Cluster(deployment, programs, self._timeline)
        self._traffic = Traffic(self._cluster)
        self._operator = Operator(self._cluster)
        self._steps = Steps(self._cluster, self, self._traffic, self._operator)
        self._checks = Checks(self._cluster)
        self._waits = Waits(self._cluster)
        self._counts: Counter[str] = Counter()
        self._warnings: set[str] = set()

    def run(self) -> Result:
        self._execute(self._deployment.preparation)
        if self._settle("at the start") and self._add_ballast():
            self._execute(self._deployment.plan)
            if self._settle("after the plan"):
                self._check_calm_pool()
            self._kill_all_after_writes()
            self._settle("after the last start")
        return Result(self._deployment, self._timeline.faults, list(self._waits.starts.values()), dict(self._counts))

    def read_timeline(self) -> None:
        self._waits.tick(self._operator.is_rotating)
        for host in self._cluster.hosts:
            for worker in host.processes:
                self._checks.observed(worker)
        for line in self._timeline.new_lines():
            worker = self._cluster.everyone[line.who]
            self._counts[line.what] += 1
            if line.what == "ready":
                worker.ready = line.at
            elif line.what == "subscribed":
                worker.subscribed = line.at
            elif line.what == "warning":
                self._warnings.add(line.details.partition("|")[0])
            self._checks.on_line(worker, line)
            self._waits.on_line(worker, line)
            self._operator.on_line(line)

    def has_warned(self, text: str) -> bool:
        return any(text in warning for warning in self._warnings)

    def wait(self, seconds: float, condition: Callable[[], bool] = lambda: False) -> bool:
        """Lets the service run until the condition is met, or the time is over."""
        end = now() + seconds
        while now() < end and not condition():
            begun = now()
            time.sleep(TICK)
            for host in [*self._cluster.hosts, self._cluster.job_host]:
                host.supervise()
            self.read_timeline()
            self._operator.tick()
            self._traffic.tick(now() - begun)
        return condition()

    def _execute(self, plan: str) -> None:
        for step in filter(None, map(str.strip, plan.split(";"))):
            name, first, *amounts = step.split()
            if name == "wait":
                self.wait(float(first))
            elif name == "rest":
                self.wait(1)
                self.wait(float(first), self._have_all_started)
            elif name == "outage":
                self._stop_and_start_in_order(float(first), *map(int, amounts))
            else:
                self._timeline.note("STEP", step)
                getattr(self._steps, name)(self._cluster.hosts[int(first)], *map(float, amounts))
                self.read_timeline()

    def _stop_and_start_in_order(self, seconds: float, variant: int = 0) -> None:
        """The hosts of a calm pool stop one by one, while the others write. The last one returns so much later.

        In variant 1, some are killed instead. Variant 2 follows another full stop, after which the first host has stayed down.
        """
        if not self._settle("before the outage"):
            return
        cluster = self._cluster
        *earlier, last = range(len(cluster.hosts))
        if variant == 2 and len(earlier) > 1:
            self._execute("; ".join(f"crash {number}" for number in [*earlier, last]))
            self._execute("; ".join(f"repair {number}" for number in [*earlier[1:], last]) + "; rest 70; wait 3")
        rng = Random(self._deployment.seed)
        for number in earlier:
            self._execute(f"crash {number}; wait 4" if variant == 1 and rng.random() < 0.6 else f"stop {number}")
        written = self._counts["wrote"]
        for worker in cluster.serving:
            self._traffic.put(worker)
        self.wait(10, lambda: self._counts["wrote"] > written)
        self._execute(f"stop {last}")
        cluster.confirmed = dict(cluster.hosts[last].disk)
        self._execute("; ".join(f"repair {number}" for number in earlier))
        self.wait(seconds)
        self._settle("after the outage")
        cluster.confirmed = {}

    def _have_all_started(self) -> bool:
        hosts = [host for host in self._cluster.hosts if self._waits.has_majority(host)]
        return all(it.ready is not None for host in hosts for it in host.processes)

    def _settle(self, when: str) -> bool:
        """Repairs everything. All workers must then form one pool without alerts, and have the writes of all disks."""
        cluster = self._cluster
        self._execute("; ".join(f"repair {number}" for number in range(len(cluster.hosts))))
        self.wait(60, lambda: self._operator.is_idle and not any(host.has_frozen_process for host in cluster.hosts))
        if self._deployment.is_plain:
            # A container may be waiting too. If it were killed, plain nodes would keep it as a lost member for a day.
            self._forget_absent_hosts()
        self.wait(20, lambda: not cluster.job_host.processes)
        kill(cluster.job_host.processes)
        self._forget_absent_hosts()
        begun, disks = now(), [dict(host.disk) for host in cluster.hosts]
        size = self._deployment.hosts * self._deployment.workers
        wanted = {"members": size, "own": size, "lost": 0, "isolated": 0}

        def is_settled(worker: Worker) -> bool:
            seen = self._checks.observed(worker)
            return seen.state_at > begun and wanted.items() <= seen.state.items()

        has_settled = self.wait(HEALS_WITHIN + 15, lambda: sum(map(is_settled, cluster.serving)) == size)
        if not has_settled:
            states = {it.id: [self._checks.observed(it).state.get(key) for key in wanted] for it in cluster.workers}
            self._timeline.fault(f"no single pool {when}", f"{list(wanted)}: {states}")
        settled = now()
        self.wait(POLL * 3, lambda: all(self._checks.observed(it).state_at > settled + 1 for it in cluster.serving))
        for worker in cluster.serving:
            for disk in disks:
                self._checks.require(f"a write is lost {when}", worker, disk)
        return has_settled

    def _forget_absent_hosts(self) -> None:
        """All hosts run. If their roll has only a container that has ended, or disks that are gone, they need the operator."""
        self.wait(TICK)
        host = self._cluster.hosts[0]
        if self.wait(15, lambda: self._waits.has_majority(host)):
            return
        self._timeline.note("STEP", "gossip forget")
        self._counts["forget"] += 1
        variables = host.variables() | {"PYTHONPATH": str(self._cluster.programs.package)}
        if self._deployment.is_plain:
            # A plain node shares neither its file nor its port with the command.
            host = self._cluster.job_host
            del variables["GOSSIP_MAP_FILE"]
            if not host.interface.has_power:
                host.interface.boot()
        command = host.interface.namespace.inside(
            sys.executable, "-m", "gossip", "forget", "--app", "shop", "--accept-loss"
        )
        done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            self._timeline.fault("gossip forget has failed", done.stderr)

    def _add_ballast(self) -> bool:
        count, serving = self._deployment.ballast, self._cluster.serving
        if count:
            serving[0].tell("ballast", count)
            if not self.wait(120, lambda: all(self._checks.observed(it).state["ballast"] == count for it in serving)):
                self._timeline.fault("a write doesn't spread", "the large entries")
                return False
            # By the next poll, they are on every disk.
            self.wait(POLL + count / 100)
        for host in self._cluster.hosts:
            host.has_ballast = True
        return True

    def _check_calm_pool(self) -> None:
        self._checks.calm = (now() + REPORTED_WITHIN, now() + REPORTED_WITHIN + 10)
        self.wait(REPORTED_WITHIN + 10)
        self._checks.check_publications()
        processes = [f"/proc/{it.pid}" for it in self._cluster.serving]
        used = {
            "file descriptors": max(len(os.listdir(f"{it}/fd")) for it in processes),
            "threads": max(len(os.listdir(f"{it}/task")) for it in processes),
            "files": max(len(os.listdir(host.folder)) for host in self._cluster.hosts),
        }
        # Each other worker may have a tunnel in each direction.
        tunnels = 2 * len(processes) if self._cluster.network.blocks_udp else 0
        limits = USE_MAX | {"file descriptors": USE_MAX["file descriptors"] + tunnels}
        if any(used[kind] > most for kind, most in limits.items()):
            self._timeline.fault("growth", used)

    def _kill_all_after_writes(self) -> None:
        """Only the journals have these writes."""
        serving = self._cluster.serving
        written, end = self._counts["wrote"] + len(serving), now() + 5
        for worker in serving:
            self._traffic.put(worker)
        while self._counts["wrote"] < written and now() < end:
            time.sleep(0.002)
            self.read_timeline()
        self._execute("; ".join(f"crash {number}" for number in range(len(self._cluster.hosts))))
        if self._deployment.deletes_journals:
            for host in self._cluster.hosts:
                for journal in host.folder.glob("*.jnl-*"):
                    journal.unlink()

"""The processes of worker.c, and the servers that keep them running on each host."""

import os
import re
import signal
import sys
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from lab import KEY
from rig.namespaces import SCRATCH
from rig.process import Process

from .network import PODS, Interface, Lan
from .plans import Deployment
from .timeline import EPOCH, LONG_AGO, Timeline, now


@dataclass(frozen=True)
class Programs:
    worker: Path
    # The same program, with the header and the library of the last release.
    released_worker: Path
    log_level: int
    # For shapes: their program, and the folder of the Python package with the command.
    replica: Path
    package: Path


class Worker(Process):
    """A worker or a script."""

    def __init__(self, host: Host, is_script: bool = False) -> None:
        cluster = host.cluster
        self.host, self.is_script = host, is_script
        kind = ("script" if is_script else "worker") + ("-released" if host.is_released else "")
        self.id = f"{host.name}.{kind}{len(cluster.everyone)}"
        self.begun = now()
        self.ready: float | None = None
        self.subscribed: float | None = None
        self.is_frozen = False
        self.thaws = LONG_AGO
        self.is_ending = False
        is_plain = cluster.deployment.is_plain and not is_script
        program = cluster.programs.released_worker if host.is_released else cluster.programs.worker
        super().__init__(
            *host.interface.namespace.inside(program, self.id, *["script"] * is_script),
            env=host.variables() | ({"PLAIN_NAME": host.name} if is_plain else {}),
            stdout=cluster.timeline.file,
            stderr=sys.stderr,
            # With autogroups, the scheduler divides the CPU time among sessions before it looks at nice values (sched(7)).
            own_session=True,
        )
        cluster.everyone[self.id] = self
        host.processes.append(self)

    def tell(self, command: str, argument: object = "-") -> None:
        # The server notices a process that has ended by itself.
        with suppress(BrokenPipeError):
            self.send(f"{command} {argument}")

    def end(self) -> None:
        """It leaves after its last command."""
        self.is_ending = True
        self.close_input()

    def freeze_for(self, seconds: float) -> None:
        self.freeze()
        self.is_frozen, self.thaws = True, now() + seconds

    def remove(self) -> None:
        self.end()
        self.close()
        self.host.processes.remove(self)


def kill(workers: Iterable[Worker]) -> None:
    workers = list(workers)
    for worker in workers:
        worker.send_signal(signal.SIGKILL)
    for worker in workers:
        worker.remove()


class Host:
    """Like the master process of a web server, it keeps `wanted` workers running."""

    def __init__(self, cluster: Cluster, interface: Interface, is_released: bool) -> None:
        self.cluster, self.interface, self.name = cluster, interface, interface.host_name
        # Its new processes run the last release.
        self.is_released = is_released
        self.wanted = 0
        # All that haven't exited, the oldest first.
        self.processes: list[Worker] = []
        # The time of each key's latest write that must be on this host's disk.
        self.disk: dict[str, float] = {}
        self.has_ballast = False
        # What `disk` and `has_ballast` were when the step `snapshot` copied the folder.
        self.snapshot: tuple[dict[str, float], bool] | None = None
        # No worker has been ready since its boot.
        self.is_cold = True
        self.folder = SCRATCH / self.name
        self.folder.mkdir(0o700)
        self.key_file = SCRATCH / f"{self.name}.key"
        self.key_file.touch(0o600)
        self.key_file.write_text(KEY + "\n")

    def variables(self) -> dict[str, str]:
        cluster = self.cluster
        return {
            "PATH": os.environ["PATH"],
            "EPOCH": str(EPOCH),
            "LOG_LEVEL": str(cluster.programs.log_level),
            "GOSSIP_SEEDS": PODS if cluster.deployment.is_pods else ",".join(host.name for host in cluster.hosts),
            "GOSSIP_KEY_FILE": str(self.key_file),
            "GOSSIP_MAP_FILE": str(self.folder / "shop.map"),
            **({"GOSSIP_MIN_HOSTS": str(explicit)} if (explicit := cluster.deployment.min_hosts) else {}),
        }

    @property
    def workers(self) -> list[Worker]:
        """Those that are meant to go on, which no script is."""
        return [it for it in self.processes if not it.is_ending]

    @property
    def has_frozen_process(self) -> bool:
        return any(it.is_frozen for it in self.processes)

    @property
    def has_ready_worker(self) -> bool:
        return any(it.ready is not None and not it.is_frozen for it in self.workers)

    @property
    def is_behind(self) -> bool:
        return (self.folder / "shop.map.behind").exists() or not self.disk

    def reaches(self, other: Host) -> bool:
        return self.interface.reaches(other.interface)

    def seed_port_holders(self) -> list[Worker]:
        pids = (
            re.findall(r"pid=(\d+)", self.interface.namespace.run("ss", "-Hnlup", "sport = :7946"))
            if self.workers
            else []
        )
        return [it for it in self.workers if str(it.pid) in pids]

    def supervise(self) -> None:
        if self.cluster.deployment.is_pods:
            self.cluster.network.list_pods([it.interface for it in self.cluster.hosts if it.wanted or it.processes])
        for worker in list(self.processes):
            status = worker.status()
            if status is not None:
                worker.remove()
                # With 1, the worker has reported its error.
                if status not in (0, 1):
                    self.cluster.timeline.fault("a worker has crashed", f"{worker.id} has ended with {status}")
            elif worker.is_frozen and now() > worker.thaws:
                worker.resume()
                worker.is_frozen = False
        for _ in range(self.wanted - sum(not it.is_script for it in self.processes)):
            Worker(self)


class Cluster:
    def __init__(self, deployment: Deployment, programs: Programs, timeline: Timeline) -> None:
        self.deployment, self.programs, self.timeline = deployment, programs, timeline
        self.min_hosts = deployment.min_hosts or deployment.majority
        # During an orderly outage, the time of each key's latest write on any disk.
        self.confirmed: dict[str, float] = {}
        # All processes of the run, by their ids.
        self.everyone: dict[str, Worker] = {}
        self.network = Lan(deployment.hosts, deployment.is_cloud)
        interfaces = self.network.interfaces
        first_released = deployment.hosts - deployment.released_hosts
        self.hosts = [Host(self, it, number >= first_released) for number, it in enumerate(interfaces)]
        # One-off containers run here, outside the seeds.
        self.job_host = Host(self, self.network.job_interface, is_released=False)
        self.job_host.is_cold = False

    @property
    def workers(self) -> list[Worker]:
        return [worker for host in self.hosts for worker in host.workers]

    @property
    def serving(self) -> list[Worker]:
        return [it for it in self.workers if it.subscribed is not None and not it.is_frozen]

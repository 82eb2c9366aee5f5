"""The hosts of a shape, and what operators, platforms and faults do to them."""

import os
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from lab import KEY
from rig import network
from rig.namespaces import SCRATCH
from rig.process import Process, kill_together

from ..servers import Programs
from ..timeline import Timeline, now
from .plans import Shape

NAME = "shop-members"
HOSTS_MAX = 4
# More than any plan needs.
ADDRESSES = 32
# Kubernetes needs about that many seconds to notice a silent node, and only then drops the records of its pods.
EVICTION = 45


@dataclass(eq=False)
class Host:
    namespace: network.Host
    workers: list[Process] = field(default_factory=list)
    has_power: bool = False

    @property
    def address(self) -> str:
        return self.namespace.address

    @property
    def folder(self) -> Path:
        return SCRATCH / f"{self.namespace.name}.files"

    @property
    def has_first_key(self) -> bool:
        """Whether it still encrypts with the key of the start."""
        return (self.folder / "key").read_text().split()[0] == KEY


class Service:
    """Each public method with a host is a step of a plan."""

    def __init__(self, shape: Shape, programs: Programs, timeline: Timeline, wait: Callable[[float], object]) -> None:
        self._shape, self._programs, self._timeline, self._wait = shape, programs, timeline, wait
        lan = network.Network()
        self._namespaces = [network.Host(lan, number) for number in range(ADDRESSES)]
        self._unused = iter(self._namespaces)
        # The changes of the name's records that the name server doesn't show yet, with their times.
        self._records: list[tuple[float, list[str]]] = []
        self.hosts = [Host(next(self._unused)) for _ in range(shape.hosts)]

    def start(self) -> None:
        self._publish()
        for host in self.hosts:
            self.repair(host)

    def is_seed(self, host: Host) -> bool:
        return self._shape.seeds in ("addresses", "headless") or self._shape.seeds == "first" and host is self.hosts[0]

    @property
    def has_current_records(self) -> bool:
        return not self._records

    def update_records(self) -> None:
        while self._records and self._records[0][0] <= now():
            network.register_names((address, NAME) for address in self._records.pop(0)[1])

    def _publish(self) -> None:
        if self._shape.seeds == "headless":
            self._records.append((now() + self._shape.record_delay, [host.address for host in self.hosts]))
            self.update_records()

    def _spawn(self, host: Host, *command: str | Path) -> Process:
        addresses = [it.address for it in self.hosts]
        seeds = {"addresses": ",".join(addresses), "first": addresses[0], "headless": NAME}
        folder = host.folder
        if not folder.exists():
            folder.mkdir(0o700)
            (folder / "key").touch(0o600)
            (folder / "key").write_text(KEY + "\n")
        variables = {
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(self._programs.package),
            "GOSSIP_SEEDS": seeds.get(self._shape.seeds, ""),
            "GOSSIP_KEY_FILE": str(folder / "key"),
            "GOSSIP_MAP_FILE": str(folder / "shop.map"),
        }
        # With autogroups, the scheduler divides the CPU time among sessions before it looks at nice values (sched(7)).
        return Process(*host.namespace.inside(*command), env=variables, own_session=True)

    def _fill(self, host: Host) -> None:
        plain = [host.namespace.name, self.hosts[0].address] if self._shape.seeds == "plain" else []
        while len(host.workers) < self._shape.workers:
            host.workers.append(self._spawn(host, self._programs.replica, *plain))

    def _end(self, host: Host, count: int | None = None, is_killed: bool = False) -> None:
        ending = host.workers[:count]
        del host.workers[:count]
        if is_killed:
            kill_together(ending)
        for worker in ending:
            worker.close_input()
        for worker in ending:
            if worker.wait() > 0:
                self._timeline.fault("a process has failed", worker.log())
            worker.close()

    def run_command(self, host: Host, *words: str) -> tuple[int, str]:
        """Returns the status, and the output with the errors."""
        with self._spawn(host, sys.executable, "-m", "gossip", *words, "--app", "shop") as process:
            while process.status() is None:
                self._wait(0.2)
            status, text = process.wait(), process.output() + process.log()
        self._timeline.note("COMMAND", f"{words} on {host.address}: {status} {text!r}")
        return status, text

    def recycle(self, host: Host) -> None:
        self._end(host, 1)
        self._fill(host)

    def kill(self, host: Host) -> None:
        self._end(host, 1, is_killed=True)
        self._fill(host)

    def reload(self, host: Host) -> None:
        self._end(host)
        self._fill(host)

    def reboot(self, host: Host) -> None:
        self.power_cut(host)
        self._wait(15)
        self.repair(host)

    def command(self, host: Host) -> None:
        if self._shape.seeds != "plain":
            self.run_command(host, "members")

    def scale_up(self, _: Host) -> None:
        if self._shape.seeds != "none" and len(self.hosts) <= HOSTS_MAX:
            self.hosts.append(host := Host(next(self._unused)))
            self._publish()
            self.repair(host)
            self._reload_seeds()

    def scale_down(self, host: Host) -> None:
        if len(self.hosts) > 1 and (host is not self.hosts[0] or self._shape.seeds not in ("first", "plain")):
            self.stop(host)
            self._remove(host)

    def evict(self, host: Host) -> None:
        """The node of a pod fails, and the pod isn't replaced."""
        if self._shape.seeds == "headless" and len(self.hosts) > 1:
            while not self.has_current_records:
                self._wait(1)
            self.power_cut(host)
            self._wait(EVICTION)
            self._remove(host)

    def scale_to_one(self, _: Host) -> None:
        for host in self.hosts[1:]:
            self.scale_down(host)

    def update(self, _: Host) -> None:
        """Each pod is replaced by one with another address. Other hosts are reloaded."""
        for host in list(self.hosts):
            if self._shape.seeds == "headless":
                self.scale_up(host)
                self._wait(3)
                self.scale_down(host)
            else:
                self.reload(host)
                self._wait(1)

    def _remove(self, host: Host) -> None:
        self.power_cut(host)
        self.hosts.remove(host)
        self._publish()
        self._reload_seeds()

    def _reload_seeds(self) -> None:
        """operations/operations.md: if the seeds list the hosts, each is reloaded with the new list."""
        if self._shape.seeds == "addresses":
            self.update(self.hosts[0])

    def stop(self, host: Host) -> None:
        self._end(host)

    def crash(self, host: Host) -> None:
        self._end(host, is_killed=True)

    def cut_off(self, host: Host) -> None:
        host.namespace.unplug()

    def power_cut(self, host: Host) -> None:
        if host.has_power:
            self.cut_off(host)
            self.crash(host)
            host.namespace.power_off()
            host.has_power = False

    def repair(self, host: Host) -> None:
        if host.has_power:
            host.namespace.plug_in()
        else:
            host.namespace.boot(self._namespaces)
            host.has_power = True
        self._fill(host)

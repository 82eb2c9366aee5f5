"""What operators, servers and faults do to the hosts. Each public method of `Steps` is a step of a plan."""

import shutil
import time
from collections.abc import Callable
from random import Random
from typing import Protocol

from .rotations import Operator
from .servers import Cluster, Host, Worker, kill
from .traffic import Traffic
from .waits import READY_WITHIN

# Three connections time out in a row, each after `tcp_timeout`. The rest is for a busy machine.
TCP_REPORTED_WITHIN = 120


class Clock(Protocol):
    def wait(self, seconds: float, condition: Callable[[], bool] = ...) -> bool: ...

    def read_timeline(self) -> None: ...

    def has_warned(self, text: str) -> bool: ...


class Steps:
    def __init__(self, cluster: Cluster, clock: Clock, traffic: Traffic, operator: Operator) -> None:
        self._cluster, self._clock, self._traffic, self._operator = cluster, clock, traffic, operator
        self._rng = Random(cluster.deployment.seed)

    def reload(self, host: Host) -> None:
        """As after gunicorn's SIGHUP: the server starts new workers, and stops the old ones at once."""
        for old in host.workers:
            Worker(host)
            old.end()

    def overlap(self, host: Host) -> None:
        """The old workers end when the new ones are ready."""
        old, new = host.workers, [Worker(host) for _ in range(host.wanted)]
        self._clock.wait(20, lambda: all(it.ready is not None for it in new))
        for worker in old:
            worker.end()

    def restart(self, host: Host) -> None:
        """As with `systemctl restart`: the new workers start when the old ones have ended."""
        wanted = host.wanted
        self.stop(host)
        host.wanted = wanted

    def deploy(self, _: Host) -> None:
        """One command reloads all hosts."""
        for host in self._cluster.hosts:
            self.reload(host)

    def hard_deploy(self, _: Host) -> None:
        """The same, but the old workers end without a leave, as by the default action of SIGTERM."""
        old = self._cluster.workers
        for worker in old:
            Worker(worker.host)
        # The kill comes at any moment of the new workers' joins.
        time.sleep(self._rng.random() * 0.02 * len(old))
        kill(old)

    def switch_version(self, host: Host) -> None:
        """The host is reloaded with today's library, or rolled back to the last release."""
        if self._cluster.deployment.is_mixed:
            host.is_released = not host.is_released
            self.reload(host)

    def recycle(self, host: Host) -> None:
        """As with gunicorn's `max_requests`: the oldest worker leaves, and is replaced."""
        for worker in host.workers[:1]:
            worker.end()

    def kill(self, host: Host) -> None:
        kill(host.workers[:1])

    def oom(self, host: Host) -> None:
        """All workers are killed, and restart at once."""
        kill(host.workers)

    def freeze(self, host: Host, seconds: float = 8) -> None:
        for worker in host.workers[:1]:
            worker.freeze_for(seconds)

    def freeze_seed_port(self, host: Host, seconds: float = 8) -> None:
        if host.workers and not self._clock.wait(10, lambda: bool(host.seed_port_holders())):
            self._cluster.timeline.fault("no worker has the seed port", host.name)
        for worker in host.seed_port_holders():
            worker.freeze_for(seconds)

    def freeze_all(self, host: Host, seconds: float = 8) -> None:
        for worker in host.workers:
            worker.freeze_for(seconds)

    def stall(self, host: Host) -> None:
        """The host's workers pause once for long and twice briefly, and then run normally."""
        for seconds in (8, 1.3, 1.3):
            self.freeze_all(host, seconds)
            self._clock.wait(seconds + 2)

    def cron(self, host: Host) -> None:
        """A script writes one entry."""
        if host.interface.has_power:
            script = Worker(host, is_script=True)
            self._traffic.put(script)
            script.end()

    def job(self, host: Host) -> None:
        """A one-off container with an empty disk, and the key of this host, writes one entry."""
        job_host = self._cluster.job_host
        if job_host.processes:
            return
        if not job_host.interface.has_power:
            job_host.interface.boot()
        self._replace_folder(job_host)
        job_host.key_file.write_text(host.key_file.read_text())
        self.cron(job_host)

    def rotate(self, host: Host) -> None:
        if host.interface.has_power:
            self._operator.rotate(host, self._rng.randbytes(16).hex())

    def stop(self, host: Host) -> None:
        """As with `systemctl stop`: workers that haven't ended after 10 s are killed."""
        host.wanted = 0
        old = {it for it in host.processes if not it.is_script}
        for worker in old:
            worker.end()
        self._clock.wait(10, lambda: old.isdisjoint(host.processes))
        kill(old.intersection(host.processes))

    def crash(self, host: Host) -> None:
        host.wanted = 0
        kill(host.processes)

    def power_cut(self, host: Host) -> None:
        """Unlike in a real power cut, the page cache survives."""
        if not host.interface.has_power:
            return
        host.interface.cut()
        self.crash(host)
        # The last lines of its workers still belong to the former boot.
        self._clock.read_timeline()
        host.interface.power_off()
        host.is_cold = True
        # A real boot has a new id, which ends the mark of the last host.
        (host.folder / "shop.map.last").unlink(missing_ok=True)

    def boot_cut_off(self, host: Host) -> None:
        """The host's service starts before its network works."""
        self.repair(host)
        host.interface.cut()

    def partition(self, host: Host) -> None:
        if host.interface.has_power:
            host.interface.cut()

    def cut_link(self, host: Host) -> None:
        """The other hosts reach only this one."""
        for other in self._cluster.hosts:
            if other is not host and other.interface.has_power and not other.interface.is_cut:
                other.interface.isolate()

    def lose(self, host: Host, percent: float = 3) -> None:
        if host.interface.has_power:
            host.interface.lose(int(percent))

    def drop_udp(self, host: Host) -> None:
        """The host's firewall drops arriving datagrams until `allow_udp`. `repair` doesn't change that."""
        host.interface.filter_udp("drop")

    def reject_udp(self, host: Host) -> None:
        """Like `drop_udp`, with an ICMP error for each datagram."""
        host.interface.filter_udp("reject")

    def allow_udp(self, host: Host) -> None:
        host.interface.filter_udp("accept")

    def drop_tcp(self, host: Host) -> None:
        """The host's firewall drops all arriving segments, while datagrams still pass."""
        if host.interface.has_power:
            host.interface.drop_tcp()

    def move(self, host: Host) -> None:
        """The host will boot with another address."""
        self.power_cut(host)
        host.interface.take_new_address()

    def wipe(self, host: Host) -> None:
        """The host will boot with an empty disk."""
        self.power_cut(host)
        self._replace_folder(host)

    def snapshot(self, host: Host) -> None:
        """Copies the disk of the running host at one moment."""
        running = [it for it in host.processes if not it.is_frozen and it.status() is None]
        for worker in running:
            worker.freeze()
        shutil.rmtree(host.folder.with_suffix(".snapshot"), ignore_errors=True)
        shutil.copytree(host.folder, host.folder.with_suffix(".snapshot"), ignore=shutil.ignore_patterns("*.last"))
        host.snapshot = dict(host.disk), host.has_ballast
        for worker in running:
            worker.resume()

    def restore(self, host: Host) -> None:
        """The host will boot with its latest snapshot."""
        if host.snapshot:
            self.wipe(host)
            shutil.copytree(host.folder.with_suffix(".snapshot"), host.folder, dirs_exist_ok=True)
            host.disk, host.has_ballast = dict(host.snapshot[0]), host.snapshot[1]

    def _replace_folder(self, host: Host) -> None:
        shutil.rmtree(host.folder)
        host.folder.mkdir(0o700)
        host.disk, host.has_ballast = {}, False

    def full_stop(self, _: Host) -> None:
        """All hosts end in the same way, and start again in any order."""
        hosts = self._cluster.hosts
        for step in (self._rng.choice([self.stop, self.crash, self.power_cut]), self.repair):
            for host in self._rng.sample(hosts, len(hosts)):
                self._cluster.timeline.note("STEP", f"{step.__name__} {hosts.index(host)}")
                step(host)
                self._clock.wait(self._rng.choice([0, 0, 1, 4]))

    def expect_ready(self, host: Host) -> None:
        """For written plans: the host must serve, even without a majority."""
        if not self._clock.wait(READY_WITHIN, lambda: host.has_ready_worker):
            self._cluster.timeline.fault("the last host doesn't serve", host.name)

    def expect_waiting(self, host: Host) -> None:
        """For written plans: the host may be outdated, and must not serve."""
        if self._clock.wait(READY_WITHIN, lambda: host.has_ready_worker):
            self._cluster.timeline.fault("a host that may be outdated serves alone", host.name)

    def expect_tcp_warning(self, host: Host) -> None:
        """For written plans: a worker must warn that this host has lost TCP."""
        if not self._clock.wait(TCP_REPORTED_WITHIN, lambda: self._clock.has_warned("not over tcp")):
            self._cluster.timeline.fault("nobody warns of a host without TCP", host.name)

    def repair(self, host: Host) -> None:
        """Ends the host's faults, and every `cut_link`."""
        if not host.interface.has_power:
            host.interface.boot()
        if host.interface.loss:
            host.interface.lose(0)
        if host.interface.lacks_tcp:
            host.interface.allow_tcp()
        for other in self._cluster.hosts:
            if other.interface.is_isolated or other is host and host.interface.is_cut:
                other.interface.reconnect()
        host.wanted = self._cluster.deployment.workers

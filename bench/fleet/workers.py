"""Workers in C on hosts that are network namespaces, and what they have used so far."""

import base64
import os
import resource
import threading
import time
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from harness.programs import Broken
from harness.runs import TIMEOUT, Command, Figures, Server, serving
from rig.namespaces import SCRATCH
from rig.network import Host, Network

DROP_UDP = """
table ip no_udp {
    chain arriving { type filter hook input priority 0; iifname eth0 meta l4proto udp drop
    }
}
"""
SAMPLE_EVERY = 0.05
"""Seconds between two counts of the file descriptors."""


@dataclass(frozen=True)
class Worker:
    """A process of bench/c/fleet.c."""

    host: Host
    program: Server
    begun: float


class Fleet:
    """Hosts that are all seeds. Use it in a `with` block, inside `namespaces.own_network`."""

    def __init__(self, program: Path, hosts: int, has_udp: bool) -> None:
        self.hosts = Network().boot(hosts)
        self.workers: list[Worker] = []
        self.entries = 0
        self.most_descriptors = 0
        """The most that one worker has had open since this was last set to 0."""
        self._program = program
        self._key = base64.b64encode(os.urandom(32)).decode()
        self._running = ExitStack()
        self._has_ended = threading.Event()
        for host in self.hosts:
            (SCRATCH / host.name).mkdir(mode=0o700)
            if not has_udp:
                host.run("nft", "-f", "-", stdin=DROP_UDP)
        # These never connect. Their folders in /proc have the counters of their hosts.
        self._witnesses = [self._running.enter_context(serving(host.inside(program))) for host in self.hosts]

    def __enter__(self) -> Self:
        threading.Thread(target=self._count_descriptors, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._has_ended.set()
        self.kill(self.workers.copy())
        self._running.close()

    def start(self, hosts: Sequence[Host]) -> list[float]:
        """Starts a worker for each item, all at once. Returns the seconds until each was ready."""
        programs = [self._running.enter_context(serving(self._command(host))) for host in hosts]
        begun = time.monotonic()
        self.workers += map(Worker, hosts, programs, [begun] * len(hosts), strict=True)
        for program in programs:
            program.send("connect")
        return [program.receive()["ready"] - begun for program in programs]

    def leave(self, workers: Sequence[Worker]) -> None:
        """Returns when they have exited."""
        for worker in workers:
            assert worker.program.process.stdin
            worker.program.process.stdin.close()
        for worker in workers:
            self.workers.remove(worker)
            if status := worker.program.process.wait(TIMEOUT):
                raise Broken(f"a worker has left with the status {status}")

    def kill(self, workers: Sequence[Worker]) -> None:
        for worker in workers:
            worker.program.process.kill()
        for worker in workers:
            self.workers.remove(worker)
            worker.program.process.wait()

    def put(self, worker: Worker) -> None:
        """Writes a new entry."""
        self.entries += 1
        worker.program.ask(f"put {self.entries}")

    def await_agreement(self) -> None:
        """Waits until each worker lists all members, servers and entries."""
        wanted = {"members": len(self.workers), "servers": len(self.workers), "entries": self.entries}
        for worker in self.workers:
            if (found := worker.program.ask_until("count", lambda counts: counts == wanted)) != wanted:
                raise Broken(f"a worker lists {found} instead of {wanted}")

    def usage(self) -> Figures:
        """The CPU seconds, datagrams and connections of all workers so far, including those that have ended."""
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        counters = [network_counters(witness) for witness in self._witnesses]
        return {
            "cpu": ended.ru_utime + ended.ru_stime + sum(worker.program.cpu() for worker in self.workers),
            "datagrams": sum(each["Udp:OutDatagrams"] for each in counters),
            "connections": sum(each["Tcp:ActiveOpens"] for each in counters),
        }

    def _command(self, host: Host) -> Command:
        variables = {
            "GOSSIP_KEY": self._key,
            "GOSSIP_NAME": host.name,
            "GOSSIP_SEEDS": ",".join(each.address for each in self.hosts),
            "GOSSIP_MIN_HOSTS": len(self.hosts) // 2 + 1,
            "GOSSIP_MAP_FILE": SCRATCH / host.name / "bench.map",
        }
        settings = [f"{name}={value}" for name, value in variables.items()]
        return host.inside("prlimit", "--nofile=1024", "env", "--ignore-environment", *settings, self._program)

    def _count_descriptors(self) -> None:
        while not self._has_ended.wait(SAMPLE_EVERY):
            for worker in self.workers.copy():
                with suppress(OSError):
                    count = len(os.listdir(f"/proc/{worker.program.process.pid}/fd"))
                    self.most_descriptors = max(self.most_descriptors, count)


def network_counters(program: Server) -> dict[str, int]:
    """Those of a program's host. The file has a line of names and a line of values for each protocol (proc_net(5))."""
    lines = [line.split() for line in Path(f"/proc/{program.process.pid}/net/snmp").read_text().splitlines()]
    return {
        protocol + name: int(value)
        for (protocol, *names), (_, *values) in zip(lines[::2], lines[1::2], strict=True)
        for name, value in zip(names, values, strict=True)
    }

"""The hosts of one trial, and the processes of worker.c on them."""

from __future__ import annotations

import base64
import json
import os
import re
import select
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any

from faults import hosts

# `hosts.enter` mounts a private tmpfs here. So a busy disk doesn't change when a worker saves.
SCRATCH = Path("/run")
# This file replaces /etc/hosts.
NAMES = SCRATCH / "names"
DEADLINE = 45
KEY = base64.b64encode(bytes(range(32))).decode()
FIREWALL = """
    table inet firewall {
        chain arriving {
            type filter hook input priority 0; policy drop
            iif lo accept
            ct state established,related accept
            icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
            tcp dport 7946-7999 accept
            udp dport 7946-7999 accept
        }
    }
"""
# Other jobs can cause this warning.
BUSY_MACHINE = "the process was paused"

Report = dict[str, Any]
Map = dict[str, str]


def use_own_names() -> None:
    """In this mount namespace, names come only from the file `NAMES`."""
    NAMES.touch()
    (SCRATCH / "nsswitch").write_text("hosts: files\n")
    for file, place in ((NAMES, "/etc/hosts"), (SCRATCH / "nsswitch", "/etc/nsswitch.conf")):
        subprocess.run(["mount", "--bind", file, place], check=True)


def wait_until(what: str, condition: Callable[[], object]) -> None:
    end, pause = time.monotonic() + DEADLINE, 0.02
    while not condition():
        assert time.monotonic() < end, f"timed out waiting until {what}"
        time.sleep(pause)
        pause = min(2 * pause, 0.3)


class Process:
    """A program on a host. Its standard error goes to a file."""

    def __init__(self, host: Host, command: Sequence[str], variables: dict[str, str]) -> None:
        self.host = host
        self._log = host.folder / f"{len(host.lab.processes)}.log"
        self._lock = threading.Lock()
        self.latest: Report = {}
        with self._log.open("w") as log:
            self.process = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{host.namespace.name}", *command],
                cwd=host.folder,
                env={"PATH": os.environ["PATH"], **host.variables, **variables},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
            )
        host.lab.processes.append(self)

    def __repr__(self) -> str:
        return f"process {self.process.pid} on {self.host.address}"

    def log(self) -> str:
        return self._log.read_text()

    def has_reported(self, within: float = 0) -> bool:
        assert self.process.stdout
        poll = select.poll()
        poll.register(self.process.stdout, select.POLLIN)
        return bool(poll.poll(within * 1000))

    def report(self) -> Report:
        assert self.process.stdout and self.has_reported(DEADLINE), f"{self} doesn't respond"
        line = self.process.stdout.readline()
        assert line.endswith("\n"), f"{self} has ended: {self.log()}"
        self.latest = Report(json.loads(line))
        return self.latest

    def send(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def do(self, command: str) -> Report:
        with self._lock:
            self.send(command)
            return self.report()

    def state(self) -> Report:
        return self.do("state")

    def output(self) -> str:
        """Ends its input, and expects it to succeed."""
        output = self.process.communicate(timeout=DEADLINE)[0]
        assert self.process.returncode == 0, f"{self} has failed: {output}"
        return output

    def freeze(self) -> None:
        self.process.send_signal(signal.SIGSTOP)
        wait_until(f"{self} is frozen", self.is_frozen)

    def is_frozen(self) -> bool:
        return "State:\tT" in Path(f"/proc/{self.process.pid}/status").read_text()

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)


class Host:
    """A network namespace behind the firewall, with a folder for its files. All hosts have the same host name."""

    def __init__(self, lab: Lab, namespace: hosts.Host, is_ipv6: bool) -> None:
        self.lab, self.namespace, self.address = lab, namespace, namespace.address
        self.variables: dict[str, str] = {}
        # The workers that are ready and haven't ended, the oldest first.
        self.workers: list[Process] = []
        self.folder = SCRATCH / namespace.name
        self.folder.mkdir()
        self.run("nft", FIREWALL)
        if is_ipv6:
            address = f"fd77::{namespace.number + 1}"
            self.run("ip", "-4", "address", "flush", "dev", "eth0")
            self.run("ip", "address", "add", f"{address}/64", "dev", "eth0", "nodad")
            self.address = f"[{address}]"

    def run(self, *command: str) -> str:
        return subprocess.check_output(self.namespace.inside(*command), text=True)

    def fall_silent(self) -> None:
        self.namespace.cut_off([self.namespace])

    def spawn(self, *command: str, **variables: str) -> Process:
        return Process(self, command, variables)

    def worker(self, application: str = "shop", timeout: int = 600, **variables: str) -> Process:
        """Starts a worker, without waiting for it. The timeout of its `gossip_connect` is in seconds."""
        return self.spawn(str(SCRATCH / "worker"), application, str(timeout * 1000), *self.lab.settings, **variables)

    def script(self, found: Map, *commands: str) -> None:
        """Runs a worker that finds this map, executes the commands, and leaves at once."""
        [script] = ready([self.worker()], found)
        for command in commands:
            script.do(command)
        stop([script])

    def seed_holder(self) -> Process:
        def holders() -> list[Process]:
            pids = re.findall(r"pid=(\d+)", self.run("ss", "-Hnlup", "sport = :7946"))
            return [worker for worker in self.workers if str(worker.process.pid) in pids]

        wait_until("a worker has the seed port", holders)
        return holders()[0]

    def await_saved(self, text: str) -> None:
        file = self.folder / "shop.map"
        wait_until(f"{file} has {text}", lambda: text.encode() in file.read_bytes())


class Lab:
    """One network. Trials run at the same time, so each has its own."""

    def __init__(self, network: int, size: int, is_full: bool) -> None:
        self.network, self.is_full = network, is_full
        # The number of workers on each host.
        self.size = size
        # Further arguments of all workers.
        self.settings: list[str] = []
        self.hosts: list[Host] = []
        self.processes: list[Process] = []
        self.figures: list[str] = []

    def make(self, count: int = 3, others: int = 0, is_ipv6: bool = False, **variables: str) -> list[Host]:
        """Makes `count` hosts that are the seeds, and some `others`."""
        self.hosts = [Host(self, namespace, is_ipv6) for namespace in hosts.make(self.network, count + others)]
        seeds = ",".join(host.address for host in self.hosts[:count])
        for host in self.hosts:
            host.variables = {"GOSSIP_SEEDS": seeds, "GOSSIP_KEY": KEY, **variables}
        return self.hosts

    @property
    def workers(self) -> list[Process]:
        return [worker for host in self.hosts for worker in host.workers]

    def start(self, *on: Host) -> list[Process]:
        """Starts all workers of these hosts, without waiting for them."""
        return [host.worker() for _ in range(self.size) for host in on]

    def expect(self, **wanted: object) -> None:
        """Waits until each worker has these values in its state."""

        def is_met() -> bool:
            return all(wanted.items() <= worker.state().items() for worker in self.workers)

        wait_until(f"all workers have {wanted}", is_met)

    def expect_one_pool(self, **wanted: object) -> None:
        self.expect(members=len(self.workers), own=len(self.workers), members_lost=0, **wanted)

    def assert_quiet(self, *allowed: str) -> None:
        """No process has printed a line, except for lines with these texts."""
        if any(BUSY_MACHINE in process.log() for process in self.processes):
            # Paused processes answer probes late, so the alarms about probes have a cause.
            allowed += (BUSY_MACHINE, "swim::alarm")
        for process in self.processes:
            for line in process.log().splitlines():
                assert any(text in line for text in allowed), f"{process} has printed: {line}"


def ready(workers: list[Process], first_map: Map) -> list[Process]:
    """Waits for new workers. Each must have had this map when `gossip_connect` returned."""
    for worker in workers:
        report = worker.report()
        assert report.get("map") == first_map, f"{worker} should have started with {first_map}: {report}"
        worker.host.workers.append(worker)
    return workers


def refused(worker: Process, status: str, *texts: str) -> None:
    """Its `gossip_connect` must fail with this status, and these texts in the message."""
    report = worker.report()
    assert report.get("status", "").endswith(status) and all(text in report["error"] for text in texts), report
    worker.process.wait(DEADLINE)


def stop(workers: Iterable[Process], may_be_lost: bool = False) -> None:
    """The workers leave together. `may_be_lost` is what at least one of them, or else none, must report."""
    workers = list(workers)
    for worker in workers:
        assert worker.process.stdin
        worker.process.stdin.close()
        worker.host.workers.remove(worker)
    reports = [worker.report() for worker in workers]
    assert any(report["may_be_lost"] for report in reports) == may_be_lost, reports
    assert not any(report["gaps"] for report in reports), reports
    assert all(worker.process.wait(DEADLINE) == 0 for worker in workers)


def kill(processes: Iterable[Process]) -> None:
    """All of them are frozen first, so that none reacts to the end of another."""
    processes = list(processes)
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for each in processes:
            each.process.send_signal(number)
    for each in processes:
        each.process.wait()
        for pipe in filter(None, (each.process.stdin, each.process.stdout)):
            pipe.close()
        if each in each.host.workers:
            each.host.workers.remove(each)

"""The hosts of one trial, and the processes of worker.c on them."""

import base64
import json
import os
import re
import socket
import threading
from collections.abc import Iterable
from typing import Any

from rig import network, process
from rig.namespaces import SCRATCH
from rig.pausing import PAUSED
from rig.waiting import eventually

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
MAP = {"flag": "on"}

Report = dict[str, Any]
Map = dict[str, str]


class Process(process.Process):
    """A program on a host, which answers each command with a line of JSON."""

    def __init__(self, host: Host, *command: str, **variables: str) -> None:
        variables = {"PATH": os.environ["PATH"], **host.variables, **variables}
        name = f"{os.path.basename(command[0])} on {host.address}"
        if is_urgent := host.lab.is_urgent:
            command = ("nice", "-n", "-10", *command)
        # With autogroups, the scheduler divides the CPU time among sessions before it looks at nice values (sched(7)).
        super().__init__(
            *host.namespace.inside(*command), name=name, cwd=host.folder, env=variables, own_session=is_urgent
        )
        self.host = host
        self.latest: Report = {}
        self._lock = threading.Lock()
        host.lab.processes.append(self)

    def report(self) -> Report:
        self.latest = Report(json.loads(self.line()))
        return self.latest

    def do(self, command: str) -> Report:
        with self._lock:
            self.send(command)
            return self.report()

    def state(self) -> Report:
        return self.do("state")


class Host:
    """A network namespace behind the firewall, with a folder for its files. All hosts have the same host name."""

    def __init__(self, lab: Lab, namespace: network.Host, is_ipv6: bool) -> None:
        self.lab, self.namespace, self.address = lab, namespace, namespace.address
        self.run = namespace.run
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

    def spawn(self, *command: str, **variables: str) -> Process:
        return Process(self, *command, **variables)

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
            return [worker for worker in self.workers if str(worker.pid) in pids]

        return eventually(holders, "a worker has the seed port")[0]

    def await_saved(self, text: str) -> None:
        file = self.folder / "shop.map"
        eventually(lambda: text.encode() in file.read_bytes(), f"{file} has {text}")


class Lab:
    """The network of one trial."""

    def __init__(self, is_full: bool) -> None:
        self.is_full = is_full
        # The number of workers on each host.
        self.size = 8 if is_full else 3
        # Other jobs on the machine must not delay the workers that start from now on.
        self.is_urgent = False
        # Further arguments of all workers.
        self.settings: list[str] = []
        self.hosts: list[Host] = []
        self.processes: list[Process] = []

    def make(self, count: int = 3, others: int = 0, is_ipv6: bool = False, **variables: str) -> list[Host]:
        """Makes `count` hosts that are the seeds, and some `others`."""
        self.hosts = [Host(self, namespace, is_ipv6) for namespace in network.Network().boot(count + others)]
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

        eventually(is_met, f"all workers have {wanted}")

    def expect_one_pool(self, **wanted: object) -> None:
        self.expect(members=len(self.workers), own=len(self.workers), members_lost=0, **wanted)

    def assert_quiet(self, *allowed: str) -> None:
        for worker in self.processes:
            if PAUSED in worker.log():
                # It has answered probes late. If it was leaving, it has also refused the calls that had arrived meanwhile.
                name = f"{socket.gethostname()}-{worker.pid}-"
                allowed += ("swim::diagnosis", f"calls to a member keep failing pool=1 member={name}")
        for worker in self.processes:
            worker.assert_quiet(*allowed)


def use_key_files(lab: Lab) -> None:
    for host in lab.hosts:
        (host.folder / "keys").touch(0o600)
        (host.folder / "keys").write_text(host.variables.pop("GOSSIP_KEY") + "\n")
        host.variables["GOSSIP_KEY_FILE"] = "keys"


def shorten_ready_timeout(lab: Lab) -> int:
    """Returns the `ready_timeout` of the workers that start from now on, in seconds."""
    if lab.is_full:
        return 10
    lab.settings = ["ready_timeout_ms", "2000"]
    return 2


def assert_waiting(workers: list[Process]) -> None:
    eventually(lambda: all("waits for the maps" in it.log() or it.has_line() for it in workers), "the log says why")
    assert not [worker.report() for worker in workers if worker.has_line()]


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
    worker.wait()


def stop(workers: Iterable[Process], may_be_lost: bool = False) -> None:
    """The workers leave together. `may_be_lost` is what at least one of them, or else none, must report."""
    workers = list(workers)
    for worker in workers:
        worker.close_input()
        worker.host.workers.remove(worker)
    reports = [worker.report() for worker in workers]
    assert any(report["may_be_lost"] for report in reports) == may_be_lost, reports
    assert not any(report["gaps"] for report in reports), reports
    for worker in workers:
        worker.finish()


def kill(processes: Iterable[Process]) -> None:
    processes = list(processes)
    process.kill_together(processes)
    for each in processes:
        if each in each.host.workers:
            each.host.workers.remove(each)

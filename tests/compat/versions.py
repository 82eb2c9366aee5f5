"""Workers, agents and commands of the last release and of today's library, on the hosts of a sandbox."""

import base64
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from release_build import SOURCES
from rig.namespaces import SCRATCH
from rig.network import Host, Network
from rig.paths import ROOT
from rig.process import Process
from rig.sandbox import Sandbox
from rig.waiting import DEADLINE, eventually
from workers.python_node import COMMAND, Python, environment

KEY = base64.b64encode(bytes(range(32))).decode()
# Seconds. The default of 10 would only make the tests slower.
READY_TIMEOUT = 1
ENTRIES = {"tea": b"4.50"}


class Worker(Python):
    """An interpreter whose `pool` is that of `connect`. It leaves at the end of its input."""

    def __init__(self, host: Host, prefix: Sequence[str | Path], variables: dict[str, str]) -> None:
        super().__init__(*prefix, **variables)
        self.host = host

    def connect(self, app: str = "shop", **settings: object) -> Any:
        """Returns the text of the error, or `None`. It doesn't wait for readiness."""
        settings = {"ready_timeout": READY_TIMEOUT, "leave_timeout": DEADLINE / 2, **settings}
        return self.ask(f"pool = gossip.connect({app!r}, **{settings!r}); pool.start()")

    def expect(self, expression: str, wanted: object) -> None:
        eventually(lambda: self.ask(expression) == wanted, f"{expression} is {wanted!r} in {self}")

    def expect_ready(self) -> None:
        self.expect("pool.wait_ready(1).name in ('JOINED', 'ALONE')", True)

    def assert_waiting(self) -> None:
        """It names the remedy, and its `ready_timeout` doesn't end the wait."""
        eventually(lambda: "GOSSIP_MIN_HOSTS" in self.log(), f"the log of {self} names the remedy")
        assert self.ask(f"pool.wait_ready({2 * READY_TIMEOUT}).name") == "INCOMPLETE"


@dataclass(frozen=True)
class Version:
    """Starts processes in their host's folder. Names in capitals are variables, and the others are settings."""

    package: Path

    def python(self, host: Host, prefix: Sequence[str] = (), **variables: str) -> Worker:
        """It hasn't connected yet. `prefix` is a command that runs it."""
        return Worker(host, inside(host, *prefix), self._variables(variables))

    def worker(self, host: Host, prefix: Sequence[str] = (), app: str = "shop", **options: Any) -> Worker:
        """Starts a worker, without waiting for it."""
        worker, error = self._connect(host, prefix, app, options)
        assert error is None, error
        return worker

    def refusal(self, host: Host, prefix: Sequence[str] = (), app: str = "shop", **options: Any) -> str:
        """Returns the error of a worker that must not start."""
        worker, error = self._connect(host, prefix, app, options)
        error = error or worker.ask(f"pool.wait_ready({DEADLINE / 2}).name")
        worker.close()
        assert "Error: " in error, error
        return str(error)

    def command(self, host: Host, *words: str | Path, **variables: str) -> Process:
        """Starts the command `gossip`."""
        variables = self._variables({"XDG_RUNTIME_DIR": str(folder(host)), **variables})
        return Process(*inside(host, *COMMAND, *words), name=f"gossip {words[0]}", env=environment(**variables))

    def agent(self, host: Host, *words: str | Path, **variables: str) -> Process:
        """Returns when the agent listens."""
        agent = self.command(host, "agent", "--json", "--name", f"agent-{host.number}", *words, **variables)
        agent.says('.*"ready".*')
        return agent

    def _connect(self, host: Host, prefix: Sequence[str], app: str, options: dict[str, Any]) -> tuple[Worker, Any]:
        worker = self.python(host, prefix, **{name: value for name, value in options.items() if name.isupper()})
        return worker, worker.connect(app, **{name: value for name, value in options.items() if name.islower()})

    def _variables(self, variables: dict[str, str]) -> dict[str, str]:
        # Without bytecode, each start would compile the package again.
        return {"PYTHONPATH": str(self.package), "PYTHONDONTWRITEBYTECODE": "", **variables}


new = Version(ROOT / SOURCES)


@pytest.fixture(name="old")
def released_version(last_release: Path, sandbox: Sandbox) -> Version:
    return Version(last_release / SOURCES)


def boot(count: int) -> list[Host]:
    hosts = Network().boot(count)
    for host in hosts:
        folder(host).mkdir()
    return hosts


def folder(host: Host) -> Path:
    return SCRATCH / host.name


def inside(host: Host, *command: str | Path) -> list[str | Path]:
    return host.inside("env", f"--chdir={folder(host)}", *command)


def seeds(hosts: Iterable[Host]) -> str:
    return ",".join(host.address for host in hosts)


def key_file(host: Host, mode: int = 0o600) -> Path:
    (file := folder(host) / "shop.key").write_text(KEY + "\n")
    file.chmod(mode)
    return file


def expect_pool(workers: Sequence[Worker], entries: dict[str, bytes] = ENTRIES) -> None:
    """Waits until the workers are ready, list each other and no other member, and have these entries."""
    for worker in workers:
        worker.expect_ready()
        worker.expect("len(pool)", len(workers))
        worker.expect("dict(pool.map)", entries)


def fill(workers: list[Worker]) -> list[Worker]:
    """Waits for a new pool, and writes `ENTRIES`."""
    expect_pool(workers, {})
    workers[0].do(f"pool.map.update({ENTRIES!r})")
    expect_pool(workers)
    return workers


def roll(workers: list[Worker], **options: Any) -> None:
    """Replaces one worker after another with one of today's library."""
    for index, worker in enumerate(workers):
        worker.finish()
        workers[index] = new.worker(worker.host, **options)
        expect_pool(workers)


def stop(processes: Iterable[Process]) -> None:
    """Stops workers one after another."""
    for process in processes:
        process.finish()


def stop_agent(agent: Process) -> None:
    agent.terminate()
    agent.finish()

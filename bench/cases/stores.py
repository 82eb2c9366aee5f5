"""Python processes that share entries, through this library or through Redis. bench/map_peer.py has their dialogue."""

import base64
import os
import random
import resource
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import partial
from tempfile import TemporaryDirectory

from harness import brokers
from harness.builds import MODULE, Build, build_plain, each_build, package, python_with_library
from harness.programs import BENCH, OUT, PYTHON_PEERS, build_available, python_peer
from harness.runs import Command, Figures, Samples, Server, interleaved, serving

SCRIPT = "map_peer.py"
REDIS_PY = f"redis-py {PYTHON_PEERS['redis'][1]}"
# The user's variables could lead to a real pool, and unbuffered output would slow a program down.
REMOVED = ("GOSSIP_", "PYTHONUNBUFFERED")


@dataclass(frozen=True)
class Group:
    """The processes of one contender."""

    clients: list[Server]
    server: Server | None
    """That of Redis."""
    build: Build | None = None
    """That of the workers."""
    settings: Mapping[str, str] = field(default_factory=dict)
    """The variables of the workers."""

    def environment(self) -> dict[str, str]:
        """The variables for a command that belongs to these processes."""
        return {name: value for name, value in os.environ.items() if not name.startswith(REMOVED)} | {**self.settings}

    def cpu_of(self, work: Callable[[], object]) -> float:
        """The CPU time of these processes during the work, and that of the commands which it runs."""
        before = self._cpu()
        work()
        return self._cpu() - before

    def _cpu(self) -> float:
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        running = [*self.clients, self.server] if self.server else self.clients
        return ended.ru_utime + ended.ru_stime + sum(process.cpu() for process in running)


def build_stores() -> None:
    """Builds the plain module unless it is given, and installs redis-py."""
    build_plain()
    build_available({REDIS_PY: partial(python_peer, "redis")})


def beside_redis(
    work: Callable[[Group], Figures],
    peer: str,
    rounds: int,
    *,
    clients: int = 1,
    is_saved: bool = False,
    file: str = MODULE,
) -> Samples:
    """Does the work with both in turns, and with new processes each time. `file` is the measured part of a build."""

    def own(build: Build) -> Figures:
        with workers(build, clients, is_saved) as group:
            return work(group)

    def other() -> Figures:
        with redis_clients(clients, is_saved) as group:
            return work(group)

    return interleaved(each_build("gossip", own, file) | {peer: other}, rounds)


@contextmanager
def workers(build: Build, count: int, is_saved: bool) -> Iterator[Group]:
    """Workers with a key, on a loopback address of their own."""
    module = package(build)
    # The system's temporary folder may be in memory.
    with TemporaryDirectory(dir=OUT) as folder, ExitStack() as running:
        settings = {
            "PYTHONPATH": str(module),
            "GOSSIP_BIND": "127.{}.{}.{}".format(*random.sample(range(1, 255), 3)),
            "GOSSIP_KEY": base64.b64encode(os.urandom(32)).decode(),
        }
        if is_saved:
            settings["GOSSIP_MAP_FILE"] = f"{folder}/bench.map"
        command: Command = ["env", *(f"--unset={name}" for name in os.environ if name.startswith(REMOVED))]
        command += [f"{name}={value}" for name, value in settings.items()]
        command += [*python_with_library(SCRIPT, build), "gossip"]
        yield Group([running.enter_context(serving(command)) for _ in range(count)], None, build, settings)


@contextmanager
def redis_clients(count: int, is_saved: bool) -> Iterator[Group]:
    """Clients of a new server."""
    with ExitStack() as running:
        OUT.mkdir(parents=True, exist_ok=True)
        folder = running.enter_context(TemporaryDirectory(dir=OUT))
        options = ["--appendonly", "yes", "--dir", folder] if is_saved else []
        server = running.enter_context(brokers.running("redis", *options))
        command: Command = [python_peer("redis"), BENCH / SCRIPT, "redis", server.port]
        yield Group([running.enter_context(serving(command)) for _ in range(count)], server)


def fill(group: Group, entries: int) -> None:
    """Returns when all processes have the entries."""
    group.clients[0].ask(f"fill {entries}")
    await_size(group, entries)


def await_size(group: Group, entries: int) -> None:
    for client in group.clients:
        client.ask(f"await_size {entries}")

"""The sharded cache of the examples, in Python and C++ in one cluster, under steady load.

With `pytest -s`, it prints how many requests failed or were slow in each step.
"""

import itertools
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from base64 import b64encode
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import gossip
import pytest
from cli import StartAgent
from support import DEADLINE, eventually

from examples.test_examples import ENVIRONMENT, EXAMPLES, Process

pytestmark = pytest.mark.slow

ROOT = EXAMPLES.parents[1]
LIBRARY = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve() / "debug" / "libgossip.so"

INTERVAL = 0.02
"""Seconds between the requests of each of the two clients."""

SLOW = 0.1
"""Seconds after which a request counts as slow. That is reported, but not asserted."""

KEY = b"the key of the cache in the test"

REFUSED = "ERROR the owner is unavailable"


@pytest.fixture
def programs(tmp_path: Path) -> dict[str, list[str]]:
    """The command for each language."""
    if not (shutil.which("g++") and LIBRARY.exists()):
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(f"g++ or {LIBRARY} is missing")
    # The loader looks for the name with the version.
    (tmp_path / f"libgossip.so.{gossip.__version__.rpartition('.')[0]}").symlink_to(LIBRARY)
    source, program = ROOT / "examples" / "cpp" / "sharded_cache.cpp", tmp_path / "sharded_cache"
    flags = ["-std=c++23", "-Wall", "-Wextra", "-Werror", "-pthread", f"-I{ROOT / 'include'}", f"-Wl,-rpath,{tmp_path}"]
    subprocess.run(["g++", *flags, source, LIBRARY, "-o", program], check=True)
    return {"python": [sys.executable, str(EXAMPLES / "sharded_cache.py")], "cpp": [str(program)]}


class Client:
    """A connection to one copy."""

    def __init__(self, address: str) -> None:
        host, port = address.split(":")
        with socket.create_connection((host, int(port)), DEADLINE) as connection:
            self.stream = connection.makefile("rw")

    def ask(self, request: str) -> str:
        self.stream.write(request + "\n")
        self.stream.flush()
        return self.stream.readline().removesuffix("\n")


class Cluster:
    """Copies whose names start with their language, and clients of the two that never end."""

    def __init__(self, programs: dict[str, list[str]], stack: ExitStack) -> None:
        self.programs = programs
        self.stack = stack
        self.copies: dict[str, Process] = {}
        self.addresses: dict[str, str] = {}
        self.step = "steady"
        self.counts: defaultdict[str, Counter[str]] = defaultdict(Counter)
        self.failures: list[str] = []
        self.add("python-0")
        self.add("cpp-0")
        self.clients = [self.connect(name) for name in self.copies]

    def add(self, name: str) -> None:
        program, *arguments = self.programs[name.partition("-")[0]]
        copy = self.copies[name] = Process(*arguments, name, *list(self.addresses.values())[:1], program=program)
        self.stack.callback(copy.kill)
        self.addresses[name] = copy.says("at ").removeprefix("at ")

    def connect(self, name: str) -> Client:
        client = Client(self.addresses[name])
        self.stack.callback(client.stream.close)
        return client

    def key_of(self, name: str, prefix: str) -> str:
        """A key that this copy owns."""
        members = [gossip.Member(name=copy, host="192.0.2.1", port=7946) for copy in self.copies]
        keys = (f"{prefix}-{number}" for number in itertools.count())
        return next(key for key in keys if gossip.owners(key, members, 1)[0].name == name)

    def wait_for_owners(self) -> None:
        """Waits until a value that is written through one language is read through the other, from its owner."""

        def is_served_by(name: str) -> bool:
            key = self.key_of(name, "probe")
            return all(
                writer.ask(f"SET {key} {self.step}") == f"{name} OK"
                and reader.ask(f"GET {key}") == f"{name} VALUE {self.step}"
                for writer, reader in (self.clients, self.clients[::-1])
            )

        eventually(lambda: all(map(is_served_by, self.copies)), self.step)

    def settle(self) -> None:
        """Waits for the owners, and then for some of the load."""
        self.wait_for_owners()
        before = self.counts[self.step]["requests"]
        eventually(lambda: self.counts[self.step]["requests"] >= before + 50)

    @contextmanager
    def load(self) -> Iterator[None]:
        ending = threading.Event()
        threads = [threading.Thread(target=self._load, args=(self.connect(name), ending)) for name in self.copies]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            ending.set()
            for thread in threads:
                thread.join()

    def _load(self, client: Client, ending: threading.Event) -> None:
        for number in itertools.count():
            if ending.wait(INTERVAL):
                return
            key = f"key-{number // 2 % 40}"
            request, right = (
                (f"GET {key}", ["MISS", f"VALUE of {key}"]) if number % 2 else (f"SET {key} of {key}", ["OK"])
            )
            step, begun = self.step, time.monotonic()
            counts = self.counts[step]
            try:
                response = client.ask(request)
            except OSError as error:
                response = repr(error)
            server, _, result = response.partition(" ")
            # Only the owner stores a value, so writes fail while it is missing or changes.
            is_refused = (
                request.startswith("SET") and result == REFUSED and not {step, self.step} <= {"steady", "agent"}
            )
            right += [REFUSED] * is_refused
            counts.update(refused=is_refused)
            has_failed = result not in right or not server.startswith(("python-", "cpp-"))
            counts.update(requests=1, failed=has_failed, slow=time.monotonic() - begun > SLOW, misses=result == "MISS")
            if has_failed:
                self.failures.append(f"{self.step}: {request}: {response}")


def freeze_and_thaw(cluster: Cluster, names: list[str], witness: gossip.Pool) -> None:
    """The copies are declared dead. When they return, they have dropped their values, which others may have replaced."""
    keys = {name: cluster.key_of(name, "old") for name in names}
    eventually(lambda: all(cluster.clients[0].ask(f"SET {key} old") == f"{name} OK" for name, key in keys.items()))
    cluster.step = "frozen"
    frozen = {name: cluster.copies.pop(name) for name in names}
    for copy in frozen.values():
        copy.process.send_signal(signal.SIGSTOP)
    witness.wait_for(lambda pool: not any(name in pool for name in names), timeout=DEADLINE)
    cluster.settle()

    cluster.step = "thawed"
    for copy in frozen.values():
        copy.process.send_signal(signal.SIGCONT)
    cluster.copies |= frozen

    for name, copy in frozen.items():
        copy.says("declared dead")
        # Asked directly, a copy serves the keys that it owns.
        assert cluster.connect(name).ask(f"GET {keys[name]}") == f"{name} MISS"
    cluster.settle()


def pause(cluster: Cluster, owner: str, client: Client) -> None:
    """The owner isn't declared dead, so it keeps its values. No other copy may accept a newer one meanwhile."""
    cluster.step = "paused"
    key, process = cluster.key_of(owner, "paused"), cluster.copies[owner].process
    eventually(lambda: client.ask(f"SET {key} first") == f"{owner} OK")
    process.send_signal(signal.SIGSTOP)
    try:
        os.waitpid(process.pid, os.WUNTRACED)
        responses = [client.ask(request) for request in (f"SET {key} second", f"SET {key} third", f"GET {key}")]
    finally:
        process.send_signal(signal.SIGCONT)
    assert [response.partition(" ")[2] for response in responses] == [REFUSED, REFUSED, "MISS"]
    cluster.settle()


def test_no_read_fails_while_copies_come_and_go(
    programs: dict[str, list[str]], node: gossip.Gossip, agent: StartAgent, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(ENVIRONMENT, "CACHE_KEY", KEY.decode())
    with ExitStack() as stack:
        cluster = Cluster(programs, stack)
        seed = cluster.addresses["python-0"]
        witness = node.register_pool(gossip.PoolConfig.lan(1, seeds=[seed], keys=[KEY]))
        cluster.wait_for_owners()
        with cluster.load():
            cluster.settle()
            pause(cluster, "cpp-0", cluster.clients[0])
            pause(cluster, "python-0", cluster.clients[1])

            cluster.step = "added"
            for name in ("python-1", "cpp-1", "python-2", "cpp-2"):
                cluster.add(name)
            cluster.settle()

            cluster.step = "agent"
            visitor = agent("agent", "--seed", seed, pool="1", GOSSIP_KEY=b64encode(KEY).decode())
            witness.wait_for(lambda pool: "agent" in pool, timeout=DEADLINE)
            cluster.settle()
            assert visitor.stop() == 0
            witness.wait_for(lambda pool: "agent" not in pool, timeout=DEADLINE)
            cluster.settle()

            freeze_and_thaw(cluster, ["python-1", "cpp-1"], witness)

            for step, number, names in (
                ("stopped", signal.SIGTERM, ["python-1", "cpp-1"]),
                ("killed", signal.SIGKILL, ["python-2", "cpp-2"]),
            ):
                cluster.step = step
                ending = [cluster.copies.pop(name).process for name in names]
                for process in ending:
                    process.send_signal(number)
                for process in ending:
                    assert process.wait(DEADLINE) == (0 if number == signal.SIGTERM else -number)
                eventually(lambda: {member.name for member in witness} == {*cluster.copies, node.node_name})
                cluster.settle()

    for step, counts in cluster.counts.items():
        print(
            f"{step:8}", *(f"{counts[what]:4} {what}" for what in ("requests", "failed", "refused", "slow", "misses"))
        )
    assert cluster.failures == []

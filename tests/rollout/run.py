"""Updates, scales and kills the servers of a topic, while callers in C, C++ and Python make 300 calls a second.

    python3 tests/rollout/run.py target/debug

The folder has libgossip.so. `make demo` builds it, and the Python package.
Only the calls that are in flight to a killed server may fail, and no call may run twice.

Each program is started with its role, its name and its seeds. It prints `port N`, and leaves at the end of its input.
A caller reads lines of `ID [KEY]`, and prints `replied ID SERVER`, `lost ID ERROR` or `failed ID ERROR` for each.
A server prints `took ID`, and replies with its name after 5 ms. It never replies to an ID that begins with `h`.
"""

import itertools
import os
import subprocess
import sys
import tempfile
import threading
import time
import tomllib
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
RATE = 300
DEADLINE = 60
KEYS = [f"user:{number}" for number in range(50)]
LANGUAGES = ("c", "cpp", "python")
# Each caller has eight threads, and each thread has one call in flight.
IN_FLIGHT = 8 * len(LANGUAGES)


@dataclass
class Call:
    key: str
    begun: float
    # The servers whose handler has run.
    taken_by: list[str] = field(default_factory=list)
    outcome: str = ""
    # The reply, or the error.
    text: str = ""


def wait_until(what: str, condition: Callable[[], object]) -> None:
    end = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < end, f"timed out: {what}"
        time.sleep(0.02)


class Node:
    def __init__(self, command: list[str], name: str, calls: dict[str, Call], stack: ExitStack) -> None:
        self.name = name
        self.calls = calls
        self.taken = 0
        self.port = 0
        self.process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.reader = threading.Thread(target=self.read)
        self.reader.start()
        stack.callback(self.kill)
        wait_until(f"{name} starts", lambda: self.port or self.process.poll() is not None)
        assert self.port, f"{name} has failed"

    def read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            word, subject, *text = line.decode().split()
            if word == "port":
                self.port = int(subject)
            elif word == "took":
                self.calls[subject].taken_by.append(self.name)
                self.taken += 1
            else:
                self.calls[subject].text = " ".join(text)
                self.calls[subject].outcome = word

    def call(self, call_id: str, key: str) -> None:
        assert self.process.stdin
        self.calls[call_id] = Call(key, time.monotonic())
        self.process.stdin.write(f"{call_id} {key}\n".encode())
        self.process.stdin.flush()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self.reader.join()


def stop(*nodes: Node) -> None:
    """Lets the nodes leave at the same time."""
    for node in nodes:
        assert node.process.stdin
        node.process.stdin.close()
    for node in nodes:
        assert node.process.wait(DEADLINE) == 0, f"{node.name} has failed"
        node.reader.join()


def build(libraries: Path, folder: Path) -> dict[str, list[str]]:
    """Compiles the programs into `folder`, and returns the command of each language."""
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    (folder / f"libgossip.so.{version.rpartition('.')[0]}").symlink_to(libraries / "libgossip.so")
    flags = ["-Wall", "-Wextra", "-pthread", f"-I{ROOT}/include", f"-L{libraries}", "-lgossip", f"-Wl,-rpath,{folder}"]
    compilers = {"c": [os.environ.get("CC", "cc"), "-std=c99"], "cpp": [os.environ.get("CXX", "c++"), "-std=c++17"]}
    programs = {"python": ["env", f"PYTHONPATH={ROOT}/bindings/python/src", sys.executable, str(HERE / "node.py")]}
    for language, compiler in compilers.items():
        subprocess.run([*compiler, HERE / f"node.{language}", "-o", folder / language, *flags], check=True)
        programs[language] = [str(folder / language)]
    return programs


class Deployment:
    def __init__(self, programs: dict[str, list[str]], stack: ExitStack) -> None:
        self.programs = programs
        self.stack = stack
        self.calls: dict[str, Call] = {}
        self.numbers = itertools.count()
        self.callers: list[Node] = []
        for language in LANGUAGES:
            self.callers.append(self.start("caller", f"{language}-caller"))

    def start(self, role: str, name: str) -> Node:
        """The name begins with the language."""
        seeds = ",".join(f"127.0.0.1:{caller.port}" for caller in self.callers)
        return Node([*self.programs[name.split("-")[0]], role, name, seeds], name, self.calls, self.stack)

    def add_servers(self, *names: str) -> list[Node]:
        servers = [self.start("server", name) for name in names]
        expect_calls(servers)
        return servers

    def send_calls(self, ending: threading.Event) -> None:
        begun = time.monotonic()
        for count, caller in enumerate(itertools.cycle(self.callers)):
            if ending.wait(begun + count / RATE - time.monotonic()):
                return
            caller.call(str(next(self.numbers)), KEYS[count // 2 % len(KEYS)] if count % 2 else "")

    @contextmanager
    def traffic(self, title: str) -> Iterator[dict[str, Call]]:
        """Makes calls during the block. Afterwards the result has those without a reply."""
        first = len(self.calls)
        unanswered: dict[str, Call] = {}
        ending = threading.Event()
        sender = threading.Thread(target=self.send_calls, args=(ending,))
        sender.start()
        try:
            yield unanswered
        finally:
            ending.set()
            sender.join()
        calls = dict(itertools.islice(self.calls.items(), first, None))
        wait_until("all calls have ended", lambda: all(call.outcome for call in calls.values()))
        unanswered.update((call_id, call) for call_id, call in calls.items() if call.outcome != "replied")
        print(f"{title}: {dict(Counter(call.outcome for call in calls.values()))}", flush=True)

    def key_of(self, server: Node) -> str:
        """A key whose latest reply is from this server."""
        calls = list(self.calls.values())
        owners = {call.key: call.text for call in calls if call.key and call.outcome == "replied"}
        return next(key for key, owner in owners.items() if owner == server.name)


def expect_calls(servers: list[Node], count: int = 100) -> None:
    goals = [(server, server.taken + count) for server in servers]
    wait_until("each server gets calls", lambda: all(server.taken >= goal for server, goal in goals))


def update_and_scale(deployment: Deployment) -> list[Node]:
    with deployment.traffic("calls from before the first server on") as unanswered:
        servers = deployment.add_servers(*(f"{language}-1" for language in LANGUAGES))
    assert not unanswered, unanswered

    with deployment.traffic("rolling update, each new server first") as unanswered:
        for language in LANGUAGES:
            servers += deployment.add_servers(f"{language}-2")
            stop(servers.pop(0))
        expect_calls(servers)
    assert not unanswered, unanswered

    with deployment.traffic("rolling update under the same names") as unanswered:
        for _ in LANGUAGES:
            old = servers.pop(0)
            stop(old)
            servers += deployment.add_servers(old.name)
    assert not unanswered, unanswered

    with deployment.traffic("from 3 servers to 6 to 2") as unanswered:
        servers += deployment.add_servers(*(f"{language}-3" for language in LANGUAGES))
        stop(*servers[:4])
        expect_calls(servers[4:])
    assert not unanswered, unanswered
    return servers[4:]


def kill(deployment: Deployment, language: str, survivors: list[Node]) -> None:
    with deployment.traffic(f"a server in {language} joins") as unanswered:
        [victim] = deployment.add_servers(f"{language}-4")
        expect_calls([victim])
    assert not unanswered, unanswered

    # Each caller certainly has a call in flight.
    held = [f"h{next(deployment.numbers)}" for _ in deployment.callers]
    key = deployment.key_of(victim)
    for caller, call_id in zip(deployment.callers, held, strict=True):
        caller.call(call_id, key)
    wait_until("the victim has the calls", lambda: all(deployment.calls[it].taken_by == [victim.name] for it in held))

    with deployment.traffic("it is killed") as unanswered:
        expect_calls([victim])
        victim.kill()
        killed = time.monotonic()
        expect_calls(survivors, RATE)
    assert all(deployment.calls[call_id].outcome == "lost" for call_id in held)
    assert len(unanswered) + len(held) <= IN_FLIGHT, unanswered
    for call in unanswered.values():
        # A caller can write a call in the moment before it learns that the connection has ended.
        assert call.outcome == "lost" and call.begun < killed + 0.1 and call.taken_by in ([], [victim.name]), call


def main(libraries: str) -> None:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        deployment = Deployment(build(Path(libraries).resolve(), folder), stack)
        servers = update_and_scale(deployment)
        for language in LANGUAGES:
            kill(deployment, language, servers)
        stop(*servers, *deployment.callers)

    for call in deployment.calls.values():
        assert call.taken_by == [call.text] if call.outcome == "replied" else len(call.taken_by) <= 1, call
    print(f"{len(deployment.calls)} calls, and none has run twice")


if __name__ == "__main__":
    main(*sys.argv[1:])

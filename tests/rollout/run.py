"""Updates, scales and kills the servers of a topic, while callers in C, C++ and Python make 300 calls a second.

    python3 tests/rollout/run.py target/debug [--full] [--former CHECKOUT]

Only the calls that are in flight to a killed server may fail, and no call may run twice. Only the servers have the map,
and no leave may lose a write. The first call of a new client must reach the owner of its key.

Each program is started with its role, its name and its seeds. It prints `port N`, and leaves at the end of its input.
A caller reads lines of `ID [KEY]`, and prints `replied ID SERVER`, `lost ID ERROR` or `failed ID ERROR` for each.
A server prints `took ID`. After 20 ms it stores its name in the map under the ID, and replies with it. It never replies
to an ID that begins with `h`. It stops with `leave` alone.
A reader loads the map, and prints `stored ID SERVER` for each entry.
"""

import argparse
import itertools
import os
import subprocess
import sys
import tempfile
import threading
import time
import tomllib
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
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
# A caller with this many open calls skips its turn, so that a busy machine lowers the rate instead of building a queue.
BACKLOG = 32

Programs = dict[str, list[str]]


@dataclass
class Call:
    key: str
    begun: float
    # The servers whose handler has run.
    taken_by: list[str] = field(default_factory=list)
    outcome: str = ""
    # The reply, or the error.
    text: str = ""
    # The value of its entry in the map.
    stored: str = ""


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
        self.open: set[str] = set()
        self.port = 0
        self.process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.reader = threading.Thread(target=self.read)
        self.reader.start()
        stack.callback(self.kill)

    def read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            word, subject, *text = line.decode().split()
            if word == "port":
                self.port = int(subject)
            elif word == "took":
                self.calls[subject].taken_by.append(self.name)
                self.taken += 1
            elif word == "stored":
                self.calls[subject].stored = text[0]
            else:
                self.calls[subject].text = " ".join(text)
                self.calls[subject].outcome = word
                self.open.remove(subject)

    def call(self, call_id: str, key: str) -> None:
        assert self.process.stdin
        self.calls[call_id] = Call(key, time.monotonic())
        self.open.add(call_id)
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


def build(checkout: Path, libraries: Path, languages: Sequence[str], stack: ExitStack) -> Programs:
    """Compiles today's programs with the headers of a checkout, and returns the command of each language."""
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    version = tomllib.loads((checkout / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    (folder / f"libgossip.so.{version.rpartition('.')[0]}").symlink_to(libraries.resolve() / "libgossip.so")
    flags = ["-Wall", "-Wextra", "-pthread", f"-I{checkout}/include", f"-L{libraries}", "-lgossip"]
    compilers = {"c": [os.environ.get("CC", "cc"), "-std=c99"], "cpp": [os.environ.get("CXX", "c++"), "-std=c++17"]}
    programs = {"python": ["env", f"PYTHONPATH={checkout}/bindings/python/src", sys.executable, str(HERE / "node.py")]}
    for language in compilers.keys() & languages:
        subprocess.run([*compilers[language], HERE / f"node.{language}", "-o", folder / language, *flags], check=True)
        programs[language] = ["env", f"LD_LIBRARY_PATH={folder}", str(folder / language)]
    return programs


class Deployment:
    def __init__(self, programs: Programs, stack: ExitStack) -> None:
        self.programs = programs
        self.stack = stack
        self.calls: dict[str, Call] = {}
        self.numbers = itertools.count()
        self.callers: list[Node] = []
        for program in programs:
            self.callers.append(self.start("caller", f"{program}-caller"))

    def spawn(self, role: str, name: str, seeds: list[Node]) -> Node:
        """The name is that of a program, a hyphen and a suffix."""
        addresses = ",".join(f"127.0.0.1:{seed.port}" for seed in seeds)
        return Node([*self.programs[name.rpartition("-")[0]], role, name, addresses], name, self.calls, self.stack)

    def start(self, role: str, name: str) -> Node:
        node = self.spawn(role, name, self.callers)
        wait_until(f"{name} starts", lambda: node.port or node.process.poll() is not None)
        assert node.port, f"{name} has failed"
        return node

    def add_servers(self, *names: str) -> list[Node]:
        servers = [self.start("server", name) for name in names]
        expect_calls(servers)
        return servers

    def send_calls(self, ending: threading.Event) -> None:
        begun = time.monotonic()
        for count, caller in enumerate(itertools.cycle(self.callers)):
            if ending.wait(begun + count / RATE - time.monotonic()):
                return
            if len(caller.open) < BACKLOG:
                caller.call(str(next(self.numbers)), KEYS[count // 2 % len(KEYS)] if count % 2 else "")

    @contextmanager
    def traffic(self, title: str) -> Iterator[dict[str, Call]]:
        """Makes calls during the block. Afterwards the result has those without a reply."""
        first, begun = len(self.calls), time.monotonic()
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
        rate = len(calls) / (time.monotonic() - begun)
        wait_until("all calls have ended", lambda: all(call.outcome for call in calls.values()))
        unanswered.update((call_id, call) for call_id, call in calls.items() if call.outcome != "replied")
        print(f"{title}: {dict(Counter(call.outcome for call in calls.values()))}, {rate:.0f} a second", flush=True)

    def owners(self) -> dict[str, str]:
        """Calls each key once, and returns the servers that reply."""
        ids = {key: str(next(self.numbers)) for key in KEYS}
        for key, call_id in ids.items():
            self.callers[0].call(call_id, key)
        calls = [self.calls[call_id] for call_id in ids.values()]
        wait_until("each key has a reply", lambda: all(call.outcome == "replied" for call in calls))
        return {call.key: call.text for call in calls}

    def expect_all_writes(self, servers: list[Node]) -> None:
        stop(self.spawn("reader", "python-reader", servers))
        lost = {call_id: call for call_id, call in self.calls.items() if call.stored != call.text}
        assert not lost, lost
        print(f"the map has all {len(self.calls)} writes", flush=True)

    def end(self, servers: list[Node]) -> None:
        stop(*servers, *self.callers)
        for call in self.calls.values():
            assert call.taken_by == [call.text] if call.outcome == "replied" else len(call.taken_by) <= 1, call
        print(f"{len(self.calls)} calls, and none has run twice", flush=True)


def expect_calls(servers: list[Node], count: int = 30) -> None:
    goals = [(server, server.taken + count) for server in servers]
    wait_until("each server gets calls", lambda: all(server.taken >= goal for server, goal in goals))


def replace(deployment: Deployment, servers: list[Node], programs: Sequence[str], title: str) -> None:
    """Starts a server with each program in turn, and then stops the oldest one."""
    with deployment.traffic(title) as unanswered:
        for number, program in enumerate(programs):
            servers += deployment.add_servers(f"{program}-2.{number}")
            stop(servers.pop(0))
        expect_calls(servers)
    assert not unanswered, unanswered


def run_clients(deployment: Deployment, servers: list[Node], count: int) -> None:
    """Each client starts, makes one call at once, and leaves. Its seed is a server that doesn't own the key."""
    owners = deployment.owners()
    assert set(owners.values()) == {server.name for server in servers}, owners

    def run_client(number: int) -> Call:
        key, language = KEYS[number % len(KEYS)], LANGUAGES[number % len(LANGUAGES)]
        seed = next(server for server in servers if server.name != owners[key])
        client = deployment.spawn("caller", f"{language}-client{number}", [seed])
        client.call(call_id := f"first{number}", key)
        stop(client)
        return deployment.calls[call_id]

    with deployment.traffic(f"{count} short-lived clients") as unanswered, ThreadPoolExecutor(4) as threads:
        wrong = [call for call in threads.map(run_client, range(count)) if call.text != owners[call.key]]
    assert not wrong, f"{len(wrong)} of {count} clients have missed the owner: {wrong}"
    assert not unanswered, unanswered


def restart_and_scale(deployment: Deployment, servers: list[Node]) -> list[Node]:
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
    key = next(key for key, owner in deployment.owners().items() if owner == victim.name)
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


def upgrade(deployment: Deployment, rounds: int) -> None:
    """Each round updates three servers of the former release, after a rollback. Callers of both versions run."""
    with deployment.traffic("servers of the former release") as unanswered:
        servers = deployment.add_servers("former-c-a", "former-python-b", "former-c-c")
    assert not unanswered, unanswered
    update, rollback = ["python", "c", "python"], ["former-c", "former-python", "former-c"]
    programs = update + (rollback + update) * (rounds - 1)
    replace(deployment, servers, programs, f"{3 * rounds} replacements from the former release, and rollbacks")
    deployment.expect_all_writes(servers)
    deployment.end(servers)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("libraries", type=Path, help="the folder with libgossip.so, after `make built`")
    parser.add_argument("--full", action="store_true", help="30 replacements and 200 clients, instead of 3 and 6")
    parser.add_argument("--former", type=Path, metavar="CHECKOUT", help="also update from this built release")
    arguments = parser.parse_args()
    rounds, clients = (10, 200) if arguments.full else (1, 6)

    with ExitStack() as stack:
        programs = build(ROOT, arguments.libraries, LANGUAGES, stack)
        deployment = Deployment(programs, stack)
        with deployment.traffic("calls from before the first server on") as unanswered:
            servers = deployment.add_servers(*(f"{language}-1" for language in LANGUAGES))
        assert not unanswered, unanswered
        replace(deployment, servers, LANGUAGES * rounds, f"{3 * rounds} replacements, each new server first")
        run_clients(deployment, servers, clients)
        servers = restart_and_scale(deployment, servers)
        # A killed server may lose its last writes.
        deployment.expect_all_writes(servers)
        for language in LANGUAGES:
            kill(deployment, language, servers)
        deployment.end(servers)

        if arguments.former:
            former = build(arguments.former, arguments.former / "target/debug", ["c", "python"], stack)
            programs = programs | {f"former-{language}": command for language, command in former.items()}
            upgrade(Deployment(programs, stack), rounds)


if __name__ == "__main__":
    main()

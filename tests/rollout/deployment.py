"""The servers and callers of a topic, and the calls between them.

Each program is started with its role, its name and its seeds. It prints `port N`, and leaves at the end of its input.
A caller reads lines of `ID [KEY]`, and prints `replied ID SERVER`, `lost ID ERROR` or `failed ID ERROR` for each.
A server prints `took ID`. After 20 ms it stores its name in the map under the ID, and replies with it. It never replies
to an ID that begins with `h`. It stops with `leave` alone.
A reader loads the map, and prints `stored ID SERVER` for each entry.
"""

import itertools
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from rig.process import Process
from rig.waiting import DEADLINE, eventually

RATE = 300
KEYS = [f"user:{number}" for number in range(50)]
LANGUAGES = ("c", "cpp", "python")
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


class Node(Process):
    def __init__(self, command: list[str], name: str, calls: dict[str, Call]) -> None:
        super().__init__(*command, name=name)
        self.calls = calls
        self.taken = 0
        self.open: set[str] = set()
        self.port = 0
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def read(self) -> None:
        for line in self.lines():
            word, subject, *text = line.split()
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
        self.calls[call_id] = Call(key, time.monotonic())
        self.open.add(call_id)
        self.send(f"{call_id} {key}")

    def kill(self) -> None:
        super().kill()
        self.reader.join()


def stop(*nodes: Node) -> None:
    """Lets the nodes leave at the same time."""
    for node in nodes:
        node.close_input()
    for node in nodes:
        node.reader.join(DEADLINE)
        assert not node.reader.is_alive(), f"{node} doesn't end"
        node.finish()
        node.close()


class Deployment:
    def __init__(self, programs: Programs) -> None:
        self.programs = programs
        self.calls: dict[str, Call] = {}
        self.numbers = itertools.count()
        self.callers: list[Node] = []
        for program in programs:
            self.callers.append(self.start("caller", f"{program}-caller"))

    def spawn(self, role: str, name: str, seeds: list[Node]) -> Node:
        """The name is that of a program, a hyphen and a suffix."""
        addresses = ",".join(f"127.0.0.1:{seed.port}" for seed in seeds)
        return Node([*self.programs[name.rpartition("-")[0]], role, name, addresses], name, self.calls)

    def start(self, role: str, name: str) -> Node:
        node = self.spawn(role, name, self.callers)
        eventually(lambda: node.port or node.status() is not None, f"{name} starts")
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
        eventually(lambda: all(call.outcome for call in calls.values()), "all calls have ended")
        unanswered.update((call_id, call) for call_id, call in calls.items() if call.outcome != "replied")
        print(f"{title}: {dict(Counter(call.outcome for call in calls.values()))}, {rate:.0f} a second", flush=True)

    def owners(self) -> dict[str, str]:
        """Calls each key once, and returns the servers that reply."""
        ids = {key: str(next(self.numbers)) for key in KEYS}
        for key, call_id in ids.items():
            self.callers[0].call(call_id, key)
        calls = [self.calls[call_id] for call_id in ids.values()]
        eventually(lambda: all(call.outcome == "replied" for call in calls), "each key has a reply")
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
    eventually(lambda: all(server.taken >= goal for server, goal in goals), "each server gets calls")

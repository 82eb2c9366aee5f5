"""Checks that a Go node and nodes of a release without services erase no topics, and then upgrades those nodes.

    python3 service_upgrade.py FORMER CURRENT

FORMER and CURRENT are folders that have the package gossip, such as bindings/python/src after dev_build.py. It needs Go.

Current nodes join only through the other two kinds, so their first records of each other have no topics.
"""

import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

DEADLINE = 60
# Servers have it from their start to their end.
TOPIC = "steady"


def serve(name: str, seed: str) -> None:
    """Runs a node, and the calls that arrive on standard input."""
    import gossip

    handlers = {}
    erased: set[str] = set()
    gone: set[str] = set()
    ending = threading.Event()

    class Departures(gossip.Delegate):
        def notify_leave(self, member: gossip.Member) -> None:
            gone.add(member.name)

    def servers(topic: str) -> list[str]:
        return [member.name for member in pool.servers(topic)]

    def watch() -> None:
        known: set[str] = set()
        while not ending.wait(0.001):
            listed = set(servers(TOPIC))
            erased.update(known - listed)
            known = listed

    def switch_handler(topic: str) -> None:
        if topic in handlers:
            handlers.pop(topic).close()
        else:
            handlers[topic] = pool.serve(topic, lambda _: name.encode())

    with gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)) as node:
        # Frequent push/pulls pass many records through the other nodes.
        config = gossip.PoolConfig.lan(1, framing="bare", seeds=[seed], push_pull_interval=1)
        pool = node.register_pool(config, Departures())
        if hasattr(pool, "servers"):
            threading.Thread(target=watch, daemon=True).start()
        calls: dict[str, Callable[..., object]] = {
            "address": lambda: "{}:{}".format(*node.address),
            "members": lambda: {member.name: member.meta.decode() for member in pool.members()},
            "update": lambda meta: pool.update_node(meta.encode(), timeout=DEADLINE),
            "switch handler": switch_handler,
            "servers": servers,
            "erased": lambda: sorted(erased - gone),
            "request": lambda to: pool.request(to, TOPIC, b"", timeout=DEADLINE).decode(),
            "call": lambda key: pool.call(TOPIC, b"", key=key, timeout=DEADLINE).data.decode(),
        }
        for line in sys.stdin:
            call, *arguments = json.loads(line)
            print(json.dumps(calls[call](*arguments)), flush=True)
        ending.set()


class Process:
    def __init__(self, command: list[str], stack: ExitStack, **variables: str) -> None:
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=os.environ | variables
        )
        stack.enter_context(self.process)
        stack.callback(self.process.kill)

    def write(self, line: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(f"{line}\n".encode())
        self.process.stdin.flush()

    def read(self) -> Any:
        assert self.process.stdout
        return json.loads(self.process.stdout.readline())


class GoNode(Process):
    def __init__(self, stack: ExitStack) -> None:
        program = str(Path(stack.enter_context(tempfile.TemporaryDirectory())) / "memberlist")
        build = ["go", "build", "-buildvcs=false", "-mod=readonly", "-o", program, "."]
        folder = Path(__file__).resolve().parents[1] / "go/memberlist"
        subprocess.run(build, cwd=folder, env=os.environ | {"CGO_ENABLED": "0", "GOWORK": "off"}, check=True)
        super().__init__([program, "-name", "go"], stack)
        self.address: str = self.next_event("ready")["addr"]

    def next_event(self, kind: str) -> Any:
        return next(event for event in iter(self.read, None) if event["event"] == kind)

    def members(self) -> dict[str, str]:
        self.write("members")
        return {member["name"]: member["meta"] for member in self.next_event("members")["members"]}


class Node(Process):
    def __init__(self, name: str, source: str, seed: str, stack: ExitStack) -> None:
        super().__init__([sys.executable, __file__, "--serve", name, seed], stack, PYTHONPATH=source)
        self.name = name
        self.address: str = self.call("address")
        self.call("switch handler", TOPIC)

    def call(self, *request: object) -> Any:
        self.write(json.dumps(request))
        return self.read()

    def members(self) -> dict[str, str]:
        return dict(self.call("members"))


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    end = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < end, f"timed out: {what}"
        time.sleep(0.02)


def expect_servers(nodes: list[Node], topic: str, servers: list[Node]) -> None:
    names = sorted(server.name for server in servers)
    wait_until(f"{names} serve {topic}", lambda: all(node.call("servers", topic) == names for node in nodes))


def expect_metadata(nodes: list[Node | GoNode], name: str, meta: str) -> None:
    wait_until(f"all have the metadata of {name}", lambda: all(node.members().get(name) == meta for node in nodes))


def main(former: str, current: str) -> None:
    with ExitStack() as stack:
        go = GoNode(stack)
        old = [Node(name, former, go.address, stack) for name in ("old-1", "old-2")]
        new: list[Node] = []
        for seed in (go.address, old[0].address, go.address, old[1].address):
            begun = time.monotonic()
            new.append(Node(f"new-{len(new) + 1}", current, seed, stack))
            expect_servers(new, TOPIC, new)
            print(f"{new[-1].name} has started and all know the servers after {time.monotonic() - begun:.2f} s")

        # Each change raises an incarnation, and the other nodes pass it on without the topics.
        for number, node in enumerate(new * 3):
            node.call("switch handler", "changing")
            node.call("update", str(number))
            expect_servers(new, "changing", [node])
            expect_metadata([go, *old, *new], node.name, str(number))
            node.call("switch handler", "changing")
            expect_servers(new, "changing", [])

        # Former nodes aren't listed as servers, but requests by name work in both directions.
        expect_servers(new, TOPIC, new)
        assert {new[0].call("call", str(key)) for key in range(100)} == {node.name for node in new}
        assert new[0].call("request", "old-1") == "old-1" and old[0].call("request", "new-1") == "new-1"

        for node in old:
            node.process.communicate(timeout=DEADLINE)
            new.append(Node(node.name, current, go.address, stack))
            expect_servers(new, TOPIC, new)

        erased = {node.name: names for node in new if (names := node.call("erased"))}
        assert not erased, f"these nodes have lost the topics of live members: {erased}"
        print("no topic was erased")


if __name__ == "__main__":
    if sys.argv[1:2] == ["--serve"]:
        serve(*sys.argv[2:])
    elif len(sys.argv) == 3:
        main(*sys.argv[1:])
    else:
        sys.exit(__doc__)

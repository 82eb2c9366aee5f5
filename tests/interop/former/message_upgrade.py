"""Upgrades an encrypted pool node by node while all send reliable messages, and checks that none is lost.

    python3 message_upgrade.py FORMER CURRENT

FORMER and CURRENT are the folders bindings/python/src of two checkouts, each after dev_build.py. It takes about 20 s.

Each node is stopped as a service would be: it withdraws its role, finishes its calls, and leaves. Its successor has the
same name and port.
"""

import itertools
import json
import os
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

DEADLINE = 60
NAMES = ("a", "b", "c")
THREADS = 4
ROLE = b"receiver"


def serve(name: str, port: str, *seeds: str) -> None:
    """Runs a node that sends to every receiver, and the calls that arrive on standard input."""
    import gossip

    acknowledged: list[str] = []
    failed: list[str] = []
    received: list[str] = []
    ending = threading.Event()
    in_flight: dict[int, str] = {}

    class Inbox(gossip.Delegate):
        def notify_msg(self, message: gossip.Message) -> None:
            received.append(message.data.decode().rstrip("."))

    def send(thread: int) -> None:
        for number in itertools.count():
            for peer in NAMES:
                # Set before the role is read, so that `is_done_with` misses no call.
                in_flight[thread] = peer
                if peer != name and (member := pool.find(peer)) and member.meta == ROLE:
                    label = f"{peer} {os.getpid()} {thread} {number}"
                    try:
                        pool.send_reliable(member, label.ljust(100_000 if number % 50 == 0 else 0, ".").encode())
                        acknowledged.append(label)
                    except (OSError, gossip.GossipError) as error:
                        failed.append(f"{label}: {error!r}")
                in_flight[thread] = ""
            if ending.wait(0.002):
                return

    def is_done_with(peer: str) -> bool:
        return pool.member(peer).meta != ROLE and peer not in in_flight.copy().values()

    def stop() -> None:
        ending.set()
        for thread in threads:
            thread.join()

    with gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=int(port))) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, keys=[bytes(32)], meta=ROLE), Inbox())
        pool.join(seeds, timeout=DEADLINE)
        threads = [threading.Thread(target=send, args=(thread,)) for thread in range(THREADS)]
        for thread in threads:
            thread.start()
        calls: dict[str, Callable[..., object]] = {
            "port": lambda: node.address[1],
            "withdraw": lambda: pool.update_node(b"", timeout=DEADLINE),
            "is_done_with": is_done_with,
            "received from": lambda pid: sum(label.split()[1] == str(pid) for label in received.copy()),
            "stop": stop,
        }
        for line in sys.stdin:
            call, *arguments = json.loads(line)
            print(json.dumps(calls[call](*arguments)), flush=True)
    print(json.dumps({"acknowledged": acknowledged, "failed": failed, "received": received}))


class Node:
    def __init__(self, name: str, source: str, port: int, others: "list[Node]", stack: ExitStack) -> None:
        self.name = name
        seeds = [f"127.0.0.1:{other.port}" for other in others]
        self.process = subprocess.Popen(
            [sys.executable, __file__, "--serve", name, str(port), *seeds],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env={**os.environ, "PYTHONPATH": source},
        )
        stack.enter_context(self.process)
        stack.callback(self.process.kill)
        self.port: int = self.call("port")

    def call(self, *request: object) -> Any:
        assert self.process.stdin and self.process.stdout
        self.process.stdin.write(json.dumps(request).encode() + b"\n")
        self.process.stdin.flush()
        return json.loads(self.process.stdout.readline())

    def end(self, others: "list[Node]") -> dict[str, list[str]]:
        """Stops the node gracefully, and returns what it has sent and received."""
        self.call("withdraw")
        for other in others:
            wait_until(f"{other.name} stops sending to {self.name}", other, "is_done_with", self.name)
        self.call("stop")
        return dict(json.loads(self.process.communicate(timeout=DEADLINE)[0]))


def wait_until(what: str, node: Node, *request: object, least: int = 1) -> None:
    end = time.monotonic() + DEADLINE
    while node.call(*request) < least:
        assert time.monotonic() < end, f"timed out: {what}"
        time.sleep(0.05)


def wait_for_traffic(nodes: list[Node]) -> None:
    for sender, receiver in itertools.permutations(nodes, 2):
        wait_until(f"{sender.name} sends to {receiver.name}", receiver, "received from", sender.process.pid, least=500)


def main(former: str, current: str) -> None:
    journals = []
    with ExitStack() as stack:
        nodes: list[Node] = []
        for name in NAMES:
            nodes.append(Node(name, former, 0, nodes, stack))
        # All nodes are upgraded, and then the first is rolled back.
        for source in (*[current] * len(NAMES), former):
            wait_for_traffic(nodes)
            old = nodes.pop(0)
            journals.append(old.end(nodes))
            nodes.append(Node(old.name, source, old.port, nodes, stack))
        wait_for_traffic(nodes)
        while nodes:
            journals.append(nodes.pop().end(nodes))

    acknowledged, failed, received = (
        Counter(label for journal in journals for label in journal[kind])
        for kind in ("acknowledged", "failed", "received")
    )
    lost, extra = acknowledged - received, received - acknowledged
    print(f"{acknowledged.total()} acknowledged, {len(failed)} failed, {len(lost)} lost, {len(extra)} extra")
    assert not (failed or lost or extra), [list(labels)[:5] for labels in (failed, lost, extra)]


if __name__ == "__main__":
    if sys.argv[1:2] == ["--serve"]:
        serve(*sys.argv[2:])
    elif len(sys.argv) == 3:
        main(*sys.argv[1:])
    else:
        sys.exit(__doc__)

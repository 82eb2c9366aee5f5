"""Checks relayed broadcasts in pools of processes from two checkouts, with packet loss and network partitions.

    python3 broadcast_upgrade.py FORMER CURRENT

FORMER and CURRENT are the folders bindings/python/src of two checkouts, each after dev_build.py. It needs root and
nftables, runs in a network namespace of its own, and takes about three minutes.
"""

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from ipaddress import IPv4Address
from typing import Any

DEADLINE = 90
# Members store a broadcast for 60 s.
LONGER_THAN_STORED = 75


def serve(address: str) -> None:
    """Runs a node, and the calls that arrive on standard input."""
    import logging

    import gossip

    logging.disable(logging.WARNING)
    with gossip.Gossip(gossip.Config(name=address, bind_addr=address)) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, reconnect_interval=2))
        events = pool.events(gossip.Message, gossip.BroadcastsLost)
        received: list[str] = []

        def inbox() -> list[str]:
            received.extend(
                each.data.decode() if isinstance(each, gossip.Message) else "lost" for each in events.drain()
            )
            return received

        calls: dict[str, Callable[..., object]] = {
            "join": lambda seed: len(pool.join([seed], timeout=DEADLINE).joined),
            "members": lambda: len(pool),
            "broadcast": lambda text, name="": pool.broadcast(text.encode(), name=name),
            "leave": lambda: pool.leave(DEADLINE),
            "inbox": inbox,
        }
        for line in sys.stdin:
            call, *arguments = json.loads(line)
            print(json.dumps(calls[call](*arguments)), flush=True)


class Node:
    def __init__(self, address: str, source: str, stack: ExitStack) -> None:
        self.address = address
        command = [sys.executable, __file__, "--serve", address]
        environment = {**os.environ, "PYTHONPATH": source}
        # All connections come from 127.0.0.1, so the firewall tells the processes apart by their group.
        self.group = int(IPv4Address(address)) & 0xFFFF
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, group=self.group
        )
        stack.enter_context(self.process)
        stack.callback(self.process.kill)
        self.call("members")

    def call(self, *request: object) -> Any:
        assert self.process.stdin and self.process.stdout
        self.process.stdin.write(json.dumps(request).encode() + b"\n")
        self.process.stdin.flush()
        return json.loads(self.process.stdout.readline())

    def expect(self, text: str) -> None:
        wait_until(f"{self.address} gets {text!r}", lambda: text in self.call("inbox"))


class Cluster:
    """The nodes of one scenario, which have the addresses 127.0.NUMBER.x."""

    def __init__(self, number: int, stack: ExitStack) -> None:
        self.number = number
        self.stack = stack
        self.nodes: list[Node] = []

    def add(self, *sources: str) -> list[Node]:
        for source in sources:
            self.nodes.append(Node(f"127.0.{self.number}.{len(self.nodes) + 1}", source, self.stack))
            self.nodes[-1].call("join", self.nodes[0].address)
        wait_until("all list all", lambda: all(node.call("members") == len(self.nodes) for node in self.nodes))
        return self.nodes[-len(sources) :]

    @contextmanager
    def dropping(self, *matches: str) -> Iterator[None]:
        table = f"ip scenario{self.number}"
        # A packet that is dropped on its way out would give its sender an error.
        rules = [
            f"add table {table}",
            f"add chain {table} out {{ type filter hook output priority 0; }}",
            f"add chain {table} in {{ type filter hook input priority 0; }}",
            f"add rule {table} in meta mark {self.number} drop",
            *(f"add rule {table} out {each} meta mark set {self.number}" for each in matches),
        ]
        subprocess.run(["nft", "; ".join(rules)], check=True)
        yield
        subprocess.run(["nft", f"delete table {table}"], check=True)

    @contextmanager
    def apart(self, *nodes: Node) -> Iterator[None]:
        pairs = [(one, other) for one in self.nodes for other in self.nodes if (one in nodes) != (other in nodes)]
        with self.dropping(*(f"meta skgid {one.group} ip daddr {other.address}" for one, other in pairs)):
            yield


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    end = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < end, f"timed out: {what}"
        time.sleep(0.2)


def each_broadcast_arrives_once_despite_loss(cluster: Cluster, former: str, current: str) -> None:
    nodes = cluster.add(former, current, former, current)
    texts = {node: [f"{node.address} {number}" for number in range(100)] for node in nodes}
    with cluster.dropping(f"ip daddr 127.0.{cluster.number}.0/24 meta l4proto udp numgen random mod 10 == 0"):
        for node in nodes:
            for text in texts[node]:
                node.call("broadcast", text)
        nodes[0].call("leave")
        nodes[1].call("leave")
    for node in nodes[2:]:
        expected = sorted(text for other in nodes if other is not node for text in texts[other])
        wait_until("all arrive", lambda node=node: len(node.call("inbox")) >= 300)  # type: ignore[misc]
        assert sorted(node.call("inbox")) == expected


def both_sides_of_a_long_partition_get_the_event(cluster: Cluster, former: str, current: str) -> None:
    nodes = cluster.add(former, former, current, current)
    with cluster.apart(*nodes[:2]):
        nodes[0].call("broadcast", "from a former node")
        nodes[2].call("broadcast", "from a current node")
        time.sleep(LONGER_THAN_STORED)
    for node in nodes:
        node.expect("lost")


def an_isolated_node_gets_the_event(cluster: Cluster, former: str, current: str) -> None:
    sender, _, reader = cluster.add(former, former, current)
    with cluster.apart(reader):
        sender.call("broadcast", "missed")
        time.sleep(LONGER_THAN_STORED)
    reader.expect("lost")


def a_suspended_node_gets_the_event(cluster: Cluster, former: str, current: str) -> None:
    sender, reader = cluster.add(former, current)
    with cluster.apart(reader):
        reader.process.send_signal(signal.SIGSTOP)
        sender.call("broadcast", "missed")
        time.sleep(LONGER_THAN_STORED)
    reader.process.send_signal(signal.SIGCONT)
    reader.expect("lost")


def replaced_and_earlier_broadcasts_are_no_loss(cluster: Cluster, first: str, second: str) -> None:
    sender, _ = cluster.add(first, first)
    sender.call("broadcast", "long before the join")
    time.sleep(LONGER_THAN_STORED)
    sender.call("broadcast", "just before the join")
    time.sleep(1)
    (reader,) = cluster.add(second)
    with cluster.apart(reader):
        for number in range(5):
            sender.call("broadcast", f"value {number}", "setting")
            time.sleep(0.1)
    time.sleep(LONGER_THAN_STORED)
    assert reader.call("inbox") == ["value 4"], reader.call("inbox")


def main(former: str, current: str) -> None:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    scenarios = [
        (each_broadcast_arrives_once_despite_loss, former, current),
        (both_sides_of_a_long_partition_get_the_event, former, current),
        (an_isolated_node_gets_the_event, former, current),
        (a_suspended_node_gets_the_event, former, current),
        (replaced_and_earlier_broadcasts_are_no_loss, former, current),
        (replaced_and_earlier_broadcasts_are_no_loss, current, former),
    ]

    def run(number: int) -> None:
        scenario, first, second = scenarios[number]
        with ExitStack() as stack:
            scenario(Cluster(number + 1, stack), first, second)
        print(f"ok: {scenario.__name__}", flush=True)

    with ThreadPoolExecutor(len(scenarios)) as threads:
        list(threads.map(run, range(len(scenarios))))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["--serve", own_address]:
            serve(own_address)
        case ["--inside", *sources]:
            main(*sources)
        case [_, _]:
            os.execvp("unshare", ["unshare", "--net", sys.executable, __file__, "--inside", *sys.argv[1:]])
        case _:
            sys.exit(__doc__)

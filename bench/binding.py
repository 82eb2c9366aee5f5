#!/usr/bin/env python3
"""Measures the Python package: its import, member lists, messages and connections.

    bench.py python [--short]

Compare only the lines of one run, or runs on one quiet machine.
"""

import os
import socket
import subprocess
import sys
import threading
from collections.abc import Callable
from itertools import count
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter, process_time

import gossip
from gossip._values.events import event

SHORT = "--short" in sys.argv
ROUNDS = 3 if SHORT else 7
CONNECTIONS = 200 if SHORT else 1_000
MESSAGES = 5_000 if SHORT else 100_000
MEMBERS = 1_000


def line(name: str, figure: float, unit: str, beside: str = "") -> None:
    """Prints one result."""
    print(f"{name:<58} {figure:>12,.2f} {unit:<12} {beside}", flush=True)


def timed(work: Callable[[], object], rounds: int = ROUNDS, before: Callable[[], object] = lambda: None) -> float:
    """Seconds of the median round, without what is done before it."""

    def once() -> float:
        before()
        begun = perf_counter()
        work()
        return perf_counter() - begun

    return median(once() for _ in range(rounds))


def node(name: str) -> gossip.Gossip:
    """A node on loopback."""
    return gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)).start()


def bench_import() -> None:
    """What the import adds to a bare interpreter, modules of the standard library included."""
    source = str(Path(gossip.__file__).parents[1])

    def run(imports: str, cache: str) -> float:
        # CPU time, because the elapsed time depends on other programs.
        script = f"from time import process_time\nbegun = process_time()\n{imports}\nprint(process_time() - begun)"
        # Compiled before, as an installed package is.
        bytecode = {"PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": cache}
        ended = subprocess.run(
            [sys.executable, "-c", script], capture_output=True, text=True, check=True,
            env={**os.environ, **bytecode, "PYTHONPATH": source},
        )  # fmt: skip
        return float(ended.stdout) * 1e3

    compared = ("import gossip", "import asyncio", "import datetime, logging, socket, typing")
    with TemporaryDirectory() as cache:
        rounds = [[run(imports, cache) for imports in compared] for _ in range(1 + ROUNDS)]
    # The first round compiles.
    own, beside, shared = (median(row) for row in zip(*rounds[1:], strict=True))
    text = f"{shared:.2f} for the standard library; import asyncio {beside:.2f}"
    line("import gossip", own, "ms", text)


# Sends a bundle of datagrams for each byte of its input.
SENDER = """
import socket, sys
size, count = 103, 32
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
    sender.connect((sys.argv[1], int(sys.argv[2])))
    while sys.stdin.buffer.read(1):
        for _ in range(count):
            # For pool 1, and of the application.
            sender.send(b"\\xfe\\x01\\x08" + b"x" * (size - 3))
"""
BUNDLE, AHEAD = 32, 128


def bench_messages() -> None:
    """Messages of another process to a Python loop, one by one and in batches; and those that a loop sends."""
    with node("a") as a, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as other:
        config = gossip.PoolConfig.local(1, allow_unencrypted=True, handoff_queue_depth=8192, message_queue_depth=65536)
        pool = a.register_pool(config)
        messages = pool.messages(maxsize=65536)
        host, port = a.address
        for name, many in (("one by one", False), ("in batches", True)):
            words = [sys.executable, "-c", SENDER, host, str(port)]
            with subprocess.Popen(words, stdin=subprocess.PIPE, bufsize=0) as sender:
                assert sender.stdin
                received = sent = 0
                begun = perf_counter()
                while received < MESSAGES:
                    # The sender stays within the queues' capacity, so that no message is lost.
                    if bundles := received // BUNDLE + AHEAD - sent:
                        sender.stdin.write(bytes(bundles))
                        sent += bundles
                    messages.get(timeout=10)
                    received += 1 + (len(messages.drain()) if many else 0)
                rate = received / (perf_counter() - begun)
                sender.stdin.close()
            messages.drain()
            line(
                f"messages over the network, {name}",
                rate,
                "1/s",
                f"dropped {messages.dropped}",
            )

        other.bind(("127.0.0.1", 0))
        target = other.getsockname()

        def send() -> None:
            for _ in range(MESSAGES):
                pool.send(target, b"x" * 100)

        spent = timed(send)
        line("messages sent", MESSAGES / spent, "1/s")


def bench_queue() -> None:
    """The Python side of it alone: a full queue is emptied."""
    with node("a") as a, node("b") as b:
        config = gossip.PoolConfig.local(
            1, allow_unencrypted=True, handoff_queue_depth=65536, message_queue_depth=65536
        )
        pool, sender = a.register_pool(config), b.register_pool(config)
        many = 10_000
        taken = pool.messages(maxsize=many)
        fed = pool.messages(maxsize=many)
        pause = threading.Event()
        results: dict[str, list[float]] = {"drain": [], "for": []}
        for _ in range(ROUNDS):
            while taken.stats().pending < many:
                sender._core.send_best_effort((b"", a.address), b"x" * 100)
                if taken.stats().pending < many - 500:
                    continue
                pause.wait(0.0005)
            begun = perf_counter()
            while taken.drain(256):
                pass
            results["drain"].append(perf_counter() - begun)
            begun, left = perf_counter(), fed.stats().pending
            for number, _ in enumerate(fed, 1):
                if number == left:
                    break
            results["for"].append((perf_counter() - begun) / left * many)
            fed.drain()
            taken.drain()
        line("messages out of a full queue, drain(256)", many / median(results["drain"]), "1/s")
        line("messages out of a full queue, for", many / median(results["for"]), "1/s")


def accepts(accept: Callable[[], socket.socket], connect: Callable[[], socket.socket]) -> tuple[float, float]:
    """Connections per second: dialled, accepted, answered with a byte, closed; and per second of processor."""

    def serve() -> None:
        for _ in range(CONNECTIONS):
            with accept() as connection:
                connection.sendall(connection.recv(1))

    thread = threading.Thread(target=serve)
    thread.start()
    begun, worked = perf_counter(), process_time()
    for _ in range(CONNECTIONS):
        with connect() as connection:
            connection.sendall(b"x")
            connection.recv(1)
    spent = perf_counter() - begun
    thread.join()
    return CONNECTIONS / spent, CONNECTIONS / (process_time() - worked)


def bench_accept() -> None:
    """Accepting on the shared port against accepting on a socket of one's own."""
    with node("a") as a, a.listen_tcp() as listener, socket.create_server(("127.0.0.1", 0)) as plain:
        own, theirs = [], []
        for _ in range(ROUNDS):
            own.append(accepts(lambda: listener.accept()[0], lambda: socket.create_connection(a.address)))
            theirs.append(accepts(lambda: plain.accept()[0], lambda: socket.create_connection(plain.getsockname())))
        wall, work = (median(one[i] / other[i] for one, other in zip(own, theirs, strict=True)) for i in (0, 1))
        beside = f"{wall:.2f} of a socket by the clock, {work:.2f} by processor time"
        rate = median(rate for rate, _ in own)
        line("connections through a Listener", rate, "1/s", beside)


def alive(number: int, incarnation: int, port: int) -> bytes:
    """An alive message for a member of pool 1."""

    def text(value: bytes) -> bytes:
        return bytes([0xA0 | len(value)]) + value

    fields = {
        b"Incarnation": b"\xce" + incarnation.to_bytes(4),
        b"Node": text(b"member-%04d" % number),
        b"Addr": text(bytes([127, 0, 0, 1])),
        b"Port": b"\xcd" + port.to_bytes(2),
        b"Meta": text(b"role=web-%d" % incarnation),
        b"Vsn": text(bytes([1, 5, 2, 0, 0, 0])),
    }
    return b"\xfe\x01\x04" + bytes([0x80 | len(fields)]) + b"".join(text(key) + fields[key] for key in fields)


def bench_members() -> None:
    """The list of a thousand members, one of them this node: first, again, and after a change of one."""
    with node("a") as a, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as peer:
        # A node that announces itself from its own address is a member without being pinged.
        peer.bind(("127.0.0.1", 0))
        port = peer.getsockname()[1]
        pool = a.register_pool(
            gossip.PoolConfig.local(1, allow_unencrypted=True, probe_interval=0, push_pull_interval=0, gossip_nodes=0)
        )
        for number in range(1, MEMBERS):
            peer.sendto(alive(number, 1, port), a.address)
            if number % 100 == 99:
                pool.wait_for(number + 1, timeout=10)
        updates = pool.events(gossip.MemberUpdated, snapshot=False)
        incarnations = count(2)

        def forget() -> None:
            pool._cached_members = None, {}

        def change() -> None:
            peer.sendto(alive(1, next(incarnations), port), a.address)
            updates.get(timeout=10)

        for what, before in (
            ("all of them new", forget), ("one of them changed", change), ("none of them changed", lambda: None),
        ):  # fmt: skip
            line(f"members() of {MEMBERS}, {what}", timed(pool.members, 50, before) * 1e3, "ms")
        call = ("notify_join", 1, (pool._core.local_node(),), None)
        line("an event made a dataclass", timed(lambda: [event(call) for _ in range(1000)]) * 1e3, "us")


def main() -> None:
    """Runs everything."""
    for bench in (bench_import, bench_members, bench_queue, bench_messages, bench_accept):
        bench()


if __name__ == "__main__":
    main()

"""Requests in C, beside ZeroMQ, gRPC and NATS."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from random import Random

from harness import brokers
from harness.builds import PLAIN, Build, build_plain, c_with_library, each_library
from harness.case import Options
from harness.encryption import KEYED, Wire
from harness.peers import installed
from harness.programs import build_available, c_peer
from harness.runs import Command, Figures, Samples, interleaved
from harness.tables import PAIRED_ROUNDS, Table
from harness.units import Unit, cost, duration, rate

from .messages import MODES, TCP, as_argument, calls


def build_requests() -> None:
    """Builds the plain library unless it is given, and only this case's peers."""
    build_plain()
    build_available({name: partial(c_peer, name) for name in ("zeromq", "grpc")})
    build_available({"NATS": partial(c_peer, "nats", "requests_nats")})


def requests(table: Table, options: Options) -> None:
    """requests to one member, from C"""
    zeromq, grpc = installed("ZeroMQ", "zeromq"), installed("gRPC", "grpc")
    curve, nats = f"{zeromq} with CURVE", f"{brokers.with_version('NATS', 'nats')} with TLS"
    peers = {zeromq: ("zeromq", "default"), curve: ("zeromq", "curve"), grpc: ("grpc", "default")}
    wires = {name: Wire(name in (KEYED, curve, nats)) for name in (*MODES, *peers, nats)}

    @contextmanager
    def command(name: str, build: Build) -> Iterator[Command]:
        if name == nats:
            program = c_peer("nats", "requests_nats")
            with brokers.running("nats", with_tls=True) as server:
                yield [program, server.address]
        elif name in peers:
            peer, mode = peers[name]
            yield [c_peer(peer), mode]
        else:
            yield [c_with_library("requests", build), MODES[name]]

    def measure(size: int, in_flight: int, *more: str) -> Samples:
        with as_argument(Random(0).randbytes(size)) as data:

            def sample(name: str, build: Build = PLAIN) -> Figures:
                with command(name, build) as program:
                    return calls(program, data, in_flight, options.of(0.3, 0.1), wires[name])

            contenders: dict[str, Callable[[], Figures]] = {}
            # Those that are compared take their turns next to each other, because the speed of the machine drifts.
            for peer, own in ((zeromq, "gossip"), (curve, KEYED)):
                contenders |= {peer: partial(sample, peer)} | each_library(own, partial(sample, own))
            contenders |= {name: partial(sample, name) for name in (nats, grpc, *more)}
            return interleaved(contenders, options.rounds(PAIRED_ROUNDS))

    def add_encrypted(figure: str, unit: Unit, samples: Samples, key: str) -> None:
        for peer in (curve, nats):
            table.add(figure, unit, samples, key, peer, own=KEYED, settings=wires[peer].cipher())
            table.headline()
        table.add(figure, unit, samples, key, zeromq, own=KEYED)

    samples = measure(100, 1, TCP)
    for peer in (zeromq, grpc):
        table.add("request: round trip", duration(), samples, "round trip", peer)
        table.headline()
    table.add("request: round trip", duration(), samples, "round trip", TCP)
    add_encrypted("encrypted request: round trip", duration(), samples, "round trip")

    for figure, size, in_flight in (
        ("requests, 64 in flight", 100, 64),
        ("requests of 1 MiB", 1 << 20, 1),
    ):
        samples = measure(size, in_flight)
        table.add(figure, rate(), samples, "rate", zeromq)
        table.headline()
        table.add(figure, rate(), samples, "rate", grpc)
        add_encrypted(f"{figure}, encrypted", rate(), samples, "rate")
        for peer in (zeromq, grpc):
            table.add(f"{figure}: CPU time", cost("µs"), samples, "cpu_us", peer)
    table.note(
        "Caller and server share a process, and use TCP on loopback. Unless the row says otherwise, one request of 100 "
        "random bytes is in flight. A thread of the server gets each request in one piece, and replies with its first 100 "
        "bytes. CPU time is that of both sides, per request. Each request of 1 MiB begins at another offset within a page, "
        "because the speed of a copy depends on its alignment."
    )
    table.note(
        f"This library encrypts with {wires[KEYED].cipher()}, for which most CPUs have instructions. A peer is encrypted only "
        "if its name has a cipher. No handshake is measured."
    )
    table.note(
        "With NATS, the request and the reply each pass through its server, which is a process of its own, and which "
        "decrypts and encrypts them again. With one request in flight, its clients send at once. With 64, they collect "
        "messages for up to a millisecond, as they do by default."
    )
    table.note(
        "ZeroMQ uses a `DEALER` and a `ROUTER`, each with its own context. It sends 1 MiB from the caller's buffer, "
        "whereas this library copies it. It has no ids or deadlines, but adding them costs it little, so they don't explain "
        "a difference. The TCP connection has no framing."
    )
    table.note(
        "gRPC makes unary calls with a deadline, from C++, with completion queues and without Protocol Buffers. It also "
        "sends 1 MiB from the caller's buffer. In addition to this library's work, it handles HTTP/2 headers and flow "
        "control for each call. Its streams aren't measured, because their messages have no deadline or status of their own."
    )

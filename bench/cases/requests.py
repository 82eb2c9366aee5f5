"""Requests in C, beside ZeroMQ and gRPC."""

from collections.abc import Callable
from functools import partial
from random import Random

from harness.builds import PLAIN, Build, build_plain, c_with_library, each_build
from harness.case import Options
from harness.peers import FORMER_COMMIT, former_of, installed
from harness.programs import build_available, c_peer, c_with_former_library
from harness.runs import Command, Figures, Samples, interleaved
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost, duration, rate

from .messages import KEYED, MODES, TCP, as_argument, calls


def build_requests() -> None:
    """Builds the plain library unless it is given, and only this case's peers."""
    build_plain()
    build_available({name: partial(c_peer, name) for name in ("zeromq", "grpc")})


def requests(table: Table, options: Options) -> None:
    """requests to one member, from C"""
    zeromq, grpc = installed("ZeroMQ", "zeromq"), installed("gRPC", "grpc")
    curve = f"{zeromq} with CURVE"
    peers = {zeromq: ("zeromq", "default"), curve: ("zeromq", "curve"), grpc: ("grpc", "default")}
    formers = {former_of(own): MODES[own] for own in ("gossip", KEYED) if FORMER_COMMIT}

    def command(name: str, build: Build) -> Command:
        if name in peers:
            program, mode = peers[name]
            return [c_peer(program), mode]
        if name in formers:
            return [c_with_former_library("requests", FORMER_COMMIT), formers[name]]
        return [c_with_library("requests", build), MODES[name]]

    def measure(size: int, in_flight: int, *more: str) -> Samples:
        with as_argument(Random(0).randbytes(size)) as data:

            def sample(name: str, build: Build = PLAIN) -> Figures:
                return calls(command(name, build), data, in_flight, options.of(0.3, 0.1))

            contenders: dict[str, Callable[[], Figures]] = {}
            # Those that are compared take their turns next to each other, because the speed of the machine drifts.
            for peer, own in ((zeromq, "gossip"), (curve, KEYED)):
                contenders |= {peer: partial(sample, peer)} | each_build(own, partial(sample, own))
            contenders |= {name: partial(sample, name) for name in (grpc, *formers, *more)}
            return interleaved(contenders, options.rounds(HEADLINE_SAMPLES))

    samples = measure(100, 1, TCP)
    for peer in (zeromq, grpc):
        table.add("request: round trip", duration(), samples, "round trip", peer)
        table.headline(readme="C" if peer == zeromq else "")
    table.add("request: round trip", duration(), samples, "round trip", TCP)
    table.add("encrypted request: round trip", duration(), samples, "round trip", curve, own=KEYED)
    table.headline()
    table.add("encrypted request: round trip", duration(), samples, "round trip", zeromq, own=KEYED)

    for figure, size, in_flight in (
        ("requests, 64 in flight", 100, 64),
        ("requests of 1 MiB", 1 << 20, 1),
    ):
        samples = measure(size, in_flight)
        table.add(figure, rate(), samples, "rate", zeromq)
        table.headline()
        table.add(figure, rate(), samples, "rate", grpc)
        table.add(f"{figure}, encrypted", rate(), samples, "rate", curve, own=KEYED)
        table.headline()
        table.add(f"{figure}, encrypted", rate(), samples, "rate", zeromq, own=KEYED)
        for peer in (zeromq, grpc):
            table.add(f"{figure}: CPU time", cost("µs"), samples, "cpu_us", peer)
    table.note(
        "Caller and server share a process, and use TCP on loopback. Unless the row says otherwise, one request of 100 "
        "random bytes is in flight. A thread of the server gets each request in one piece, and replies with its first 100 "
        "bytes. CPU time is that of both sides, per request. Each request of 1 MiB begins at another offset within a page, "
        "because the speed of a copy depends on its alignment."
    )
    table.note(
        "This library encrypts with AES-256-GCM, for which most CPUs have instructions. CURVE uses XSalsa20 and Poly1305; "
        "its handshake isn't measured. The other peers are unencrypted."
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

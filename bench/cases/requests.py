"""Requests in C, beside ZeroMQ and gRPC."""

from functools import partial
from random import Random

from harness.case import Options
from harness.peers import FORMER_COMMIT, former_of, installed
from harness.programs import c_peer, c_with_former_library, c_with_library
from harness.runs import Command, Figures, Samples, interleaved
from harness.tables import HEADLINE_SAMPLES, Table, ratio
from harness.units import cost, duration, rate

from .messages import KEYED, MODES, TCP, as_argument, calls


def requests(table: Table, options: Options) -> None:
    """requests to one member, from C"""
    zeromq, grpc = installed("ZeroMQ", "zeromq"), installed("gRPC", "grpc")
    peers = {zeromq: "zeromq", grpc: "grpc"}
    formers = {former_of(own): MODES[own] for own in ("gossip", KEYED) if FORMER_COMMIT}

    def command(name: str) -> Command:
        if name in peers:
            return [c_peer(peers[name]), "default"]
        if name in formers:
            return [c_with_former_library("requests", FORMER_COMMIT), formers[name]]
        return [c_with_library("requests"), MODES[name]]

    def measure(size: int, in_flight: int, *more: str) -> Samples:
        with as_argument(Random(0).randbytes(size)) as data:

            def sample(name: str) -> Figures:
                return calls(command(name), data, in_flight, options.of(0.3, 0.1))

            contenders = {name: partial(sample, name) for name in ("gossip", KEYED, *peers, *formers, *more)}
            return interleaved(contenders, options.rounds(HEADLINE_SAMPLES))

    samples = measure(100, 1, TCP)
    for peer, goal in ((zeromq, ratio(1)), (grpc, None)):
        table.add("request: round trip", duration(), samples, "round trip", peer, goal)
        table.headline()
    table.add("request: round trip", duration(), samples, "round trip", TCP)
    table.add("request with a key: round trip", duration(), samples, "round trip", zeromq, own=KEYED)

    for figure, size, in_flight in (("requests, 64 in flight", 100, 64), ("requests of 1 MiB", 1 << 20, 1)):
        samples = measure(size, in_flight)
        table.add(figure, rate(), samples, "rate", zeromq, ratio(0.8))
        table.headline(readme="C" if in_flight > 1 else "")
        table.add(figure, rate(), samples, "rate", grpc)
        table.add(f"{figure}, with a key", rate(), samples, "rate", zeromq, own=KEYED)
        for peer in peers:
            table.add(f"{figure}: CPU time", cost("µs"), samples, "cpu_us", peer)
    table.note(
        "Caller and server share a process, and use TCP on loopback. Unless the row says otherwise, one request of 100 "
        "random bytes is in flight. A thread of the server gets each request in one piece, and replies with its first 100 "
        "bytes. CPU time is that of both sides, per request. The others are unencrypted in all rows."
    )
    table.note(
        "ZeroMQ uses a `DEALER` and a `ROUTER`, each with its own context. It doesn't match replies to requests, has no "
        "deadline for a request, and doesn't report a lost one. It sends 1 MiB from the caller's buffer, whereas this "
        "library copies it. The TCP connection doesn't even have framing."
    )
    table.note(
        "gRPC makes unary calls with a deadline, from C++, with completion queues and without Protocol Buffers. It also "
        "sends 1 MiB from the caller's buffer. In addition to this library's work, it handles HTTP/2 headers and flow "
        "control for each call. Its streams aren't measured, because their messages have no deadline or status of their own."
    )

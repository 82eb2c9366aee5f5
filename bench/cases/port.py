"""What the shared port costs a server, beside plain sockets, the Go original and cmux.

A server prints its address. It answers each line with the sum of its pools' members, and with the number of connections
or datagrams that it has served. If the line has an address, it first joins that node in all pools.
"""

import time
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, ExitStack
from functools import partial
from pathlib import Path

from harness.builds import Build, build_plain, c_with_library, each_build
from harness.case import Options
from harness.peers import FORMER, FORMER_COMMIT, module
from harness.ports import free_port
from harness.programs import Missing, Peer, build_available, c, c_with_former_library
from harness.runs import Command, Figures, Samples, Server, attempt, interleaved, lines, serving
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost

PLAIN = "a plain socket"
EUFORIA = f"euforia/gossip {module('euforia', 'euforia/gossip')}"
CMUX = f"cmux {module('euforia', 'soheilhy/cmux')}"
IN_GO = Peer("euforia")
POOLS, NODES = 64, 3

Program = Callable[[], Command]


def build_port() -> None:
    build_plain()
    build_available({"euforia": IN_GO.path})


def in_c(way: str, build: Build) -> Command:
    return [c_with_library("port", build), way]


def programs(*peers: str) -> dict[str, Program]:
    """The servers of this library and of these peers."""
    own: dict[str, Program] = each_build("gossip", partial(in_c, "shared"))
    others: dict[str, Program] = {
        PLAIN: next(iter(each_build(PLAIN, partial(in_c, "plain")).values())),
        EUFORIA: lambda: [IN_GO.path(), "euforia"],
        CMUX: lambda: [IN_GO.path(), "cmux"],
    }
    if FORMER_COMMIT:
        own[FORMER] = lambda: [c_with_former_library("port", FORMER_COMMIT), "shared"]
    return own | {name: others[name] for name in peers}


def start(program: Program, work: str, pools: int = 1) -> AbstractContextManager[Server]:
    """euforia/gossip can't choose a free port itself."""
    return serving([*program(), work, str(free_port()), str(pools)])


def under_load(program: Program, work: str, load: Path, *arguments: float) -> Figures:
    """The server's CPU time for each connection or datagram."""
    with start(program, work) as server:
        before = server.cpu()
        [offered] = lines([load, server.host, server.port, *map(str, arguments)])
        needed = 0.95 * offered.get("sent", 1)
        used, served = server.cpu() - before, server.ask("")["served"]
        if served < needed:
            # The rest may still be in the queue of a server that was paused.
            served = server.ask_until("", lambda counts: counts["served"] >= needed)["served"]
            used = server.cpu() - before
    if offered.get("failed") or served < needed:
        raise Missing(f"it served only {served:.0f}: {offered}")
    return {"cpu": used / served}


def idle_pools(contenders: Mapping[str, Program], pools: int, options: Options) -> Samples:
    """All clusters run at the same time, because they hardly use the machine."""
    samples = Samples()
    clusters: dict[str, list[Server]] = {}

    def join(name: str) -> list[Figures]:
        nodes = [stack.enter_context(start(contenders[name], "pools", pools)) for _ in range(NODES)]
        for node in nodes[1:]:
            node.ask(nodes[0].address)
        clusters[name] = nodes
        return []

    def sample(name: str) -> list[Figures]:
        used = sum(node.cpu() for node in clusters[name]) - before[name]
        if not options.short and any(node.ask("")["members"] != NODES * pools for node in clusters[name]):
            raise Missing("it has lost members")
        return [{"cpu": used / NODES / seconds}]

    with ExitStack() as stack:
        for name in contenders:
            attempt(samples, name, partial(join, name))
        time.sleep(options.of(10, 0))
        for _ in range(options.rounds(HEADLINE_SAMPLES)):
            begun = time.monotonic()
            before = {name: sum(node.cpu() for node in nodes) for name, nodes in clusters.items()}
            time.sleep(options.of(2, 0.2))
            seconds = time.monotonic() - begun
            for name in clusters:
                attempt(samples, name, partial(sample, name))
    return samples


def port(table: Table, options: Options) -> None:
    """the CPU time of a server on the shared port, in C"""
    # The datagrams of a short run fit in the receive buffer of a paused server.
    unit, seconds = cost("µs", 1e6), options.of(0.2, 0.01)

    def measure(peers: list[str], work: str, load: str, *arguments: float) -> Samples:
        contenders = {
            name: partial(under_load, program, work, c(load), *arguments, seconds)
            for name, program in programs(*peers).items()
        }
        return interleaved(contenders, options.rounds(HEADLINE_SAMPLES))

    samples = measure([EUFORIA, CMUX, PLAIN], "connections", "load", 1)
    for peer in (EUFORIA, CMUX, PLAIN):
        table.add("accepted connection: CPU time", unit, samples, "cpu", peer)
        table.headline()

    samples = measure([EUFORIA, PLAIN], "sink", "datagrams")
    for peer in (EUFORIA, PLAIN):
        table.add("received datagram: CPU time", unit, samples, "cpu", peer)
        table.headline()

    table.add("echoed datagram: CPU time", unit, measure([PLAIN], "echo", "datagrams"), "cpu", PLAIN)

    pools = options.count(POOLS, 4)
    samples = idle_pools(programs(EUFORIA), pools, options)
    table.add(f"{pools} idle pools: CPU time per second", cost("ms", 1e3), samples, "cpu", EUFORIA)
    table.headline()
    table.note(
        "The figures are those of the server's process, which is bound to 127.0.0.1. One client connects, sends a request "
        "and reads the response, again and again. Datagrams have 200 bytes, and arrive one at a time, about 6,000 a second."
    )
    table.note(
        "Each idle pool has three members and the LAN preset, and the figure is that of one node. Its samples are "
        "consecutive parts of one run. euforia/gossip can't send a datagram from its port, so it has no echo."
    )

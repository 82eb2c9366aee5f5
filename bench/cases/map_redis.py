"""The map of a web service's workers, beside Redis."""

import random
from contextlib import ExitStack
from functools import partial
from tempfile import TemporaryDirectory

from harness import brokers
from harness.builds import Build, build_plain, c_with_library, each_library
from harness.case import Options
from harness.encryption import OWN_CIPHER, Wire
from harness.programs import OUT, build_available, c_peer
from harness.runs import Command, Figures, Server, interleaved, serving
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost, duration

WORKERS, ENTRIES = 4, 10_000
WRITES = 1200
"""They take 12 s, in which the saver writes a file of this size once."""


def build_map_redis() -> None:
    """Builds the plain library unless it is given, and only this case's peer."""
    build_plain()
    build_available({"Redis": partial(c_peer, "redis", "prices_redis")})


def measure(processes: list[Server], options: Options, reads: int, writes: int, *, is_observed: bool) -> Figures:
    """The first process reads and writes. If that `is_observed`, the second one notes the delays."""

    def cost_of(command: str, count: int) -> tuple[float, float]:
        def usage() -> tuple[float, float]:
            return sum(each.cpu() for each in processes), sum(each.field("io", "write_bytes") for each in processes)

        count, before = options.count(count, 10), usage()
        processes[0].ask(f"{command} {count}")
        after = usage()
        return (after[0] - before[0]) / count, (after[1] - before[1]) / count

    cost_of("fill", ENTRIES)
    # The saves of the fill end during these writes.
    cost_of("write", 200)
    processes[1].ask("delay 0")
    write, disk = cost_of("write", writes)
    delays = processes[1].ask_until("delay 0", lambda noted: noted["count"] > 0 or not is_observed)
    memory = sum(each.proportional() for each in processes)
    figures = {"read": cost_of("read", reads)[0], "write": write, "disk": disk, "memory": memory}
    return figures | ({"delay": delays["delay"]} if delays["count"] else {})


def start(running: ExitStack, wire: Wire, command: Command, roles: list[str]) -> list[Server]:
    """A worker for each role."""
    workers = [running.enter_context(serving(wire.command([*command, role]))) for role in roles]
    for worker in workers:
        wire.check(worker.about["cipher"])
    return workers


def own(options: Options, wire: Wire, build: Build) -> Figures:
    """Workers on a loopback address of their own."""
    address = "127.{}.{}.{}".format(*random.sample(range(1, 255), 3))
    # The system's temporary folder may be in memory.
    with TemporaryDirectory(dir=OUT) as folder, ExitStack() as running:
        command: Command = [c_with_library("prices", build), address, f"{folder}/bench.map"]
        roles = ["observes" if number == 1 else "quiet" for number in range(WORKERS)]
        return measure(start(running, wire, command, roles), options, 500_000, WRITES, is_observed=True)


def redis(options: Options, wire: Wire, publishes: bool) -> Figures:
    """Its costs have no cycle longer than a second, so fewer writes are enough."""
    program = c_peer("redis", "prices_redis")
    with TemporaryDirectory(dir=OUT) as folder, ExitStack() as running:
        server = running.enter_context(
            brokers.running("redis", "--appendonly", "yes", "--dir", folder, with_tls=wire.is_encrypted)
        )
        command: Command = [program, server.port, "publishes" if publishes else "stores"]
        roles = ["subscribes" if publishes and number else "quiet" for number in range(WORKERS)]
        clients = start(running, wire, command, roles)
        return measure([*clients, server], options, 10_000, WRITES // 4, is_observed=publishes)


def map_redis(table: Table, options: Options) -> None:
    """four workers that share a saved map, from C"""
    for is_encrypted in (True, False):
        beside_redis(table, options, is_encrypted)
    add_notes(table)


def beside_redis(table: Table, options: Options, is_encrypted: bool) -> None:
    """The rows with encryption on both sides, or on neither."""
    name, wire = brokers.with_version("Redis", "redis"), Wire(is_encrypted)
    storing, publishing = (
        (f"{name} with TLS", f"{name} with TLS and PUBLISH") if is_encrypted else (name, f"{name} with PUBLISH")
    )
    contenders = each_library("gossip", partial(own, options, Wire(is_encrypted)))
    contenders |= {storing: partial(redis, options, wire, False), publishing: partial(redis, options, wire, True)}
    samples = interleaved(contenders, options.rounds(HEADLINE_SAMPLES))
    load, micros = f"{WORKERS} workers share a map" + ", encrypted" * is_encrypted, cost("µs", 1e6)
    for figure, unit, key, peer in (
        ("CPU time per read", micros, "read", storing),
        ("CPU time per write", micros, "write", storing),
        ("CPU time per write that reaches all", micros, "write", publishing),
        ("until another has a write", duration(), "delay", publishing),
        ("memory of the host", cost("MiB", 1 / (1 << 20)), "memory", storing),
        ("bytes to the disk per write", cost(), "disk", storing),
    ):
        table.add(f"{load}: {figure}", unit, samples, key, peer, settings=wire.cipher())
        if peer == storing and key != "disk":
            table.headline()


def add_notes(table: Table) -> None:
    """The conditions of the rows."""
    table.note(
        f"The map has {ENTRIES:,} values of 100 bytes. One worker writes 100 of them a second, and then reads without a "
        "pause. CPU time, memory (PSS) and bytes are those of all processes, including Redis's server. Both sides use "
        "loopback, and sync once a second: this library with `map_file`, and Redis with `appendonly`. In the encrypted "
        f"rows, this library uses {OWN_CIPHER}. Neither side encrypts its file."
    )
    table.note(
        "Each worker of this library holds the whole map, and receives each write. Redis holds one copy, so a read there "
        "always sees a write that has returned. With PUBLISH, it also sends each write to the other workers. Redis's "
        "bytes include no rewrite of its log, which is too rare for this load."
    )

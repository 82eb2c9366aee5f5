"""Plain nodes and cold starts, with the same work in C, C++ and Python. bench/c/nodes.h has the programs' dialogue."""

import base64
import random
import secrets
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp

from harness.builds import MODULE, Build, build_plain, c_with_library, each_build, each_library, python_with_library
from harness.case import Options
from harness.ports import free_port
from harness.programs import OUT, Broken, build_available
from harness.runs import Command, Figures, Server, interleaved, serving
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import duration

C, CPP, PYTHON = "C", "C++", "Python"
SMALL_VALUE, LARGE_VALUE = 100, 64_000
# Large values go to few keys, so that they fit in the map.
LARGE_KEYS = 10
KINDS = {"plain": "plain nodes", "worker": "workers"}

FIRST = {"first": "the first plain node without a key: time until ready"}
SECOND = {"second": "a second plain node without a key, {map}: time until ready"}
WITH_FILE = {
    "put": "a plain node with a file, {map}: put of 100 bytes",
    "large put": "a plain node with a file, {map}: put of 64 kB",
    "get": "a plain node with a file, {map}: get",
    "leave": "a plain node with a file, {map}: leave",
    "restart": "a plain node with a file, {map}: restart until ready",
}


def program(language: str, build: Build) -> Command:
    if language == PYTHON:
        return python_with_library("nodes_peer.py", build)
    return [c_with_library("nodes" if language == C else "nodes_cpp", build)]


def each_language[T](measure: Callable[[str, Build], T]) -> dict[str, Callable[[], T]]:
    in_c = each_library(C, partial(measure, C)) | each_library(CPP, partial(measure, CPP))
    return in_c | each_build(PYTHON, partial(measure, PYTHON), MODULE)


def build_nodes() -> None:
    """Builds the plain library and module unless they are given, and the program of each contender."""
    build_plain()
    build_available(each_language(program))


def ask_all(servers: list[Server], line: str) -> list[Figures]:
    """Lets them work at the same time."""
    for server in servers:
        server.send(line)
    return [server.receive() for server in servers]


class Hosts:
    """Hosts with loopback addresses of their own. With a `folder` they have files, which outlast their processes."""

    def __init__(self, command: Command, kind: str, entries: int, count: int, folder: Path | None = None) -> None:
        self.entries = entries
        network, port = "127.{}.{}".format(*random.sample(range(1, 255), 2)), free_port()
        addresses = [f"{network}.{number + 1}" for number in range(count)]
        # Nodes without a key share a generated one with all others that have their label.
        label, key = f"bench-{secrets.token_hex(4)}", base64.b64encode(secrets.token_bytes(32))
        self.commands: list[Command] = []
        for address in addresses:
            map_file = key_file = seeds = ""
            if folder:
                home = Path(mkdtemp(dir=folder))
                map_file = str(home / "bench.map")
                if count > 1:
                    key_file, seeds = str(home / "bench.key"), ",".join(addresses)
                    Path(key_file).touch(0o600)
                    Path(key_file).write_bytes(key)
            elif address != addresses[0]:
                seeds = addresses[0]
            self.commands.append([*command, kind, label, address, str(port), str(entries), map_file, key_file, seeds])

    @contextmanager
    def running(self) -> Iterator[list[Server]]:
        """A process on each host, which hasn't opened its node yet."""
        with ExitStack() as stack:
            yield [stack.enter_context(serving(command)) for command in self.commands]

    def check(self, servers: list[Server]) -> None:
        for server in servers:
            if (found := server.ask("count")["entries"]) != self.entries:
                raise Broken(f"a node has {found} of {self.entries} entries")

    def run_once(self) -> None:
        """Leaves all entries in each host's file."""
        with self.running() as servers:
            ask_all(servers, "open")
            servers[0].ask("fill")
            for server in servers:
                server.ask_until("count", lambda answer: answer["entries"] == self.entries)
            self.check(servers)
            ask_all(servers, "leave")


def without_key(hosts: Hosts) -> Figures:
    with hosts.running() as (first, second):
        figures = {"first": first.ask("open")["seconds"]}
        first.ask("fill")
        figures["second"] = second.ask("open")["seconds"]
        hosts.check([second])
    return figures


def with_file(options: Options, hosts: Hosts) -> Figures:
    with hosts.running() as [node]:

        def per_call(name: str, calls: int, *more: int) -> float:
            return node.ask(" ".join(map(str, [name, calls, *more])))["seconds"] / calls

        figures = {"restart": node.ask("open")["seconds"]}
        hosts.check([node])
        figures["get"] = per_call("get", options.count(100_000, 100))
        figures["put"] = per_call("put", options.count(2_000, 20), hosts.entries, SMALL_VALUE)
        figures["large put"] = per_call("put", options.count(200, 2), LARGE_KEYS, LARGE_VALUE)
        # The map gets its former size back, and the leave has changes to save.
        per_call("put", LARGE_KEYS, LARGE_KEYS, SMALL_VALUE)
        figures["leave"] = node.ask("leave")["seconds"]
    return figures


def cold_start(hosts: Hosts) -> Figures:
    with hosts.running() as servers:
        answers = ask_all(servers, "open")
        if not all(answer["has_joined"] for answer in answers):
            raise Broken("a node was ready without the other hosts")
        hosts.check(servers)
        ask_all(servers, "leave")
    return {"ready": max(answer["seconds"] for answer in answers)}


def compare(
    table: Table, options: Options, rows: dict[str, str], entries: int, measure: Callable[[str, Build], Figures]
) -> None:
    """Runs the languages in turns, and adds the rows of each."""
    samples = interleaved(each_language(measure), options.rounds(HEADLINE_SAMPLES))
    for key, figure in rows.items():
        for language in (C, CPP, PYTHON):
            name = f"{language}: {figure.format(map=f'{entries:,} entries')}"
            table.add(name, duration(), samples, key, "" if language == C else C, own=language)


def with_map(table: Table, options: Options, entries: int, is_first: bool, folder: Path) -> None:
    """The rows for one size of the map."""

    @cache
    def used(kind: str, count: int, language: str, build: Build) -> Hosts:
        hosts = Hosts(program(language, build), kind, entries, count, folder)
        hosts.run_once()
        return hosts

    def fresh(language: str, build: Build) -> Figures:
        return without_key(Hosts(program(language, build), "plain", entries, 2))

    def restarted(language: str, build: Build) -> Figures:
        return with_file(options, used("plain", 1, language, build))

    def together(kind: str, language: str, build: Build) -> Figures:
        return cold_start(used(kind, 3, language, build))

    # The first node has no map yet, so one row is enough.
    compare(table, options, FIRST | SECOND if is_first else SECOND, entries, fresh)
    compare(table, options, WITH_FILE, entries, restarted)
    for kind, name in KINDS.items():
        rows = {"ready": f"a cold start of three hosts with {name}, {{map}}: time until the slowest is ready"}
        compare(table, options, rows, entries, partial(together, kind))


def nodes(table: Table, options: Options) -> None:
    """plain nodes and cold starts, from C, C++ and Python"""
    OUT.mkdir(parents=True, exist_ok=True)
    sizes = [20] if options.short else [100, 100_000]
    for entries in sizes:
        # The system's temporary folder may be in memory.
        with TemporaryDirectory(dir=OUT) as folder:
            with_map(table, options, entries, entries == sizes[0], Path(folder))
    table.note(
        "A plain node is one that the program creates itself. Each node is a process, and measures from the node's creation, "
        "so the start of the process and Python's `import gossip` don't count. Entries have 100 equal bytes. "
        "A pool without a key generates one, so all traffic is encrypted."
    )
    table.note(
        "A node with a file is alone. Its puts overwrite entries, and its leave saves the last of them. "
        "A sample of puts or gets is the mean of consecutive calls."
    )
    table.note(
        "In a cold start, each host has a loopback address, a map file, a key file, and all three hosts as seeds. "
        "They have left together before, with the same entries."
    )

"""The command `gossip` beside redis-cli: short commands, and those with many lines of output."""

import os
import subprocess
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from time import monotonic, sleep

from harness.brokers import with_version
from harness.builds import COMMAND, PLAIN
from harness.case import Options
from harness.programs import Missing, check_wanted
from harness.runs import TIMEOUT, Command, Figures, Server, gist
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost
from map_peer import APP, HASH, SUBJECT

from .python_map import settled
from .short_commands import short_commands
from .stores import Group, beside_redis, build_stores


def build_command() -> None:
    """Builds the plain command unless its folder is given, and what the workers and Redis's clients need."""
    build_stores()
    if not PLAIN.folder:
        PLAIN.file(COMMAND)


def command(table: Table, options: Options) -> None:
    """short commands, dumps and subscriptions of the command"""
    peer, rounds, unit = with_version("redis-cli", "redis"), options.rounds(HEADLINE_SAMPLES), cost("µs", 1e6)
    short_commands(table, options, peer, rounds)
    entries = options.count(50_000, 50)
    samples = beside_redis(partial(dump, options, entries), peer, rounds, is_saved=True, file=COMMAND)
    table.add(f"`gossip map --dump` of {entries:,} entries: CPU time per entry", unit, samples, "cpu", peer)
    samples = beside_redis(partial(subscribe, options.count(20_000, 50)), peer, rounds, file=COMMAND)
    table.add("`gossip subscribe`: CPU time per line", unit, samples, "cpu", peer)
    table.note(
        "Values and publications have 100 bytes, and the output goes to a file. Dumps and subscriptions join a worker with `--app`. "
        "This library has a key, and Redis no encryption."
    )
    table.note(
        "A dump's CPU time includes the command's start, and the worker or Redis's server. redis-cli runs `--json hgetall`, "
        "whose output lacks writers and times. For a subscription only the command counts, while a Python process "
        "publishes as fast as it can, one call after the other."
    )


def command_line(group: Group, own: list[str], of_redis: list[str]) -> Command:
    """The command of the group's contender."""
    if group.build:
        return [group.build.file(COMMAND), *own, "--app", APP]
    assert group.server
    check_wanted("redis", "redis-cli")
    return ["redis-cli", "-p", group.server.port, *of_redis]


def dump(options: Options, entries: int, group: Group) -> Figures:
    settled(group, options, entries)
    arguments = command_line(group, ["map", "--dump"], ["--json", "hgetall", HASH])
    with TemporaryDirectory() as folder, open(path := Path(folder, "dump"), "wb") as output:

        def work() -> None:
            ended = subprocess.run(
                arguments, stdout=output, stderr=subprocess.PIPE, text=True, timeout=TIMEOUT, env=group.environment()
            )
            if ended.returncode != 0:
                raise Missing(f"exit status {ended.returncode}: {gist(ended.stderr)}")

        seconds = group.cpu_of(work)
        if (found := path.read_bytes().count(b'"item/')) != entries:
            raise Missing(f"the dump has {found} of {entries} entries")
    return {"cpu": seconds / entries}


def subscribe(count: int, group: Group) -> Figures:
    [publisher] = group.clients
    arguments = command_line(group, ["subscribe", SUBJECT], ["subscribe", SUBJECT])
    with (
        TemporaryDirectory() as folder,
        open(path := Path(folder, "lines"), "wb") as output,
        subprocess.Popen(
            arguments, stdout=output, stderr=subprocess.DEVNULL, text=True, env=group.environment()
        ) as process,
    ):
        reader, deadline = Server(process, {"addr": ""}), monotonic() + TIMEOUT

        def has_printed(number: int) -> bool:
            if process.poll() is not None or monotonic() > deadline:
                raise Missing(f"it has not printed publication {number}")
            sleep(0.02)
            with path.open("rb") as lines:
                lines.seek(max(0, os.path.getsize(path) - 101))
                return lines.read() == b"%0100d\n" % number

        try:
            while not has_printed(0):
                publisher.ask("publish 0 1")
            before = reader.cpu()
            publisher.ask(f"publish 1 {count}")
            while not has_printed(count):
                pass
            seconds = reader.cpu() - before
        finally:
            process.kill()
        if b"publications lost" in path.read_bytes():
            raise Missing("it has lost publications")
    return {"cpu": seconds / count}

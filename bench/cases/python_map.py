"""The operations of Python's map that concern many entries, beside redis-py."""

from functools import partial
from time import sleep

from harness.case import Options
from harness.runs import Figures
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost

from .stores import REDIS_PY, Group, await_size, beside_redis, fill

SETTLE = 1.0
"""Seconds after a fill, in which it is acknowledged and saved."""


def python_map(table: Table, options: Options) -> None:
    """many entries of the map, from Python"""
    rounds, unit = options.rounds(HEADLINE_SAMPLES), cost("µs", 1e6)

    count = options.count(5000, 50)
    samples = beside_redis(partial(clear, options, count), REDIS_PY, rounds, clients=4, is_saved=True)
    table.add(f"Python: `clear` of {count:,} saved entries: CPU time per entry", unit, samples, "clear", REDIS_PY)

    count = options.count(10_000, 50)
    samples = beside_redis(partial(watch, options, count), REDIS_PY, rounds, clients=2)
    table.add(f"Python: a watch of {count:,} entries: CPU time per change", unit, samples, "watch", REDIS_PY)

    samples = beside_redis(partial(read, options, count), REDIS_PY, rounds)
    table.add(f"Python: `entries` of {count:,}: CPU time per entry", unit, samples, "entries", REDIS_PY)
    table.add(f"Python: `popitem` of {count:,} entries: CPU time", unit, samples, "pop", REDIS_PY)
    table.note(
        "The values have 100 bytes. CPU time is that of all processes, including Redis's server: four workers for `clear`, "
        "a writer and a watcher for the watch, and otherwise one worker. This library has a key, and Redis no encryption."
    )
    table.note(
        "Redis keeps the entries in a hash, and redis-py parses with hiredis. `clear` is `HKEYS` and `HDEL`, with "
        "`appendonly`. `entries` is `HGETALL`, and `popitem` is `HRANDFIELD`, and then `HGET` and `HDEL` in one round trip. "
        "For the watch, the writer publishes each change, and the watcher applies it to a `dict`. This library's watch "
        "yields a new list of all entries instead. There are 100 changes a second."
    )


def settled(group: Group, options: Options, entries: int) -> None:
    fill(group, entries)
    sleep(options.of(SETTLE, 0))


def clear(options: Options, entries: int, group: Group) -> Figures:
    """It ends when all processes have the empty map."""
    settled(group, options, entries)

    def work() -> None:
        group.clients[0].ask("clear")
        await_size(group, 0)

    return {"clear": group.cpu_of(work) / entries}


def watch(options: Options, entries: int, group: Group) -> Figures:
    """It ends when the watcher has the last change."""
    writer, watcher = group.clients
    changes = options.count(100, 3)
    settled(group, options, entries)
    watcher.ask("watch")

    def work() -> None:
        writer.ask(f"change {changes}")
        watcher.ask(f"await_change {changes}")

    return {"watch": group.cpu_of(work) / changes}


def read(options: Options, entries: int, group: Group) -> Figures:
    [client], lists, pops = group.clients, options.count(20, 2), entries // 10
    settled(group, options, entries)
    return {
        "entries": group.cpu_of(lambda: client.ask(f"list_all {lists}")) / (lists * entries),
        "pop": group.cpu_of(lambda: client.ask(f"pop {pops}")) / pops,
    }

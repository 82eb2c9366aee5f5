"""`gossip map --set`, `--delete` and `--load`."""

import argparse
import base64
import os
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from ..config.settings import duration
from ..dashboard.entries import VALUE_MAX, room_of
from ..output.terminal import clean, complain
from ..status import USAGE, Failure
from .client import Agent
from .commands import done, read_input
from .saved_map import SavedEntry, read_saved_map

__all__ = ["delete", "load", "set_entry"]

BATCH_ROOM = 256 << 10
"""The room in the map that the entries of one request need, unless there is only one. Their JSON is at most six times
as long, which the agent accepts."""


def set_entry(agent: Agent, arguments: argparse.Namespace) -> int:
    """`gossip map --set`"""
    ttl = None if arguments.ttl is None else duration(arguments.ttl, "--ttl")
    value = _value(arguments)
    if len(value) > VALUE_MAX:
        raise Failure(f"the value is longer than {VALUE_MAX} bytes; store a link to the data instead", USAGE)
    # A short request comes first: an agent that denies access wouldn't read a long one.
    pool = agent.command("room", pool=arguments.pool)["pool"]
    answer = agent.command("set", pool=pool, key=arguments.set, data=_base64(value), ttl=ttl)
    expiry = "" if ttl is None else f", for {ttl:g} s"
    return done(arguments, answer, f"set {clean(answer['key'])} to {answer['bytes']} bytes in pool {pool}{expiry}")


def _value(arguments: argparse.Namespace) -> bytes:
    if arguments.file is not None:
        if arguments.prefix is not None:
            raise Failure("give either a value or --file", USAGE)
        with _opened(arguments.file) as read:
            return read(VALUE_MAX + 1)
    if arguments.prefix == "-":
        return read_input(VALUE_MAX + 1)
    if arguments.prefix is not None:
        return os.fsencode(arguments.prefix)
    # `--set KEY=VALUE`, or a shell variable that is unset, must not write an empty value.
    value = b"" if sys.stdin.isatty() or "=" in arguments.set else read_input(VALUE_MAX + 1)
    if not value:
        raise Failure("the value is missing; use --set KEY VALUE, --file FILE, or - for standard input", USAGE)
    return value


def delete(agent: Agent, arguments: argparse.Namespace) -> int:
    """`gossip map --delete`"""
    answer = agent.command("delete", pool=arguments.pool, key=arguments.delete)
    return done(arguments, answer, f"deleted {clean(answer['key'])} in pool {answer['pool']}")


def load(agent: Agent, arguments: argparse.Namespace) -> int:
    """`gossip map --load`. It writes nothing unless the whole file is valid and fits."""
    name = "standard input" if arguments.load == "-" else arguments.load
    largest = agent.command("room", pool=arguments.pool, largest=True)["map_size"]
    with _opened(arguments.load) as read:
        saved = read_saved_map(read, name, largest)
    if not saved.entries and not saved.own:
        complain(f"warning: {name} has no entries; the map was empty, or saving it has failed")
    room = agent.command("room", pool=saved.pool if arguments.pool is None else arguments.pool)
    pool = room["pool"]
    batches = list(_batches(saved.entries))
    _check_room(agent, pool, batches, room["free"])
    result = {"pool": pool, "loaded": 0, "expired": 0, "own": saved.own}
    for batch in batches:
        entries = [{"key": each.key, "data": _base64(each.value), "expires": each.expires} for each in batch]
        try:
            answer = agent.command("load", pool=pool, entries=entries)
        except Failure as failure:
            progress = f"at least {result['loaded']} of {len(saved.entries)} entries were loaded"
            raise Failure(f"{failure}; {progress}, and it is safe to load the file again", failure.status) from None
        result["loaded"] += answer["loaded"]
        result["expired"] += answer["expired"]
    skipped = [f"{result[kind]} {kind}" for kind in ("expired", "own") if result[kind]]
    rest = f"; skipped {' and '.join(skipped)}" if skipped else ""
    return done(arguments, result, f"loaded {result['loaded']} entries into pool {pool}{rest}")


def _check_room(agent: Agent, pool: int, batches: Sequence[Sequence[SavedEntry]], free: int) -> None:
    if sum(room_of(each.key, len(each.value)) for batch in batches for each in batch) <= free:
        return
    # Entries that replace others need less, and those that have expired need none.
    needed = 0
    for batch in batches:
        entries: list[dict[str, Any]] = [{"key": e.key, "size": len(e.value), "expires": e.expires} for e in batch]
        needed += agent.command("room", pool=pool, entries=entries)["needed"]
    if needed > free:
        raise Failure(
            f"the entries need {needed} more bytes, and the map of pool {pool} has {free} free; "
            "delete entries or raise map_size; nothing was loaded"
        )


def _batches(entries: Sequence[SavedEntry]) -> Iterator[list[SavedEntry]]:
    batch: list[SavedEntry] = []
    room = 0
    for entry in entries:
        needed = room_of(entry.key, len(entry.value))
        if batch and room + needed > BATCH_ROOM:
            yield batch
            batch, room = [], 0
        batch.append(entry)
        room += needed
    if batch:
        yield batch


@contextmanager
def _opened(path: str) -> Iterator[Callable[[int], bytes]]:
    """A function that reads so many bytes from a file or, for `-`, from standard input."""
    if path == "-":
        yield read_input
        return
    try:
        with open(path, "rb") as file:
            yield file.read
    except OSError as error:
        raise Failure(f"{path} cannot be read: {(error.strerror or str(error)).lower()}", USAGE) from None


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode()

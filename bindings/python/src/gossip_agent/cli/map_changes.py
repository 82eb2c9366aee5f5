"""`gossip map --set`, `--delete` and `--load`."""

import argparse
import base64
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from ..config.settings import duration
from ..daemon.map_room import Need, Room
from ..dashboard.entries import INCOMPLETE, VALUE_MAX, room_of
from ..output.terminal import clean, complain
from ..status import USAGE, Failure
from .client import Agent
from .commands import done, read_input
from .saved_map import SavedEntry, SavedMap, read_saved_map

__all__ = ["delete", "load", "set_entry", "warn_if_incomplete"]

ENDING = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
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
    warn_if_incomplete(answer)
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
    warn_if_incomplete(answer)
    return done(arguments, answer, f"deleted {clean(answer['key'])} in pool {answer['pool']}")


def warn_if_incomplete(answer: Mapping[str, Any]) -> None:
    """Warns if the agent's response says that its map isn't complete. The field `complete` is optional."""
    if answer.get("complete") is False:
        complain(f"warning: {INCOMPLETE}; if this lasts, check its seeds, map_size and min_members")


def load(agent: Agent, arguments: argparse.Namespace) -> int:
    """`gossip map --load`. It writes nothing unless the whole file is valid and fits."""
    result: dict[str, Any] = {"pool": None, "loaded": 0, "expired": 0}
    with _Signals() as signals:
        try:
            saved = _read_file(agent, arguments)
            room = agent.command("room", pool=saved.pool if arguments.pool is None else arguments.pool)
            result |= {"pool": room["pool"], "own": saved.own, "complete": room.get("complete")}
            _check_room(agent, room, saved.entries)
            signals.defer()
            _write(agent, saved.entries, signals, result)
        except _Interrupted as interrupted:
            raise Failure("interrupted; nothing was loaded", interrupted.status) from None
        finally:
            warn_if_incomplete(result)
    skipped = [f"{result[kind]} {kind}" for kind in ("expired", "own") if result[kind]]
    rest = f"; skipped {' and '.join(skipped)}" if skipped else ""
    return done(arguments, result, f"loaded {result['loaded']} entries into pool {result['pool']}{rest}")


def _read_file(agent: Agent, arguments: argparse.Namespace) -> SavedMap:
    name = "standard input" if arguments.load == "-" else arguments.load
    largest = agent.command("room", pool=arguments.pool, largest=True)["map_size"]
    with _opened(arguments.load) as read:
        saved = read_saved_map(read, name, largest, partial=bool(arguments.partial))
    for warning in saved.warnings:
        complain(f"warning: {warning}")
    if not saved.entries and not saved.own:
        complain(f"warning: {name} has no entries; the map was empty, or saving it has failed")
    return saved


def _write(agent: Agent, entries: Sequence[SavedEntry], signals: "_Signals", result: dict[str, Any]) -> None:
    """Writes the entries in the order of their file, and counts them in `result`. A `Failure` says how far it got."""
    sent = 0
    try:
        for batch in _batches(entries):
            fields = [{"key": each.key, "data": _base64(each.value), "expires": each.expires} for each in batch]
            signals.check()
            sent += len(batch)
            answer = agent.command("load", pool=result["pool"], entries=fields)
            result["loaded"] += answer["loaded"]
            result["expired"] += answer["expired"]
            result["complete"] = answer.get("complete")
    except (Failure, _Interrupted) as error:
        confirmed = result["loaded"] + result["expired"]
        progress = f"{result['loaded']} of {len(entries)} entries were loaded"
        if confirmed:
            progress += f", up to the key {entries[confirmed - 1].key!r}"
        if sent > confirmed:
            progress += f", and possibly up to {sent - confirmed} more"
        raise Failure(f"{error}; {progress}; it is safe to load the file again", error.status) from None


class _Interrupted(BaseException):
    """A signal has ended the load."""

    def __init__(self, number: int) -> None:
        super().__init__("interrupted")
        self.status = 128 + number


class _Signals:
    """Turns the signals that end a command into `_Interrupted`."""

    def __init__(self) -> None:
        self._is_deferring = False
        self._deferred: int | None = None

    def __enter__(self) -> "_Signals":
        # `nohup` and shells make a command ignore some of them.
        numbers = (number for number in ENDING if signal.getsignal(number) != signal.SIG_IGN)
        is_main = threading.current_thread() is threading.main_thread()
        self._before = {number: signal.signal(number, self._on_signal) for number in numbers if is_main}
        return self

    def __exit__(self, *error: object) -> None:
        for number, handler in self._before.items():
            signal.signal(number, handler)

    def defer(self) -> None:
        """From now on a signal waits for `check`, so that the running request ends with a known result.

        A second Ctrl-C doesn't wait.
        """
        self._is_deferring = True

    def check(self) -> None:
        """Raises if a signal is waiting."""
        if self._deferred is not None:
            raise _Interrupted(self._deferred)

    def _on_signal(self, number: int, _frame: object) -> None:
        if not self._is_deferring or (self._deferred is not None and number == signal.SIGINT):
            raise _Interrupted(number)
        self._deferred = number


def _check_room(agent: Agent, answer: Mapping[str, Any], entries: Sequence[SavedEntry]) -> None:
    if sum(room_of(each.key, len(each.value)) for each in entries) <= answer["free"]:
        return
    # Entries that replace others need less, and those that have expired need none.
    need = Need()
    for batch in _batches(entries):
        sizes = [{"key": each.key, "size": len(each.value), "expires": each.expires} for each in batch]
        answer = agent.command("room", pool=answer["pool"], entries=sizes)
        need += Need(answer["needed"], answer.get("reclaimed", 0))
    # Not every agent sends `live` and `deletions`.
    live = answer.get("live", answer["map_size"] - answer["free"])
    if lack := Room(answer["pool"], answer["map_size"], live, answer.get("deletions", 0)).lack(need):
        raise Failure(f"{lack}; nothing was loaded")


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

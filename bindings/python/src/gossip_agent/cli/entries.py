"""`gossip map`: lists or dumps the shared map, prints one value, or passes a change on."""

import argparse
import base64
import json
import os
import stat
import sys
from collections.abc import Iterable
from functools import partial
from pathlib import Path
from typing import Any

from ..config.files import decode
from ..dashboard.entries import INCOMPLETE, PAGE_MAX
from ..output.files import replace_file
from ..output.table import print_table
from ..output.terminal import complain
from ..status import DONE, FAILED, REFUSED, USAGE, Failure
from . import map_changes
from .client import Agent, agent_of
from .commands import lines_of
from .saved_map import numbered

__all__ = ["run"]

HEAD = ("key", "kind", "writer", "written", "expires", "bytes", "value")
LIMIT = 1000
"""Rows of a table, unless `--limit` is given."""
BLANK_MAX = 4096
"""Bytes above which a former dump is kept without reading it."""


def run(arguments: argparse.Namespace) -> int:
    """A listing fails if no entry matches."""
    _check_options(arguments)
    agent = agent_of(arguments)
    if arguments.get is not None:
        return _get(agent, arguments)
    if arguments.set is not None:
        return map_changes.set_entry(agent, arguments)
    if arguments.delete is not None:
        return map_changes.delete(agent, arguments)
    if arguments.load is not None:
        return map_changes.load(agent, arguments)
    if arguments.dump:
        return _dump(agent, arguments)
    if arguments.json:
        return _list_whole(agent, arguments)
    return _list_previews(agent, arguments)


def _check_options(arguments: argparse.Namespace) -> None:
    for option, needs in (("member", "get"), ("ttl", "set"), ("partial", "load")):
        if getattr(arguments, option) is not None and getattr(arguments, needs) is None:
            raise Failure(f"--{option} requires --{needs}", USAGE)
    if arguments.file is not None and arguments.set is None and not arguments.dump:
        raise Failure("--file requires --set or --dump", USAGE)
    for option in ("get", "delete", "load"):
        if getattr(arguments, option) is not None and arguments.prefix:
            raise Failure(f"give either a prefix or --{option}", USAGE)
    for option in ("set", "delete", "load", "file"):
        if getattr(arguments, option) == "":
            raise Failure(f"--{option} is blank; give it a value", USAGE)
    if arguments.limit is not None and arguments.limit < 1:
        raise Failure(f"--limit is {arguments.limit}, must be 1 or more", USAGE)
    if arguments.limit is not None and (arguments.dump or arguments.load is not None):
        raise Failure("--dump and --load take all entries; leave out --limit", USAGE)


def _dump(agent: Agent, arguments: argparse.Namespace) -> int:
    """Saves the shared entries, or fails: a file that lacks some would be taken for a backup."""
    head, entries = agent.snapshot(pool=arguments.pool, prefix=arguments.prefix)
    if not head["values"]:
        raise Failure("reading values requires the control socket or the token", REFUSED)
    if not head["complete"]:
        advice = "check its seeds, map_size and min_members, or use --json for what it has"
        if head["total"] == 0:
            advice = f"an agent without seeds has no map until the first write or join; otherwise {advice}"
        raise Failure(f"{INCOMPLETE}; {advice}")
    shared = [text for text, entry in entries if not entry["own"]]
    if not shared:
        # This isn't a failure, because a healthy map can be empty too.
        which = " with this prefix" if arguments.prefix else ""
        complain(f"warning: the dump is empty, because pool {head['pool']} has no shared entry{which}")
    lines = numbered(shared)
    if arguments.file in (None, "-"):
        sys.stdout.writelines(lines)
    else:
        _save(arguments.file, (line.encode() for line in lines), is_empty=not shared)
    return DONE


def _save(path: str, lines: Iterable[bytes], *, is_empty: bool) -> None:
    try:
        status = os.stat(path) if os.path.exists(path) else None
        if status is None or stat.S_ISREG(status.st_mode):
            # Write through a symbolic link instead of replacing it.
            target = Path(os.path.realpath(path))
            must_keep = is_empty and status is not None and not _is_blank(target, status)
            replace_file(target, lines, status, partial(_keep_previous, target) if must_keep else None)
        else:
            with open(path, "wb") as file:
                file.writelines(lines)
    except OSError as error:
        raise Failure(f"{path} cannot be written: {(error.strerror or str(error)).lower()}") from None


def _is_blank(file: Path, status: os.stat_result) -> bool:
    """An editor may have added a line ending or a byte order mark to an empty dump."""
    try:
        return status.st_size <= BLANK_MAX and not decode(file.read_bytes(), "replace").strip()
    except OSError:
        return status.st_size == 0


def _keep_previous(file: Path) -> None:
    """The map may just have been lost, and this file may be its only backup."""
    previous = f"{file}.previous"
    try:
        os.replace(file, previous)
    except OSError as error:
        why = (error.strerror or str(error)).lower()
        raise Failure(f"{file} was not replaced, because it cannot be renamed to {previous}: {why}") from None
    complain(f"warning: the former dump is now in {previous}")


def _list_whole(agent: Agent, arguments: argparse.Namespace) -> int:
    limit = None if arguments.limit is None else min(arguments.limit, 1 << 31)
    head, entries = agent.snapshot(pool=arguments.pool, prefix=arguments.prefix, limit=limit)
    map_changes.warn_if_incomplete(head)
    sys.stdout.writelines(numbered(text for text, _ in entries))
    return _conclude(head, head["count"])


def _list_previews(agent: Agent, arguments: argparse.Namespace) -> int:
    entries: list[dict[str, Any]] = []
    most, is_complete = arguments.limit or LIMIT, True
    while True:
        limit = min(most - len(entries), PAGE_MAX)
        page = agent.entries(pool=arguments.pool, prefix=arguments.prefix, start=len(entries), limit=limit)
        entries += page["entries"]
        is_complete &= page["complete"]
        if len(page["entries"]) < limit or len(entries) == most:
            break
    # The warning comes first, because a reader such as `head` may end the command.
    map_changes.warn_if_incomplete({"complete": is_complete})
    if arguments.json:
        objects = (json.dumps({"pool": page["pool"], **entry}, separators=(",", ":")) for entry in entries)
        sys.stdout.writelines(numbered(objects))
    else:
        print_table(HEAD, [_cells(entry) for entry in entries], ["plain"] * len(entries))
    return _conclude(page, len(entries))


def _conclude(page: dict[str, Any], count: int) -> int:
    """Says what a listing lacks, and returns its exit status."""
    if page["total"] > count:
        complain(f"showing {count} of {page['total']} entries; give a prefix or a higher --limit")
    if not page["values"]:
        complain("values are hidden: reading them requires the control socket or the token")
    return DONE if count else FAILED


def _cells(entry: dict[str, Any]) -> list[str]:
    times = [f"{time[:19]}Z" if time else "-" for time in (entry["written"], entry["expires"])]
    value = (entry["text"] or "") + ("..." if entry["shortened"] else "")
    return [entry["key"], "own" if entry["own"] else "shared", entry["writer"], *times, str(entry["size"]), value]


def _get(agent: Agent, arguments: argparse.Namespace) -> int:
    pool = agent.entries(limit=0)["pool"] if arguments.pool is None else arguments.pool
    answer = agent.command("get", pool=pool, key=arguments.get, member=arguments.member)
    map_changes.warn_if_incomplete(answer)
    value = base64.b64decode(answer["data"])
    if arguments.json:
        print(json.dumps(answer, separators=(",", ":")))
    elif sys.stdout.isatty():
        print(lines_of(value.decode("utf-8", "backslashreplace")))
    else:
        sys.stdout.buffer.write(value)
    return DONE

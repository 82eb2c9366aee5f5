"""`gossip watch`: a live table on a terminal, lines of events in a pipe."""

import argparse
import json
import os
import shutil
import signal
import sys
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, NoReturn

from ..output.lines import render, shows_text, without_text
from ..output.table import cut, fit, shown
from ..output.terminal import has_colour, paint
from ..state import GONE, QUIET
from ..status import DONE
from .client import Agent, find
from .commands import HEAD, cells_of, in_order, pools_of, style_of

__all__ = ["run"]

EVENTS = 8
SILENT = (*QUIET, "snapshot")
REDRAW = 0.1
"""Minimum seconds between redraws. The agent sends an event every second."""
ENTER, RESTORE = "\x1b[?1049h\x1b[?25l", "\x1b[?25h\x1b[?1049l"


def run(arguments: argparse.Namespace) -> int:
    """Follows the agent until Ctrl-C. Fails when the agent exits."""
    agent = find(arguments.agent, arguments.token_file)
    events = _follow(agent, arguments.pool)
    if not shows_text(arguments.message_text, arguments.json, sys.stdout):
        events = map(without_text, events)
    if sys.stdout.isatty() and os.environ.get("TERM") != "dumb" and not arguments.json:
        _watch(events, arguments.pool)
    for event in _without_gaps(events):
        if arguments.pool is not None and event.get("pool", arguments.pool) != arguments.pool:
            continue
        if arguments.json and (arguments.all or event["event"] not in SILENT):
            print(json.dumps(event, separators=(",", ":")), flush=True)
        elif event["event"] not in SILENT:
            print(render(event, False, dated=True), flush=True)
    return DONE


def _follow(agent: Agent, pool: int | None) -> Iterator[dict[str, Any]]:
    """Yields events, and reconnects after a disconnection. Raises `Failure` when the agent has exited."""
    while True:
        for event in agent.events():
            if event["event"] == "snapshot":
                # Fails if there is no such pool.
                pools_of(event, pool)
            yield event
        time.sleep(0.2)


def _without_gaps(events: Iterator[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    """Adds the events that were missed between two connections, or their number if the agent no longer has them."""
    published, started, latest = 0, None, list[dict[str, Any]]()
    for event in events:
        yield event
        if event["event"] in QUIET:
            continue
        if event["event"] != "snapshot":
            published += 1
            latest = [*(one for one in latest if one["time"] == event["time"]), event]
            continue
        known = [*event["earlier"], *event["events"]]
        count = event["told"]
        if started is not None:
            # Several events can have the same time; skip those that were already printed.
            since = max((one["time"] for one in latest), default="")
            missed = [one for one in known if one["time"] >= since and one not in latest]
            yield from missed
            missing = count - (published if event["started"] == started else 0) - len(missed)
            if missing > 0:
                text = f"{missing} events are missing: the output was not read fast enough"
                yield {"time": event["time"], "event": "log", "level": "warning", "text": text}
        published, started, latest = count, event["started"], known or latest


class State:
    """A snapshot that events keep up to date."""

    def __init__(self, pool: int | None) -> None:
        self._pool = pool
        self.title = ""
        self.members: dict[tuple[int, str], dict[str, Any]] = {}
        self.events: deque[dict[str, Any]] = deque(maxlen=EVENTS)
        self._gone: dict[tuple[int, str], None] = {}

    def take(self, event: dict[str, Any]) -> None:
        """Applies an event."""
        kind = event["event"]
        if kind == "snapshot":
            self._take_snapshot(event)
        elif kind == "ping":
            if member := self.members.get((event["pool"], event["name"])):
                member["rtt_ms"] = event["smooth_ms"]
        elif kind == "numbers":
            for field in ("udp_blocked", "tcp_blocked"):
                blocked = {(int(id), name) for id, each in event["pools"].items() for name in each.get(field, ())}
                for key, member in self.members.items():
                    member[field] = key in blocked
        elif self._shows(event):
            self.events.append(event)
            if kind in ("join", "update", "restart", "suspect", "refuted", "leave", "fail"):
                key = event["pool"], event["name"]
                # Keep former members in the order of their departure.
                self._gone.pop(key, None)
                self.members[key] = event
                if kind in ("leave", "fail"):
                    self._gone[key] = None
                    self._forget(event["pool"])

    def _shows(self, event: dict[str, Any]) -> bool:
        return self._pool in (None, event.get("pool", self._pool))

    def _forget(self, pool: int) -> None:
        """Forgets the oldest former members, as the agent does."""
        gone = [key for key in self._gone if key[0] == pool]
        for key in gone[:-GONE]:
            del self._gone[key], self.members[key]

    def _take_snapshot(self, snapshot: dict[str, Any]) -> None:
        node = snapshot["node"]
        self.title = f"{node['name']} at {', '.join(node['addresses'])}"
        self.members = {
            (pool["id"], member["name"]): {**member, "pool": pool["id"]}
            for pool in snapshot["pools"]
            if self._pool in (None, pool["id"])
            for member in [*pool["gone"], *pool["members"]]
        }
        gone = ((pool["id"], member["name"]) for pool in snapshot["pools"] for member in pool["gone"])
        self._gone = {key: None for key in gone if key in self.members}
        self.events = deque(filter(self._shows, snapshot["events"]), maxlen=EVENTS)

    def lines(self, size: os.terminal_size, encoding: str, colour: bool) -> list[str]:
        """The screen: members, unhealthy members first, and below them the latest events."""
        columns = size.columns - 1
        rows = in_order(self.members[key] for key in sorted(self.members))
        # Title, head, and two empty lines.
        room = max(size.lines - 5, 2)
        events = [render(event, False) for event in self.events][-max(room // 3, room - len(rows), 1) :]
        room = max(room - len(events), 1)
        more = len(rows) - room
        shown_rows = rows[: room - 1] if more > 0 else rows
        head, *table = fit(HEAD, [cells_of(row) for row in shown_rows], encoding, columns)
        styles = [style_of(row) for row in shown_rows]
        lines = [paint(cut(shown(self.title, encoding), columns, encoding), "strong", colour), ""]
        lines.append(paint(head, "strong", colour))
        lines += [paint(line, style, colour) for line, style in zip(table, styles, strict=True)]
        if more > 0:
            lines.append(f"and {more + 1} more members; see: gossip members")
        lines += ["", *(cut(shown(event, encoding), columns, encoding) for event in events)]
        return lines[: size.lines - 1]


def _watch(events: Iterator[dict[str, Any]], pool: int | None) -> None:
    state, drawn, out = State(pool), 0.0, sys.stdout
    colour = has_colour(out)
    with _screen():
        for event in events:
            state.take(event)
            if time.monotonic() - drawn >= REDRAW:
                lines = state.lines(shutil.get_terminal_size(), out.encoding, colour)
                out.write("\x1b[H" + "".join(f"{line}\x1b[K\n" for line in lines) + "\x1b[J")
                out.flush()
                drawn = time.monotonic()


@contextmanager
def _screen() -> Iterator[None]:
    """Switches to the terminal's alternate screen and hides the cursor. Restores both afterwards, and on Ctrl-Z."""

    def end(number: int, frame: object) -> NoReturn:
        raise SystemExit(128 + number)

    def suspend(number: int, frame: object) -> None:
        # The signal may have interrupted `sys.stdout`, which is not reentrant.
        os.write(sys.stdout.fileno(), RESTORE.encode())
        signal.signal(number, usual_stop)
        signal.raise_signal(number)
        signal.signal(number, suspend)
        os.write(sys.stdout.fileno(), ENTER.encode())

    before, usual_stop = signal.signal(signal.SIGTERM, end), signal.getsignal(signal.SIGTSTP)
    signal.signal(signal.SIGTSTP, suspend)
    sys.stdout.write(ENTER)
    try:
        yield
    finally:
        signal.signal(signal.SIGTSTP, usual_stop)
        sys.stdout.write(RESTORE)
        sys.stdout.flush()
        signal.signal(signal.SIGTERM, before)

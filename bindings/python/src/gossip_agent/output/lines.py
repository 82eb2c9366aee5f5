"""Events as lines: for people, or JSON for programs."""

import json
import queue
import sys
import threading
from contextlib import suppress
from typing import Any, TextIO

from .terminal import clean, has_colour, paint
from .writer import Output

__all__ = ["Lines", "clock", "render", "shows_text", "without_text"]

BACKLOG = 10000

SIGNS = {
    "ready": ("*", "strong"),
    "join": ("+", "good"),
    "refuted": ("+", "good"),
    "leave": ("-", "quiet"),
    "fail": ("x", "bad"),
    "suspect": ("?", "warn"),
    "update": ("~", "news"),
    "restart": ("~", "warn"),
    "conflict": ("!", "bad"),
    "isolated": ("!", "bad"),
    "declared_dead": ("x", "bad"),
    "healed": ("*", "good"),
    "migrated": ("~", "news"),
    "message": (">", "news"),
    "log": (".", "quiet"),
}


def shows_text(message_text: str, as_json: bool, stream: TextIO) -> bool:
    """Whether output shows the start of each message. By default, plain output that may end up in a log does not."""
    return message_text == "always" or (message_text == "auto" and (as_json or stream.isatty()))


def without_text(event: dict[str, Any]) -> dict[str, Any]:
    """The event without the contents of messages. A snapshot has recent events in it."""
    if event["event"] == "snapshot":
        return {
            **event,
            **{name: list(map(without_text, event[name])) for name in ("events", "earlier") if name in event},
        }
    return {**event, "text": ""} if event["event"] == "message" else event


def render(event: dict[str, Any], colour: bool, dated: bool = False) -> str:
    """An event as one line of text. Logs are `dated`, terminals are not."""
    kind = _word(event)
    sign, style = SIGNS.get(kind, ("*", "plain"))
    where = f"pool {event['pool']}" if "pool" in event else ""
    text = f"{clock(event['time'], dated)} {sign} {kind:<12} {where:<8} {clean(_facts(event))}".rstrip()
    return paint(text, style, colour)


def _word(event: dict[str, Any]) -> str:
    """Programs rely on `ready` as the first event. People read that word only once `/readyz` succeeds."""
    if event.get("serving") is False:
        return "starting"
    return "ready" if event["event"] == "serving" else str(event["event"])


def clock(time: str, dated: bool) -> str:
    """The time of an event, in the local time zone."""
    from datetime import datetime

    return datetime.fromisoformat(time).astimezone().strftime("%Y-%m-%d %H:%M:%S" if dated else "%H:%M:%S")


def _facts(event: dict[str, Any]) -> str:
    match event["event"]:
        case "join" | "refuted" | "leave" | "fail" | "suspect" | "update" | "restart":
            return f"{event['name']}  {event['endpoint']}  {event['meta']}".rstrip()
        case "conflict":
            return f"{event['name']} at {event['endpoint']} is also claimed by {event['other']}, which was refused"
        case "isolated":
            return "no other member is reachable; retrying; see: gossip doctor ADDRESS"
        case "declared_dead":
            return "other members had declared this node dead; check whether it was paused or cut off"
        case "healed":
            return f"members back: {event['returned']}, still missing: {event['missing']}"
        case "migrated":
            # The agent writes keys to their file itself, and logs it.
            to_do = "" if event["kind"] == "key" else "; write it to the configuration"
            return f"{event['kind']}: {event['step']}, requested by {event['by']}{to_do}"
        case "message":
            more = "…" if event["text"] and event["size"] > 256 else ""
            return f"{event['size']} bytes from {event.get('sender') or event['source']}  {event['text']}{more}"
        case "log":
            return f"{event['level']}: {event['text']}"
    hidden = ("time", "event", "pool", "serving")
    facts = "  ".join(f"{key} {value}" for key, value in event.items() if key not in hidden and value is not None)
    return f"{facts}  (not ready yet)" if event.get("serving") is False else facts


class Lines:
    """Writes events on its own thread, so that a slow reader delays nothing else."""

    def __init__(self, as_json: bool, stream: TextIO | None = None, message_text: str = "auto") -> None:
        self._json = as_json
        self._stream = stream or sys.stdout
        self._output = Output(self._stream)
        self._shows_text = shows_text(message_text, as_json, self._stream)
        self._colour = has_colour(self._stream)
        self.is_terminal = self._stream.isatty()
        self._queue: queue.Queue[dict[str, Any] | None] = queue.Queue(BACKLOG)
        # Each is counted by one thread.
        self._refused = 0
        self._failed = 0
        self._thread = threading.Thread(target=self._run, name="gossip-lines", daemon=True)
        self._thread.start()

    @property
    def dropped(self) -> int:
        """Lines that were lost to a full queue or a write error."""
        return self._refused + self._failed

    def put(self, event: dict[str, Any]) -> None:
        """Queues an event; drops and counts it if the queue is full."""
        try:
            self._queue.put_nowait(event)
        except queue.Full:
            self._refused += 1

    def close(self, timeout: float = 1.0) -> None:
        """Writes the queued events until the timeout expires."""
        try:
            self._queue.put(None, timeout=timeout)
        except queue.Full:
            return
        self._thread.join(timeout)

    def _run(self) -> None:
        reported, why = 0, ""
        while (event := self._queue.get()) is not None:
            try:
                self._output.write(self._line(event))
            except (OSError, ValueError) as error:
                # A write error must not stop the node.
                self._failed += 1
                why = (getattr(error, "strerror", None) or str(error)).lower()
                continue
            if (dropped := self.dropped) > reported:
                text = f"{dropped - reported} lines dropped: {why or 'the output is not read fast enough'}"
                warning = {"time": event["time"], "event": "log", "level": "warning", "text": text}
                with suppress(OSError, ValueError):
                    self._output.write(self._line(warning))
                    reported, why = dropped, ""

    def _line(self, event: dict[str, Any]) -> str:
        if not self._shows_text:
            event = without_text(event)
        if self._json:
            return json.dumps(event, separators=(",", ":"))
        return render(event, self._colour, dated=not self.is_terminal)

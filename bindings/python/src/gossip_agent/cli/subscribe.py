"""`gossip subscribe`: prints publications as they arrive."""

import argparse
import base64
import json
import select
import sys
from contextlib import suppress
from typing import Any

from ..output.lines import clock
from ..output.terminal import clean, has_colour, paint
from ..status import DONE
from .client import agent_of
from .subjects import quoted, subject_of

__all__ = ["run"]

LOST = "publications lost: this reader was too slow, or a publisher failed or could not reach the agent"


def run(arguments: argparse.Namespace) -> int:
    """Follows a subscription until Ctrl-C, or until the output is closed. Fails when the agent exits."""
    subject = subject_of(arguments.subject, is_prefix=arguments.prefix)
    agent = agent_of(arguments)
    colour, dated = has_colour(sys.stdout), not sys.stdout.isatty()
    for event in agent.subscribe(pool=arguments.pool, subject=subject, prefix=arguments.prefix):
        if event is None:
            if _is_output_closed():
                break
        elif event["event"] == "subscribed":
            what = f"the prefix {quoted(subject)}" if arguments.prefix else quoted(subject)
            with suppress(OSError):
                print(f"subscribed to {what} in pool {event['pool']}", file=sys.stderr, flush=True)
        elif arguments.json:
            text = {"text": _text(event)} if event["event"] == "publication" else {}
            print(json.dumps({**event, **text}, separators=(",", ":")), flush=True)
        elif event["event"] == "publication":
            print(f"{clock(event['time'], dated)} > {_describe(event)}", flush=True)
        elif event["event"] == "publications_lost":
            print(paint(f"{clock(event['time'], dated)} ! {LOST}", "bad", colour), flush=True)
    return DONE


def _describe(publication: dict[str, Any]) -> str:
    """The headers come before the size, so that data cannot pass for a header."""
    headers = "".join(f" {clean(name)}={quoted(value)}" for name, value in publication["headers"].items())
    origin = f"{publication['size']} bytes from {clean(publication['sender'])}"
    data = f"  {clean(_text(publication))}" if publication["size"] else ""
    return f"{quoted(publication['subject'])}{headers}  {origin}{data}"


def _text(publication: dict[str, Any]) -> str:
    return base64.b64decode(publication["data_base64"]).decode("utf-8", "backslashreplace")


def _is_output_closed() -> bool:
    """Whether the reader of a pipe has exited, as `head` does. A write would show that only at the next publication."""
    poller = select.poll()
    # Errors and hang-ups are reported without being requested (poll(2)).
    poller.register(sys.stdout, 0)
    return bool(poller.poll(0))

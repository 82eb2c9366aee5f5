"""`gossip subscribe`: prints publications as they arrive."""

import argparse
import json
import select
import sys
from binascii import a2b_base64
from contextlib import suppress
from functools import lru_cache
from typing import Any

from ..output.lines import clock
from ..output.terminal import clean, has_colour, paint
from ..status import DONE
from .client import agent_of
from .subjects import quoted, subject_of

__all__ = ["run"]

LOST = "publications lost: this reader was too slow, or a publisher failed or could not reach the agent"

# The events that the agent takes together have the same time.
_clock = lru_cache(maxsize=1)(clock)


def run(arguments: argparse.Namespace) -> int:
    """Follows a subscription until Ctrl-C, or until the output is closed. Fails when the agent exits."""
    subject = subject_of(arguments.subject, is_prefix=arguments.prefix)
    agent = agent_of(arguments)
    colour, dated = has_colour(sys.stdout), not sys.stdout.isatty()
    for events in agent.subscribe(pool=arguments.pool, subject=subject, prefix=arguments.prefix):
        if not events and _is_output_closed():
            break
        lines = []
        for text, event in events:
            if event["event"] == "subscribed":
                what = f"the prefix {quoted(subject)}" if arguments.prefix else quoted(subject)
                with suppress(OSError):
                    print(f"subscribed to {what} in pool {event['pool']}", file=sys.stderr, flush=True)
            elif arguments.json:
                is_publication = event["event"] == "publication"
                lines.append(f'{text[:-1]},"text":{json.dumps(_text(event))}}}' if is_publication else text)
            elif event["event"] == "publication":
                lines.append(f"{_clock(event['time'], dated)} > {_describe(event)}")
            elif event["event"] == "publications_lost":
                lines.append(paint(f"{_clock(event['time'], dated)} ! {LOST}", "bad", colour))
        if lines:
            print("\n".join(lines), flush=True)
    return DONE


def _describe(publication: dict[str, Any]) -> str:
    """The headers come before the size, so that data cannot pass for a header."""
    text = quoted(publication["subject"])
    for name, value in publication["headers"].items():
        text += f" {clean(name)}={quoted(value)}"
    text += f"  {publication['size']} bytes from {clean(publication['sender'])}"
    return f"{text}  {clean(_text(publication))}" if publication["size"] else text


def _text(publication: dict[str, Any]) -> str:
    return a2b_base64(publication["data_base64"]).decode("utf-8", "backslashreplace")


def _is_output_closed() -> bool:
    """Whether the reader of a pipe has exited, as `head` does. A write would show that only at the next publication."""
    poller = select.poll()
    # Errors and hang-ups are reported without being requested (poll(2)).
    poller.register(sys.stdout, 0)
    return bool(poller.poll(0))

"""`gossip request`: calls a topic of a member."""

import argparse
import base64
import json
import sys
from typing import Any

from ..daemon.requests import REQUEST_LONGEST, REQUEST_TIMEOUT
from ..status import DONE, HANDLER_FAILED, IN_DOUBT, NOT_TAKEN, USAGE, Failure
from .client import agent_of
from .commands import lines_of
from .payload import data_of, headers_of

__all__ = ["STATUS_OF", "ask", "print_result", "run"]

STATUS_OF = {"replied": DONE, "failed": HANDLER_FAILED, "not_taken": NOT_TAKEN, "in_doubt": IN_DOUBT}


def run(arguments: argparse.Namespace) -> int:
    """`gossip request`"""
    return print_result(arguments, ask(arguments, "request", to=arguments.to))


def ask(arguments: argparse.Namespace, command: str, **more: Any) -> dict[str, Any]:
    """Sends a command with the topic, the data, the headers and the timeout to the agent."""
    timeout = REQUEST_TIMEOUT if arguments.timeout is None else arguments.timeout
    if not 0 < timeout <= REQUEST_LONGEST:
        raise Failure(f"--timeout is {timeout:g}, must be more than 0 and at most {REQUEST_LONGEST:g} seconds", USAGE)
    if arguments.header:
        more["headers"] = headers_of(arguments.header)
    # Many topics need no data, and on a terminal the command would seem to hang.
    is_empty = arguments.message is None and sys.stdin.isatty()
    data = "" if is_empty else base64.b64encode(data_of(arguments.message, "a request")).decode()
    fields = {"pool": arguments.pool, "topic": arguments.topic, "data": data, "timeout": timeout, **more}
    return agent_of(arguments).command(command, extra_time=timeout, **fields)


def print_result(arguments: argparse.Namespace, answer: dict[str, Any], replied: str = "replied") -> int:
    """Prints the reply: in a pipe its exact bytes, and on a terminal with escapes. Returns the exit status."""
    status = STATUS_OF[answer["result"]]
    if arguments.json:
        print(json.dumps(answer, separators=(",", ":")))
    elif status != DONE:
        raise Failure(answer["error"], status)
    elif sys.stdout.isatty():
        print(lines_of(base64.b64decode(answer["reply_base64"]).decode("utf-8", "backslashreplace").removesuffix("\n")))
        print(f"{replied} in {answer['took_ms']:.1f} ms", file=sys.stderr)
    else:
        sys.stdout.buffer.write(base64.b64decode(answer["reply_base64"]))
    return status

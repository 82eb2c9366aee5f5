"""`gossip call`: calls one server of a topic, or all of them."""

import argparse
import base64
import json
from typing import Any

from ..output.terminal import clean, complain
from ..status import DONE, FAILED, HANDLER_FAILED, IN_DOUBT, NOT_TAKEN, Failure
from .request import STATUS_OF, ask, print_result

__all__ = ["run"]


def run(arguments: argparse.Namespace) -> int:
    """Prints one reply like `gossip request`, or a line for each server."""
    if not arguments.all:
        answer = ask(arguments, "call", key=arguments.key)
        return print_result(arguments, answer, f"{clean(str(answer['to']))} replied")
    answer = ask(arguments, "call", all=True)
    if not answer["results"]:
        raise Failure(f'no member serves the topic "{arguments.topic}"; gossip topics lists the topics', NOT_TAKEN)
    for row in answer["results"]:
        if arguments.json:
            print(json.dumps({"pool": answer["pool"], "topic": answer["topic"], **row}, separators=(",", ":")))
        elif "error" in row:
            complain(row["error"])
        else:
            reply = base64.b64decode(row["reply_base64"]).decode("utf-8", "backslashreplace").removesuffix("\n")
            for line in reply.split("\n"):
                print(f"{clean(row['to'])}: {clean(line)}")
    return _status(answer["results"])


def _status(rows: list[dict[str, Any]]) -> int:
    """`NOT_TAKEN` promises that the command is safe to repeat, so it must hold for every server."""
    statuses = {STATUS_OF[row["result"]] for row in rows}
    if statuses == {NOT_TAKEN}:
        return NOT_TAKEN
    if IN_DOUBT in statuses:
        return IN_DOUBT
    if HANDLER_FAILED in statuses:
        return HANDLER_FAILED
    return FAILED if any("error" in row for row in rows) else DONE

"""`gossip publish`: publishes data to the subscribers of a subject."""

import argparse
import base64
import time
from typing import Any

from ..daemon.publications import NO_SUBJECT, PUBLISH_LONGEST, PUBLISH_TIMEOUT
from ..status import USAGE, Failure
from .client import Agent, Busy, agent_of
from .commands import done
from .payload import data_of, headers_of, input_lines
from .subjects import quoted, subject_of

__all__ = ["run"]

SHORT = 8 << 10
"""Bytes of data that fit the body of any command, together with the subject and the usual headers."""
BATCH = 200
"""The most lines in one request."""
RETRY = 0.1
"""Seconds until a line is offered again to a busy agent."""


def run(arguments: argparse.Namespace) -> int:
    """`gossip publish`"""
    subject, headers = subject_of(arguments.subject), headers_of(arguments.header)
    timeout = PUBLISH_TIMEOUT if arguments.timeout is None else arguments.timeout
    if not 0 < timeout <= PUBLISH_LONGEST:
        raise Failure(f"--timeout is {timeout:g}, must be more than 0 and at most {PUBLISH_LONGEST:g} seconds", USAGE)
    fields = {"pool": arguments.pool, "subject": subject, "headers": headers, "timeout": timeout}
    if arguments.lines:
        return _publish_lines(arguments, fields)
    data = data_of(arguments.message, "a publication")
    agent = agent_of(arguments)
    if len(data) > SHORT:
        # An agent that refuses a long request only says that it is too long.
        _check_access(agent, arguments.pool)
    answer = _publish(agent, data, fields)
    return done(arguments, answer, f"published {len(data)} bytes to {quoted(subject)} in pool {answer['pool']}")


def _publish_lines(arguments: argparse.Namespace, fields: dict[str, Any]) -> int:
    """Stops at the first line that fails, so that subscribers never get a sequence with a gap."""
    if arguments.message not in (None, "-"):
        raise Failure("--lines reads standard input, so leave out DATA", USAGE)
    agent = agent_of(arguments)
    # The first line may come hours later.
    _check_access(agent, arguments.pool)
    pool, count, size = arguments.pool, 0, 0
    try:
        for lines in input_lines():
            while lines:
                more = [base64.b64encode(line).decode() for line in lines[1:BATCH]]
                answer = _publish_when_free(agent, lines[0], {**fields, "more": more})
                published = answer["count"]
                pool, count, size = answer["pool"], count + published, size + sum(map(len, lines[:published]))
                del lines[:published]
    except Failure as failure:
        raise Failure(f"stopped at line {count + 1}: {failure}", failure.status) from None
    answer = {"pool": pool, "subject": fields["subject"], "bytes": size, "lines": count}
    text = f"published {count} {'line' if count == 1 else 'lines'} to {quoted(fields['subject'])}"
    return done(arguments, answer, f"{text} in pool {pool}" if count else text)


def _publish_when_free(agent: Agent, data: bytes, fields: dict[str, Any]) -> dict[str, Any]:
    deadline = time.monotonic() + fields["timeout"]
    while True:
        try:
            return _publish(agent, data, fields)
        except Busy:
            if (left := deadline - time.monotonic() - RETRY) <= 0:
                raise
        fields = {**fields, "timeout": left}
        time.sleep(RETRY)


def _publish(agent: Agent, data: bytes, fields: dict[str, Any]) -> dict[str, Any]:
    return agent.command("publish", extra_time=fields["timeout"], data=base64.b64encode(data).decode(), **fields)


def _check_access(agent: Agent, pool: int | None) -> None:
    """Raises if the agent is too old, denies access, or lacks the pool."""
    try:
        # Without a subject, nothing is published.
        agent.command("publish", pool=pool)
    except Failure as failure:
        if not (isinstance(failure, Busy) or str(failure).endswith(NO_SUBJECT)):
            raise

"""The example that is a member among Serf agents; here two of them play both sides."""

from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import pytest
from support import need

from examples.test_examples import EXAMPLES, Process


@pytest.fixture
def start() -> Iterator[Any]:
    with ExitStack() as stack:

        def start(*arguments: str) -> Process:
            process = Process(str(EXAMPLES / "serf_member.py"), *arguments)
            stack.callback(process.kill)
            return process

        yield start


def test_events_of_serf_reach_every_member_once(start: Any) -> None:
    need("msgpack")
    first = start("first")
    seed = first.says("127.0.0.1").split()[0]
    second = start("second", seed)
    assert second.says("127.0.0.1").endswith("knows 2 members")

    first.tell("good morning")
    first.tell("and good night")

    assert {second.says("chat"), second.says("chat")} == {"chat good morning", "chat and good night"}
    assert second.end() == 0

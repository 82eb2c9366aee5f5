"""The option `--header` of `gossip call` and `gossip request`."""

import json
from pathlib import Path

import gossip
import pytest
from cli import USAGE, StartAgent, run
from conftest import MakeNode
from support import eventually


def test_the_handler_gets_the_headers(agent: StartAgent, make_node: MakeNode) -> None:
    pool = make_node("one").register_pool(gossip.PoolConfig.lan(1, suspicion_mult=100))
    pool.serve("report", lambda request: json.dumps(request.headers).encode())
    a = agent("a", "--seed", pool.local_node.endpoint, pool="1,suspicion_mult=100")
    options, seen = ("--header", "X-Id=a=b: c", "--header", "empty="), json.dumps({"x-id": "a=b: c", "empty": ""})

    eventually(lambda: a.tell("call", "report", "", *options).stdout == seen)
    assert a.tell("call", "report", "", "--all", *options).stdout == f"one: {seen}\n"
    assert a.tell("request", "one", "report", "", *options).stdout == seen


@pytest.mark.parametrize(
    ("options", "text"),
    [
        (["secret"], "must be NAME=VALUE"),
        (["Authorization: Basic secret=="], "must be NAME=VALUE"),
        (["a=secret", "a=secret"], "'a' is given twice"),
        (["a=secret", "A=secret"], '"A" is given twice'),
        (["a b=secret"], 'name "a b" must have'),
        (["a=secret\udcff"], "is not UTF-8"),
        (["a=" + "v" * 20000], "16384"),
    ],
)
def test_a_bad_header_is_an_invalid_option(tmp_path: Path, options: list[str], text: str) -> None:
    headers = [word for option in options for word in ("--header", option)]

    done = run(tmp_path, "call", "report", "", *headers, "--agent", str(tmp_path / "none"))

    assert done.returncode == USAGE and text in done.stderr and "secret" not in done.stderr


@pytest.mark.parametrize("headers", [["a"], {"a": 1}, "a=1", None])
def test_the_route_refuses_other_json(agent: StartAgent, headers: object) -> None:
    status, error = agent().post("call", topic="report", data="", headers=headers)

    assert status == 409 and "headers must be an object" in error

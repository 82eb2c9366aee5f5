"""`gossip call`."""

import base64
import json
import threading
from collections.abc import Iterator
from typing import Any

import gossip
import pytest
from cli import StartAgent, run
from conftest import MakeNode
from support import DEADLINE, eventually


def decline(request: gossip.Message) -> bytes:
    raise gossip.Declined


def reject(request: gossip.Message) -> bytes:
    raise gossip.Rejected("sold\x1b[2J out")


@pytest.fixture
def shops(make_node: MakeNode) -> Iterator[list[gossip.Pool]]:
    """Two members. The second one replies only to the topic `echo`."""
    one, two = (make_node(name).register_pool(gossip.PoolConfig.lan(1, suspicion_mult=100)) for name in ("one", "two"))
    ended = threading.Event()
    two.serve("declines", decline)
    two.serve("rejects", reject)
    two.serve("hangs", lambda _: bytes(ended.wait(DEADLINE)))
    two.serve("only declines", decline)
    two.serve("echo", lambda request: request.data)
    for topic in ("declines", "rejects", "hangs", "echo"):
        one.serve(topic, lambda request: request.data)
    two.join([one.local_node], timeout=DEADLINE)
    one.wait_for(lambda pool: len(pool.servers("echo")) == 2, timeout=DEADLINE)
    yield [one, two]
    ended.set()


def test_the_command_calls_one_server_or_all(agent: StartAgent, shops: list[gossip.Pool]) -> None:
    a = agent("a", "--seed", shops[0].local_node.endpoint, pool="1,suspicion_mult=100")
    eventually(lambda: a.tell("call", "echo", "--all", "hi").stdout == "one: hi\ntwo: hi\n")

    long = a.tell("call", "echo", input="x" * (1 << 20))
    assert (long.returncode, len(long.stdout)) == (0, 1 << 20)
    for key in ("", "user:1", "user:2", "käse", "\udcff"):
        answer = json.loads(a.tell("call", "echo", "--key", key, "hi", "--json").stdout)
        assert (answer["to"], answer["reply_base64"]) == (gossip.owners(key, shops[0].servers("echo"))[0].name, "aGk=")
    lines = a.tell("call", "--all", "echo", "a\x1b\nb\n")
    assert (lines.returncode, lines.stdout.splitlines()) == (0, [r"one: a\x1b", "one: b", r"two: a\x1b", "two: b"])

    # Each kind of result has its exit status.
    for status, topic, timeout, results in [
        (1, "declines", "30", ["replied", "not_taken"]),
        (5, "rejects", "30", ["replied", "failed"]),
        (6, "only declines", "30", ["not_taken"]),
        (7, "hangs", "0.5", ["replied", "in_doubt"]),
    ]:
        done = a.tell("call", topic, "--all", "--json", "--timeout", timeout)
        assert (done.returncode, [json.loads(line)["result"] for line in done.stdout.splitlines()]) == (status, results)
    failed = a.tell("call", "rejects", "hi", "--all")
    assert failed.stdout == "one: hi\n" and '"rejects" at two' in failed.stderr and failed.stderr[:-1].isprintable()
    for more in ([], ["--all"]):
        unserved = a.tell("call", "other", "--timeout", "0.05", *more)
        assert (unserved.returncode, unserved.stdout) == (6, "") and 'topic "other"' in unserved.stderr

    assert run(a.folder, "call", "echo", "--agent", a.address).returncode == 4
    assert a.tell("call", "echo", "--all", "--key", "k").returncode == 2


@pytest.mark.parametrize("fields", [{"key": 7}, {"all": "yes"}, {"all": True, "key": ""}, {"topic": ""}])
def test_an_invalid_field_is_named(agent: StartAgent, fields: dict[str, Any]) -> None:
    status, error = agent().post("call", **{"topic": "t", "data": "", **fields})

    assert status == 409 and error.startswith(f"{list(fields)[-1]} ")


@pytest.mark.slow
def test_replies_beyond_the_limit_are_reported(agent: StartAgent, make_node: MakeNode) -> None:
    a, reply = agent("a", pool="1,suspicion_mult=100"), bytes(1 << 20)
    # The limit is 32 MiB.
    names = [f"server-{number:02}" for number in range(33)]
    for name in names:
        pool = make_node(name, threads=1).register_pool(gossip.PoolConfig.lan(1, suspicion_mult=100))
        pool.serve("large", lambda request: reply if request.data else b"")
        pool.join([a.address], timeout=DEADLINE)
    eventually(lambda: len(a.command("call", topic="large", data="", all=True)["results"]) == len(names))

    *within, last = a.command("call", topic="large", data="aGk=", all=True, timeout=DEADLINE)["results"]

    encoded = base64.b64encode(reply).decode()
    assert [row.pop("reply_base64") == encoded for row in within] == [True] * 32
    assert within == [{"to": name, "result": "replied"} for name in names[:-1]]
    assert last["result"] == "replied" and "left out" in last["error"] and "reply_base64" not in last

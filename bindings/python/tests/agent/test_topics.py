"""`gossip topics` and `gossip request`."""

import asyncio
import json
import signal
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import gossip
import pytest
from cli import COMMAND, AgentProcess, StartAgent, environment, run_here
from conftest import MakeNode
from gossip_agent.cli.topics import HEAD
from gossip_agent.daemon.requests import RUNNING, Requests
from gossip_agent.dashboard.http import HttpError
from gossip_agent.output.table import fit
from gossip_agent.state import topics
from rig.pausing import await_stop
from support import DEADLINE, eventually

POOL = "1,suspicion_mult=100"
ODD = "a\x1b[2J\nb"


def crash(request: gossip.Message) -> bytes:
    raise ValueError("sold\x1b[2J out")


@pytest.fixture
def a(agent: StartAgent) -> AgentProcess:
    return agent("a", pool=POOL)


@pytest.fixture
def shop(a: AgentProcess, make_node: MakeNode) -> Iterator[gossip.Pool]:
    """A member with a healthy, a failing and a hanging topic."""
    pool = make_node("shop").register_pool(gossip.PoolConfig.lan(1, suspicion_mult=100))
    ended = threading.Event()
    pool.serve("echo", lambda request: request.data)
    pool.serve(ODD, crash)
    pool.serve("hang", lambda _: bytes(ended.wait(DEADLINE)))
    pool.join([a.address], timeout=DEADLINE)
    a.event("join", name="shop")
    yield pool
    ended.set()


def test_each_result_has_its_exit_status(a: AgentProcess, shop: gossip.Pool) -> None:
    replied = a.tell("request", "shop", "echo", "--timeout", "30", "hi")
    assert (replied.returncode, replied.stdout) == (0, "hi")

    for status, result, arguments in [
        (5, "failed", ["shop", ODD]),
        (6, "not_taken", ["shop", "other"]),
        (6, "not_taken", ["nobody", "echo"]),
    ]:
        done, as_json = a.tell("request", *arguments), a.tell("request", *arguments, "--json")
        assert (done.returncode, as_json.returncode, json.loads(as_json.stdout)["result"]) == (status, status, result)
        assert not done.stdout and done.stderr[:-1].isprintable() and f"at {arguments[0]}" in done.stderr

    in_doubt = a.tell("request", "shop", "hang", "--timeout", "1")
    assert in_doubt.returncode == 7 and '"hang" at shop' in in_doubt.stderr
    assert a.tell("request", "shop", "x" * 256).returncode == 1
    assert a.tell("request", "shop", "echo", "--timeout", "nan").returncode == 2


@pytest.mark.slow
def test_the_longest_data_passes_through_pipes_unchanged(a: AgentProcess, shop: gossip.Pool) -> None:
    data = bytes(range(256)) * 4096
    command = [*COMMAND, "request", "shop", "echo", "--agent", a.ready["control"]]

    assert subprocess.check_output(command, input=data, env=environment(a.folder), timeout=DEADLINE) == data
    assert "longer than" in a.tell("request", "shop", "echo", input="x" * (len(data) + 1)).stderr
    assert shop.stats().served_replied == 1


def test_a_reader_sees_topics_but_makes_no_request(a: AgentProcess, shop: gossip.Pool, tmp_path: Path) -> None:
    assert shop.stats().links_inbound == 0, "an agent that nobody asks sends nothing"
    assert run_here(tmp_path, "request", "shop", "echo", "--agent", a.address).returncode == 4
    assert "echo" in run_here(tmp_path, "topics", GOSSIP_AGENT=a.url).stdout
    assert a.get("/topics.json?pool=2")[0] == 404
    assert shop.stats().served_replied == 0


@pytest.mark.slow
def test_trouble_comes_first_and_a_frozen_member_is_unknown(
    a: AgentProcess, shop: gossip.Pool, agent: StartAgent
) -> None:
    for topic in ["echo", ODD] * 3:
        a.tell("request", "shop", topic)
    lines = a.tell("topics").stdout.splitlines()
    assert len(lines) == 4 and lines[1].split()[1:4] == ["shop", r"a\x1b[2J\nb", "failing"]
    assert "topic_trouble" in a.tell("doctor", "shop").stdout

    frozen = agent("frozen", "--seed", a.address, pool=POOL)
    a.event("join", name="frozen")
    frozen.process.send_signal(signal.SIGSTOP)
    await_stop(frozen.process.pid)
    rows = map(json.loads, a.tell("topics", "--json").stdout.splitlines())

    assert [(row["member"], row["topic"], row["state"], row["replied"], row["failed"]) for row in rows] == [
        ("shop", ODD, "failing", 0, 3),
        ("frozen", None, "unknown", None, None),
        ("shop", "echo", "ok", 3, 0),
        ("shop", "hang", "ok", 0, 0),
    ]


def test_waiting_requests_are_limited_and_leave_threads_for_other_commands(shop: gossip.Pool) -> None:
    async def fill() -> None:
        requests, body = Requests(), {"to": "shop", "topic": "hang", "data": "", "timeout": DEADLINE}
        running = [asyncio.create_task(requests.run(shop, body)) for _ in range(RUNNING)]
        await asyncio.sleep(0)
        await asyncio.to_thread(eventually, lambda: shop.stats().requests_open == RUNNING)
        with pytest.raises(HttpError, match="already running"):
            await requests.run(shop, body)
        assert not any(task.done() for task in running)

    asyncio.run(fill())


def report(mean: float, *failing: str) -> dict[str, Any]:
    counts = {"topic": "t", "replied": 100, "failed": 0, "not_taken": 0, "late": 0}
    topic = {**counts, "trouble": None, "period": 50.0, "mean": mean, "longest": mean, "unfinished": 0, "overdue": 0}
    return {"topics": [topic], "failing": [{**counts, "late": 20, "member": name} for name in failing]}


def test_members_are_compared_and_callers_are_heard() -> None:
    answers = {"a": report(0.001, "b", "c"), "b": report(0.02), "c": report(0.3), "d": report(0.001, "b")}

    rows = topics.table({**answers, "go": topics.UNSUPPORTED})

    states = ["b calls_fail", "c calls_fail", "c slow", "a ok", "b ok", "d ok", "go unknown"]
    assert [f"{row['member']} {row['state']}" for row in rows] == states
    assert rows[0]["reason"] == "40 of 240 calls from a, d did not succeed" and rows[2]["rate"] == 2


def test_clients_share_a_survey_and_an_older_member_is_left_alone(
    shop: gossip.Pool, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = []

    def reports(pool: gossip.Pool, members: list[gossip.Member], timeout: float) -> list[object]:
        asked.append([member.name for member in members])
        return [gossip.NotTakenError("", "unknown_topic") if name == "a" else report(0) for name in asked[-1]]

    async def ask() -> dict[str, Any]:
        survey = topics.Survey(shop)
        await asyncio.gather(*(survey.get() for _ in range(5)))
        return await survey.get()

    monkeypatch.setattr(topics, "topic_reports", reports)

    assert [row["state"] for row in asyncio.run(ask())["topics"]] == ["ok", "unknown"]
    assert asked == [["a", "shop"], ["shop"]]


def test_the_table_fits_a_narrow_terminal() -> None:
    row = [
        "1",
        "m" * 60,
        "t" * 255,
        "overloaded",
        "120.0/s",
        "1000",
        "1000",
        "1000",
        "1000",
        "1024",
        "250 ms",
        "1.0 s",
        "n" * 40,
    ]

    assert max(map(len, fit(HEAD, [row], columns=80))) <= 80

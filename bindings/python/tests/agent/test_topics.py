"""`gossip topics` and `gossip request`."""

import json
import signal
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import ExitStack
from pathlib import Path

import gossip
import pytest
from cli import COMMAND, AgentProcess, StartAgent, environment, run
from conftest import MakeNode
from rig.pausing import await_stop
from support import DEADLINE

from .fakes import TIME, fake_agent, snapshot
from .terminal import screen_of

POOL = "1,suspicion_mult=100"
RUNNING = 16
"""The limit of an agent's concurrent requests."""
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
    assert run(tmp_path, "request", "shop", "echo", "--agent", a.address).returncode == 4
    assert "echo" in run(tmp_path, "topics", GOSSIP_AGENT=a.url).stdout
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


def test_waiting_requests_are_limited_and_leave_room_for_other_commands(a: AgentProcess, shop: gossip.Pool) -> None:
    body = {"to": "shop", "topic": "wait", "data": "", "timeout": DEADLINE}
    released = threading.Event()
    shop.serve("wait", lambda _: bytes(released.wait(DEADLINE)))

    with ThreadPoolExecutor(RUNNING + 1) as threads, ExitStack() as stack:
        stack.callback(released.set)
        requests = [threads.submit(a.post, "request", **body) for _ in range(RUNNING + 1)]

        status, error = next(as_completed(requests, DEADLINE)).result()

        assert status == 503 and "already running" in error, error
        assert a.tell("explain", "shop").returncode == 0
        assert sum(not request.done() for request in requests) == RUNNING


def test_the_table_fits_a_narrow_terminal(tmp_path: Path) -> None:
    row = {
        "member": "m" * 60, "topic": "t" * 255, "state": "overloaded", "troubled": True, "reason": "n" * 40,
        "rate": 120.0, "replied": 1000, "failed": 1000, "not_taken": 1000, "late": 1000, "unfinished": 1024, "overdue": 0,
        "mean_ms": 250.0, "longest_ms": 1000.0, "seconds": 60.0,
    }  # fmt: skip
    pages = {"/members.json": snapshot(), "/topics.json": {"time": TIME, "pool": 1, "members": 1, "topics": [row]}}

    with fake_agent(lambda path, _: pages[path]) as fake:
        head, line = screen_of(tmp_path, 80, "topics", "--agent", fake.address)

    assert max(len(head), len(line)) <= 80 and "overloaded" in line

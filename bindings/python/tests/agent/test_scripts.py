"""`gossip publish --lines`, and the manual's command for curl."""

import base64
import json
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import gossip
import pytest
from cli import DONE, FAILED, UNREACHABLE, USAGE, StartAgent, run, start_command
from support import DEADLINE, ROOT, reserved_port

from agent.test_publications import PATIENT, TOKEN, patient_pool

from .fakes import Json, Reply, fake_agent

MIB = 1 << 20


class Recording:
    """Stands in for an agent that publishes only the first line of each batch. It first answers with the `errors`."""

    def __init__(self, folder: Path, address: str = "") -> None:
        self.folder, self.address = folder, address
        self.published: list[str] = []
        self.errors: list[Reply] = []

    def __call__(self, path: str, body: Json) -> Reply | Json:
        if "subject" not in body:
            return Reply(b"subject must be text\n", 409)
        if self.errors:
            return self.errors.pop()
        data = base64.b64decode(body["data"])
        self.published.append(data.decode(errors="surrogateescape"))
        return {"pool": 1, "subject": body["subject"], "bytes": len(data), "count": 1}

    def publish(self, text: str, *options: str) -> subprocess.CompletedProcess[str]:
        return run(self.folder, "publish", "log", *options, "--lines", "--agent", self.address, input=text)


@pytest.fixture
def recording(tmp_path: Path) -> Iterator[Recording]:
    with fake_agent(recording := Recording(tmp_path)) as fake:
        recording.address = fake.address
        yield recording


def test_each_line_is_a_publication(recording: Recording) -> None:
    done = recording.publish("\ufeffone\r\n\n a\rb \nlast", "--json")
    assert recording.published == ["one", "", " a\rb ", "last"]
    assert json.loads(done.stdout) == {"pool": 1, "subject": "log", "bytes": 12, "lines": 4}
    assert recording.publish("").stdout == 'published 0 lines to "log"\n'
    assert recording.publish("", "data").returncode == USAGE


@pytest.mark.parametrize("size", [MIB + 1, 2 * MIB])
def test_a_line_that_is_too_long_stops_the_command(recording: Recording, size: int) -> None:
    done = recording.publish(f"{'a' * MIB}\r\n{'b' * size}\nc\n")
    assert done.returncode == FAILED and "stopped at line 2: the line is longer than 1048576" in done.stderr
    assert list(map(len, recording.published)) == [MIB]


def test_a_busy_agent_gets_a_line_again_until_the_timeout(recording: Recording) -> None:
    busy = Reply(b"try again\n", 503, headers={"Retry-After": "1"})
    recording.errors.append(busy)
    assert recording.publish("a\nb\n").returncode == DONE
    recording.errors.append(busy)
    assert "stopped at line 1" in recording.publish("c\n", "--timeout", "0.01").stderr
    assert recording.published == ["a", "b"]


def test_a_batch_ends_before_the_first_item_that_fails(agent: StartAgent) -> None:
    data, *more = (base64.b64encode(item).decode() for item in (b"a", b"bc", bytes(MIB + 1), b"d"))
    answer = agent().command("publish", subject="s", data=data, more=more)
    assert (answer["count"], answer["bytes"]) == (2, 3)


def test_a_missing_agent_is_reported_before_the_first_line(tmp_path: Path) -> None:
    with reserved_port() as port:
        assert Recording(tmp_path, f"127.0.0.1:{port}").publish("").returncode == UNREACHABLE


@pytest.mark.slow
def test_a_wrong_pool_is_reported_before_the_first_line(agent: StartAgent) -> None:
    a = agent("a", "--pool", "2")
    client = Recording(a.folder, a.ready["control"])
    for options, error in [(["--pool", "7"], "pool is 7, must be one of"), ([], "choose a pool with --pool")]:
        done = client.publish("", *options)
        assert done.returncode == FAILED and error in done.stderr
    assert client.publish("", "--pool", "2").returncode == DONE


@pytest.mark.slow
def test_lines_arrive_while_the_input_is_open(agent: StartAgent, node: gossip.Gossip) -> None:
    a, pool = agent("agent", pool=PATIENT), patient_pool(node)
    pool.join([a.address], timeout=DEADLINE)
    process = start_command(a.folder, "publish", "--lines", "log", "--header", "host=a", "--agent", a.ready["control"])

    with pool.subscribe("log") as log:
        for written, line in [(b"one\ntw", b"one"), (b"o\xff\n", b"two\xff")]:
            process.write(written)
            event = log.get(DEADLINE)
            assert isinstance(event, gossip.Publication) and (event.data, event.headers) == (line, {"host": "a"})
        burst = [b"%d" % number for number in range(1000)]
        process.write(b"\n".join([*burst, b""]))
        assert [getattr(log.get(DEADLINE), "data", None) for _ in burst] == burst
        a.stop()
        with suppress(BrokenPipeError):
            process.send("three")
        process.finish(UNREACHABLE)
        assert "stopped at line 1003" in process.log()


@pytest.mark.slow
def test_the_request_in_the_manual_reaches_one_subscriber_after_another(agent: StartAgent) -> None:
    [curl] = [
        line for line in (ROOT / "docs/operations/agent.md").read_text("utf-8").splitlines() if line.startswith("curl ")
    ]
    *_, url, _, body = shlex.split(curl)
    a = agent("a", GOSSIP_TOKEN=TOKEN)

    def post(route: str, body: str) -> Any:
        connection = HTTPConnection(*a.endpoint, timeout=DEADLINE)
        connection.request("POST", route, body, {"Authorization": f"Bearer {TOKEN}"})
        return connection.getresponse()

    # More than the limits of subscriptions and of connections.
    for _ in range(40):
        with post("/control/subscribe", '{"subject": "room:", "prefix": true}') as response:
            events = (json.loads(line) for line in response if line.strip())
            assert next(events)["event"] == "subscribed"
            with post(url, body) as published:
                assert json.load(published)["bytes"] == 5
            assert base64.b64decode(next(events)["data_base64"]) == b"hello"

"""`gossip publish` and `gossip subscribe`."""

import base64
import json
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any

import gossip
import pytest
from cli import (
    COMMAND,
    DONE,
    FAILED,
    INTERRUPTED,
    REFUSED,
    UNREACHABLE,
    USAGE,
    AgentProcess,
    StartAgent,
    environment,
    run,
    start_command,
)
from conftest import MakeNode
from rig.process import Process
from support import DEADLINE, eventually

from .fakes import Json, Reply, fake_agent, refuse

PATIENT = "1,suspicion_mult=100"
"""A member that is declared dead on a busy machine would cause *publications lost*."""
SUBJECTS = ["a/../b?c=d#e", "100%2F %", " a b ", "-x", "--", "one\ntwo", "Zoë 日本語", "*.>", "é" * 127 + "x"]
LARGEST = bytes(range(256)) * 4096
TOKEN, READ_TOKEN = "a-token-of-some-length", "another-one-for-reading"


def patient_pool(node: gossip.Gossip) -> gossip.Pool:
    return node.register_pool(gossip.PoolConfig.lan(1, suspicion_mult=100))


def subscriptions(agent: AgentProcess) -> int:
    [line] = [
        line for line in agent.tell("metrics").stdout.splitlines() if line.startswith("gossip_pool_subscriptions")
    ]
    return int(line.split()[-1])


def subscribed(agent: AgentProcess, *arguments: str, **options: Any) -> Process:
    """`gossip subscribe`, from the time when it says that the subscription is in effect."""
    process = start_command(agent.folder, "subscribe", "--agent", agent.ready["control"], *arguments, **options)
    eventually(lambda: "\n" in process.log())
    assert process.log().startswith("subscribed to ")
    return process


def test_a_program_receives_what_the_command_publishes(agent: StartAgent, make_node: MakeNode) -> None:
    a, pool = agent("a", "--log-level", "debug", pool=PATIENT), patient_pool(make_node("b"))
    pool.join([a.address], timeout=DEADLINE)
    publish = ("publish", "--agent", a.ready["control"])

    with pool.subscribe("", prefix=True) as subscription:

        def received() -> tuple[str, bytes, str, dict[str, str]]:
            event = subscription.get(DEADLINE)
            assert isinstance(event, gossip.Publication)
            return event.subject, event.data, event.sender, dict(event.headers)

        for subject in SUBJECTS:
            assert run(a.folder, *publish, "--", subject, "-secret").returncode == DONE
            assert received() == (subject, b"-secret", "a", {})

        done = a.tell("publish", "room\x1b", "--header", "X-Id=a=secret", "secret")
        assert done.stdout == 'published 6 bytes to "room\\x1b" in pool 1\n'
        assert received() == ("room\x1b", b"secret", "a", {"x-id": "a=secret"})

        assert json.loads(a.tell("publish", "room", "--json").stdout) == {"pool": 1, "subject": "room", "bytes": 0}
        assert received() == ("room", b"", "a", {})

        command, variables = [*COMMAND, *publish, "large"], environment(a.folder)
        subprocess.run(command, input=LARGEST, env=variables, capture_output=True, timeout=DEADLINE, check=True)
        assert received() == ("large", LARGEST, "a", {})

    assert a.tell("leave").returncode == DONE
    a.event("leaving")
    assert "secret" not in json.dumps(a.seen)


@pytest.mark.slow
def test_a_subscriber_prints_foreign_text_with_escapes(agent: StartAgent, make_node: MakeNode) -> None:
    a, pool = agent("a", pool=PATIENT), patient_pool(make_node("b\u202e"))
    pool.join([a.address], timeout=DEADLINE)

    with subscribed(a, "--prefix", "--", "-é /?%\n") as process:
        pool.publish("other", b"not this", timeout=DEADLINE)
        pool.publish('-é /?%\n"\x1b[2J', b"one\ntwo\x1b[0m\xff", {"id": 'x" y="\u202e'}, timeout=DEADLINE)
        line = process.line()
        process.send_signal(signal.SIGINT)
        assert process.wait(DEADLINE) == INTERRUPTED

    expected = r'"-é /?%\n\"\x1b[2J" id="x\" y=\"\u202e"  12 bytes from b\u202e  one\ntwo\x1b[0m\xff'
    assert line.partition(" > ")[2] == expected


@pytest.mark.slow
def test_json_has_the_exact_data_until_the_agent_stops(agent: StartAgent, make_node: MakeNode) -> None:
    a, pool = agent("a", "--log-level", "debug", pool=PATIENT), patient_pool(make_node("b"))
    pool.join([a.address], timeout=DEADLINE)

    with subscribed(a, "room", "--json") as process:
        pool.publish("room:1", b"not this", timeout=DEADLINE)
        pool.publish("room", b"secret\xff", {"id": "secret"}, timeout=DEADLINE)
        small = json.loads(process.line())
        pool.publish("room", LARGEST, timeout=DEADLINE)
        large = json.loads(process.line())
        assert a.stop() == DONE
        assert process.wait(DEADLINE) == UNREACHABLE and "was lost" in process.log()

    assert small == {
        "time": small["time"], "event": "publication", "pool": 1, "subject": "room", "sender": "b",
        "headers": {"id": "secret"}, "size": 7, "data_base64": "c2VjcmV0/w==", "text": "secret\\xff",
    }  # fmt: skip
    assert base64.b64decode(large["data_base64"]) == LARGEST
    a.event("leaving")
    assert "secret" not in json.dumps(a.seen)


@pytest.mark.slow
def test_a_subscription_without_publications_ends_with_its_reader(agent: StartAgent) -> None:
    a = agent()
    with subscribed(a, "quiet") as killed, subscribed(a, "quiet", stdout=subprocess.PIPE) as piped:
        assert subscriptions(a) == 2
        killed.kill()
        assert piped.popen.stdout
        piped.popen.stdout.close()
        assert piped.wait(DEADLINE) == DONE
        eventually(lambda: subscriptions(a) == 0)


@pytest.mark.slow
@pytest.mark.parametrize(("options", "text"), [((), " ! publications lost: "), (("--json",), '"publications_lost"')])
def test_a_loss_is_printed(agent: StartAgent, options: tuple[str, ...], text: str) -> None:
    a, publisher = agent("a"), agent("b")
    assert publisher.tell("join", a.address).returncode == DONE

    with subscribed(a, "room", *options) as process:
        publisher.tell("publish", "room", "first")
        assert "first" in process.line()
        publisher.process.kill()
        assert text in process.line()
        a.tell("publish", "room", "next")
        assert "next" in process.line()


@pytest.mark.slow
def test_a_timeout_says_that_nothing_was_published(agent: StartAgent) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        a = agent("a", "--seed", "{}:{}".format(*silent.getsockname()), pool="1")
        done = a.tell("publish", "room", "x", "--timeout", "0.05")

    assert done.returncode == FAILED and "nothing was published within 0.05 s" in done.stderr


@pytest.mark.slow
def test_both_commands_need_the_token_even_if_reading_is_open(agent: StartAgent) -> None:
    a = agent("a", "--http", "open", GOSSIP_TOKEN=TOKEN, GOSSIP_READ_TOKEN=READ_TOKEN)

    def over_tcp(*words: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return run(a.folder, *words, "--agent", a.address, **variables)

    long = "x" * 200_000
    for words in (("publish", "room", "x"), ("publish", "room", "-"), ("subscribe", "room")):
        without, reading = over_tcp(*words, input=long), over_tcp(*words, input=long, GOSSIP_TOKEN=READ_TOKEN)
        assert without.returncode == REFUSED and "the token is missing" in without.stderr
        assert reading.returncode == REFUSED and "allows only reading" in reading.stderr
    assert over_tcp("publish", "room", "-", input=long, GOSSIP_TOKEN=TOKEN).returncode == DONE


def test_an_older_agent_is_named_as_the_reason(tmp_path: Path) -> None:
    def answer(path: str, body: Json) -> Reply:
        if len(body.get("data", "")) > 65536:
            return Reply(b"the body is too long\n", 413)
        return Reply(f"there is no command '{path.rpartition('/')[2]}'; the commands are: send\n".encode(), 404)

    with fake_agent(answer) as fake:
        for words in (("publish", "room", "x"), ("publish", "room", "-"), ("subscribe", "room")):
            done = run(tmp_path, *words, "--agent", fake.address, input="x" * (1 << 20))
            assert done.returncode == FAILED and "is too old for this command" in done.stderr


@pytest.mark.parametrize(
    ("words", "status", "text"),
    [
        (["publish", "", "x"], USAGE, "the subject is empty"),
        (["subscribe", ""], USAGE, "the subject is empty"),
        (["publish", "é" * 128, "x"], USAGE, "has 256 bytes, must have at most 255"),
        (["subscribe", "x" * 256, "--prefix"], USAGE, "has 256 bytes, must have at most 255"),
        (["publish", "\udcff", "x"], USAGE, "the subject is not UTF-8"),
        (["publish", "room", "x", "--header", "name"], USAGE, "must be NAME=VALUE"),
        (["publish", "room", "x", "--timeout", "301"], USAGE, "at most 300 seconds"),
        (["publish", "room", "-"], FAILED, "longer than 1048576 bytes, the limit of a publication"),
    ],
)
def test_mistakes_are_refused_without_an_agent(words: list[str], status: int, text: str, tmp_path: Path) -> None:
    done = run(tmp_path, *words, "--agent", str(tmp_path / "absent.sock"), input="x" * ((1 << 20) + 1))

    assert done.returncode == status and text in done.stderr


@pytest.mark.parametrize(
    ("line", "subject", "data"),
    [
        ("room --json -- -x", "room", "-x"),
        ("--json -- -x -y", "-x", "-y"),
        ("-- room --", "room", "--"),
        ("-- -- --", "--", "--"),
        ("-- --", "--", None),
        ("room --", "room", None),
    ],
)
def test_a_subject_and_data_may_look_like_options(tmp_path: Path, line: str, subject: str, data: str | None) -> None:
    with fake_agent(refuse) as fake:
        run(tmp_path, "publish", *line.split(), input="the input", GOSSIP_AGENT=fake.address)

    [body] = fake.bodies("publish")
    assert (body["subject"], base64.b64decode(body["data"]).decode()) == (subject, data or "the input")

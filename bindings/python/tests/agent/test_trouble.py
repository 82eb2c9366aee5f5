"""What operators see when something is wrong: dead members, firewalls, shared keys, odd input."""

import base64
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
from contextlib import ExitStack, closing
from pathlib import Path

import gossip
import pytest
from cli import (
    COMMAND,
    FAST_POOL,
    KEYS,
    UNREACHABLE,
    AgentProcess,
    StartAgent,
    environment,
    key_file,
    run,
    start_command,
    under,
)
from conftest import MakeNode
from support import DEADLINE, eventually, pool_config

from .fakes import Reply, event, fake_agent, member, snapshot, stream, watched

pytestmark = pytest.mark.slow

MESSAGE_LIMIT = 48 << 10
PATIENT = f"{FAST_POOL},suspicion_mult=1000"
"""A pool that declares no member dead during a test, however loaded the machine is."""


@pytest.mark.parametrize(
    ("remembered", "reconnect"), [(1, 600), (0, 600), (0, 0)], ids=["recently", "long ago", "no longer reconnecting"]
)
def test_a_dead_member_is_listed_until_it_is_forgotten(
    agent: StartAgent, make_node: MakeNode, remembered: int, reconnect: int
) -> None:
    pool = f"{FAST_POOL},gossip_to_the_dead_time={600 if remembered else 0.4},reconnect_timeout={reconnect}"
    a = agent("a", pool=pool)
    b = make_node("b")
    b.register_pool(pool_config()).join([a.endpoint], timeout=DEADLINE)
    a.event("join", name="b")
    b.shutdown()
    eventually(lambda: a.tell("members", "--state", "dead").returncode == 0)
    eventually(lambda: json.loads(a.get("/members.json")[2])["pools"][0]["stats"]["members_dead"] == remembered)

    table = a.tell("members")
    assert [row.split()[1:4:2] for row in table.stdout.splitlines()[1:]] == [["b", "dead"], ["a", "alive"]]
    assert ("this node is isolated in pool 1" in table.stderr) == bool(reconnect)
    for state in ("dead", "failed", "Failed, left"):
        assert json.loads(a.tell("members", "--json", "--state", state).stdout)["state"] == "dead"
    # Scripts still get only live members.
    assert json.loads(a.tell("members", "--json").stdout)["name"] == "a"
    assert a.tell("members", "--name", "^b$").returncode == 1

    assert a.tell("forget", "b").returncode == 0
    assert "dead" not in a.tell("members").stdout
    a.event("leave", name="b", state="left")


def test_a_member_that_another_node_forgets_is_listed_as_left(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent("a", pool=f"{FAST_POOL},gossip_to_the_dead_time=600")
    b, c = make_node("b"), make_node("c")
    for node in (b, c):
        node.register_pool(pool_config()).join([a.endpoint], timeout=DEADLINE)
    b.pool(1).wait_for(3, timeout=DEADLINE)
    c.shutdown()
    a.event("fail", name="c")
    eventually(lambda: "c" not in b.pool(1))
    b.pool(1).forget("c")
    a.event("leave", name="c", state="left")


def test_a_firewall_is_shown_as_a_blocked_protocol_or_as_isolation(tmp_path: Path) -> None:
    if not shutil.which("nft") or subprocess.run(["unshare", "--net", "true"], check=False).returncode:
        pytest.skip("needs nftables and a network namespace")
    # The exchanges of state are the only connections here.
    pool = f"{PATIENT},push_pull_interval=0.5,tcp_timeout=1"
    with ExitStack() as stack:

        def start(name: str, enter: list[str], *more: str) -> AgentProcess:
            arguments = ["--name", name, "--bind", "127.0.0.1:0", "--pool", pool, *more]
            with under(*enter):
                return stack.enter_context(closing(AgentProcess(tmp_path, *arguments)))

        def firewall(rule: str) -> None:
            table = f"table ip t {{ chain c {{ type filter hook input priority 0; {rule}; }}; }}"
            subprocess.run([*inside, "nft", f"flush ruleset; {table}"], check=True)

        def b_has(pattern: str) -> bool:
            return re.search(pattern, a.tell("members", "--name", "^b$").stdout) is not None

        a = start("a", ["unshare", "--net", "sh", "-c", 'ip link set lo up; exec "$@"', "sh"])
        inside = ["nsenter", "--target", str(a.process.pid), "--net"]
        b, _ = (start(name, inside, "--seed", a.address) for name in "bc")
        a.event("join", name="c")
        eventually(lambda: b_has(r"\d ms"))

        firewall(f"udp dport {b.endpoint[1]} drop")
        eventually(lambda: b_has("alive +UDP blocked"))
        assert json.loads(a.tell("members", "--name", "^b$", "--json").stdout)["rtt_ms"] is None
        firewall("accept")
        eventually(lambda: b_has(r"alive +[\d.]+ ms"))

        firewall(f"tcp dport {b.endpoint[1]} drop")
        eventually(lambda: b_has("alive +TCP blocked"))
        firewall("accept")
        eventually(lambda: b_has(r"alive +[\d.]+ ms"))

        firewall("drop")
        eventually(lambda: "this node is isolated" in a.tell("members").stderr)
        assert "cut_off" in json.loads(a.tell("doctor", "b", "--json").stdout)["findings"]


def test_the_doctor_finds_pools_that_share_a_key(agent: StartAgent, make_node: MakeNode, tmp_path: Path) -> None:
    (tmp_path / "2").mkdir()
    first, second = key_file(tmp_path, KEYS[0]), key_file(tmp_path / "2", KEYS[1])
    a = agent("a", "--pool", f"2,key_file={second}", pool=f"{FAST_POOL},key_file={first}")
    b = make_node("b")
    b.register_pool(pool_config(keys=KEYS[:1]))
    doctor = ["doctor", "{}:{}".format(*b.address), "--pool", "1"]
    assert json.loads(a.tell(*doctor, "--json").stdout)["warnings"] == []

    assert a.tell("keys", "install", first, "--pool", "2").returncode == 0

    assert "warning: pools 1, 2 have the same key" in a.tell(*doctor).stderr


def test_a_key_on_standard_input_is_read_like_a_key_file(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a", "--key-file", key_file(tmp_path, KEYS[0]))
    text = f"\ufeff# the new key\r\n{base64.b64encode(KEYS[1]).decode()}  # since May\r\n"
    assert len(json.loads(a.tell("keys", "install", "-", "--json", input=text).stdout)["keys"]) == 2


def test_the_longest_message_is_sent(agent: StartAgent) -> None:
    a = agent("a", pool=PATIENT)
    b = agent("b", "--seed", a.address, pool=PATIENT)
    a.event("join", name="b")
    assert a.tell("send", "b", "--reliable", input="x" * MESSAGE_LIMIT).stderr == ""
    b.event("message", size=MESSAGE_LIMIT)


def test_watch_follows_one_pool_and_refuses_an_unknown_one(agent: StartAgent) -> None:
    a = agent("a", "--pool", "2")
    watch = start_command(a.folder, "watch", "--json", "--pool", "2", env=environment(a.folder, GOSSIP_AGENT=a.url))
    eventually(lambda: json.loads(a.get("/members.json")[2])["followers"] == 1)
    for id in (1, 2):
        a.tell("meta", "new", "--pool", str(id))
        a.event("update", pool=id)
    assert next(event for event in map(json.loads, iter(watch.line, None)) if event["event"] == "update")["pool"] == 2
    assert "has no pool 9; it has 1, 2" in a.tell("watch", "--pool", "9").stderr


def test_a_text_log_has_dates(tmp_path: Path) -> None:
    line = start_command(tmp_path, "agent", "--bind", "127.0.0.1:0").line()
    assert re.match(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \* ready", line)


def test_a_reload_lists_the_changes_that_need_a_restart(agent: StartAgent, tmp_path: Path) -> None:
    config, token = tmp_path / "agent.toml", tmp_path / "token"
    token.touch(0o600)
    token.write_text("a" * 16)
    config.write_text("[[pool]]\nid = 1\nseeds = ['127.0.0.1']\n")
    a = agent("a", "--config", str(config), "--token-file", str(token))
    token.write_text("b" * 16)
    config.write_text("[[pool]]\nid = 1\nmeta = 'new'\nmap_size = '1MiB'\n[[pool]]\nid = 2\n")
    a.process.send_signal(signal.SIGHUP)
    changes = "token, pool 2, map_size of pool 1, removed seeds of pool 1"
    a.event("log", text=f"restart the agent to apply these changes: {changes}")


def test_failed_seeds_are_named_with_the_reason(agent: StartAgent, node: gossip.Gossip) -> None:
    node.register_pool(pool_config(2))
    with socket.socket() as closed, socket.create_server(("127.0.0.1", 0)) as silent:
        closed.bind(("127.0.0.1", 0))
        reasons = {closed.getsockname(): "port", silent.getsockname(): "firewall", node.address: "pool id"}
        missing = {"{}:{}".format(*address): reason for address, reason in reasons.items()}
        a = agent("a", pool=f"{FAST_POOL},reconnect_interval=1,tcp_timeout=3", GOSSIP_SEEDS=",".join(missing))
        deadline = time.monotonic() + DEADLINE
        while missing:
            assert time.monotonic() < deadline, (missing, a.seen)
            text = a.event("log", level="warning")["text"]
            missing = {seed: reason for seed, reason in missing.items() if seed not in text or reason not in text}


def test_responses_that_end_early_or_come_from_another_server(tmp_path: Path) -> None:
    # The agent disconnects a slow reader at any byte; `gossip watch` then reconnects.
    joined = event("join", member("b"))
    lines = watched(tmp_path, [stream([snapshot(), joined], rest=b'data: {"eve')], "--json", "--all")
    assert list(map(json.loads, lines)) == [{"event": "snapshot", **snapshot()}, joined]

    with fake_agent(lambda *_: Reply(b"<p>", kind="text/html")) as fake:
        done = run(tmp_path, "watch", "--agent", fake.address)
    assert done.returncode == UNREACHABLE and "not a gossip agent" in done.stderr

    with fake_agent(lambda *_: Reply(b"x 1\n", headers={"Content-Length": "100"})) as fake:
        done = run(tmp_path, "metrics", "--agent", fake.address)
    assert (done.returncode, done.stdout) == (UNREACHABLE, "") and "incomplete" in done.stderr


@pytest.mark.parametrize(
    ("command", "kind", "body"),
    [
        *((command, "application/json", '{"status":"ok"}') for command in ("members", "map", "ping b", "leave")),
        ("watch", "text/event-stream", 'data: {"status":"ok"}\n\n'),
        ("metrics", "text/html", "<p>caf\xe9"),
    ],
)
def test_another_server_is_not_mistaken_for_an_agent(tmp_path: Path, command: str, kind: str, body: str) -> None:
    with fake_agent(lambda *_: Reply([body.encode("latin-1")], kind=kind)) as fake:
        done = run(tmp_path, *command.split(), "--agent", fake.address)
    assert (done.returncode, done.stdout) == (3, "") and "not a gossip agent" in done.stderr


def test_a_closed_pipe_does_not_hide_that_a_long_table_has_only_dead_members(tmp_path: Path) -> None:
    gone = [member(f"web-{number}", "dead", meta="x" * 512) for number in range(256)]
    reader, writer = os.pipe()
    os.close(reader)
    with fake_agent(lambda *_: snapshot(gone=gone)) as fake, open(writer, "wb") as closed:
        done = subprocess.run(
            [*COMMAND, "members", "--agent", fake.address], stdout=closed, stderr=subprocess.PIPE, text=True,
            timeout=DEADLINE, env=environment(tmp_path), check=False,
        )  # fmt: skip
    assert (done.returncode, done.stderr) == (1, "")


def test_a_pattern_that_cannot_be_compiled_is_a_usage_error(agent: StartAgent) -> None:
    a = agent("a")
    for pattern in ("(", "a{99999999999}", "(?a)(?u)", "(" * 2000):
        done = a.tell("members", "--name", pattern)
        assert done.returncode == 2 and "not a regular expression" in done.stderr


def test_a_space_in_the_address_of_the_agent_is_a_usage_error(agent: StartAgent) -> None:
    a = agent("a")
    done = run(a.folder, "members", "--agent", a.address.replace(":", " :"))
    assert done.returncode == 2 and "is not a valid host name" in done.stderr

"""Agents that run, and the commands about them, as people and scripts use them."""

import base64
import json
import os
import pty
import re
import select
import signal
import socket
import subprocess
import time
from pathlib import Path
from typing import Any

import gossip
import pytest
from cli import COMMAND, FAST_POOL, KEYS, StartAgent, environment, fingerprint, get, key_file, run, start_command
from conftest import MakeNode
from support import DEADLINE, Recorder, eventually, pool_config, reserved_port

from .terminal import on_a_terminal

TOKEN = "a-token-of-some-length"


def test_an_agent_finds_its_seed_is_seen_and_leaves_in_good_order(agent: StartAgent, make_node: MakeNode) -> None:
    recorder = Recorder()
    node = make_node("seed")
    pool = node.register_pool(pool_config(), recorder)

    a = agent("a", "--seed", "{}:{}".format(*node.address), "--meta", "role=web")

    assert a.ready["name"] == "a" and a.ready["pools"] == [1] and Path(a.ready["control"]).is_socket()
    assert a.event("join", name="seed")["endpoint"] == "{}:{}".format(*node.address)
    assert recorder.named("notify_join", "a").meta == b"role=web"
    pool.broadcast(b"good morning")
    told = a.event("message", text="good morning")
    assert (told["sender"], told["source"]) == ("seed", "{}:{}".format(*node.address))
    assert a.stop(signal.SIGTERM) == 0
    assert recorder.named("notify_leave", "a").state is gossip.MemberState.LEFT
    assert not Path(a.ready["control"]).exists()


def test_a_seed_that_is_not_there_yet_is_asked_again(agent: StartAgent, make_node: MakeNode) -> None:
    with reserved_port() as port:
        a = agent("a", "--seed", f"127.0.0.1:{port}")
        a.event("isolated", pool=1)
        node = gossip.Gossip(gossip.Config(name="late", bind_addr="127.0.0.1", bind_port=port))
    with node:
        node.register_pool(pool_config())
        a.event("join", name="late")
        a.event("healed", pool=1)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_signals_end_an_agent(agent: StartAgent, number: int) -> None:
    a = agent()
    assert a.stop(number) == 0
    a.event("leaving")


def test_a_second_signal_ends_it_at_once(agent: StartAgent, make_node: MakeNode) -> None:
    node = make_node("b")
    node.register_pool(pool_config())
    pool = FAST_POOL + ",gossip_interval=1h,probe_interval=1h"
    a = agent("a", "--seed", "{}:{}".format(*node.address), "--set", "leave_timeout=1h", pool=pool)
    a.event("join", name="b")
    # The leave then waits for an ack that never comes.
    node.shutdown()
    a.process.send_signal(signal.SIGTERM)
    a.event("leaving")
    assert a.stop(signal.SIGINT) == 130


@pytest.mark.slow
def test_a_port_that_is_taken(agent: StartAgent, tmp_path: Path) -> None:
    a = agent()
    done = run(tmp_path, "agent", "--bind", a.address)
    assert done.returncode == 1
    assert (
        done.stderr
        == f"gossip: cannot listen on {a.address}: address already in use; choose another address with --bind\n"
    )
    assert run(tmp_path, "demo", "--port", str(a.endpoint[1])).stderr == done.stderr.replace("--bind", "--port")


@pytest.mark.slow
def test_a_hangup_takes_over_new_keys_seeds_and_metadata(
    agent: StartAgent, tmp_path: Path, make_node: MakeNode
) -> None:
    node = make_node("b")
    node.register_pool(pool_config(keys=[KEYS[1]]))
    keys = key_file(tmp_path, KEYS[0])
    config = tmp_path / "agent.toml"
    table = "".join(f"{part}\n".replace("=", " = ", 1) for part in FAST_POOL.split(",")[2:])
    text = f"[[pool]]\nid = 1\npreset = 'local'\nkey_file = '{keys}'\n{table}"
    config.write_text(text)
    a = agent("a", "--config", str(config), pool="")
    key_file(tmp_path, KEYS[1], KEYS[0])
    config.write_text(f"{text}meta = 'new'\nseeds = ['{node.address[0]}:{node.address[1]}']\n")

    a.process.send_signal(signal.SIGHUP)

    # The join comes from a thread of the pool, before or after this.
    a.event("reloaded", pools=[1])
    eventually(lambda: json.loads(a.tell("members", "--json", "--name", "^b$").stdout or "{}").get("name") == "b")
    listed = json.loads(a.tell("keys", "list", "--json").stdout)["keys"]
    assert [key["fingerprint"] for key in listed] == [fingerprint(KEYS[1]), fingerprint(KEYS[0])]
    assert json.loads(a.tell("members", "--json", "--name", "^a$").stdout)["meta"] == "new"
    config.write_text("[[pool]]\nid = 'one'\n")
    a.process.send_signal(signal.SIGHUP)
    assert "needs an id" in a.event("log", level="error")["text"]
    assert a.stop() == 0


def test_keys_from_the_environment_encrypt(agent: StartAgent, make_node: MakeNode) -> None:
    node = make_node("b")
    node.register_pool(pool_config(keys=[KEYS[0]]))
    secret = base64.b64encode(KEYS[0]).decode()
    a = agent("a", "--seed", "{}:{}".format(*node.address), GOSSIP_KEY=secret)
    a.event("join", name="b")
    assert secret not in json.dumps(a.seen)


# The commands about it


def test_members(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent("a")
    b = make_node("b\x1b[31m")
    b.register_pool(pool_config(meta=b"role=web")).join([a.endpoint], timeout=DEADLINE)
    a.event("join", name="b\x1b[31m")

    done = a.tell("members")
    assert done.returncode == 0 and done.stderr == ""
    head, *rows = done.stdout.splitlines()
    assert head.split() == ["pool", "name", "address", "state", "rtt", "meta"]
    assert [row.split()[1] for row in rows] == ["a", r"b\x1b[31m"] and "\x1b" not in done.stdout
    assert "role=web" in rows[1] and "{}:{}".format(*b.address) in rows[1]

    rows = a.tell("members", "--json").stdout.splitlines()
    assert [json.loads(row)["name"] for row in rows] == ["a", "b\x1b[31m"]
    assert a.tell("members", "--name", "^c$").returncode == 1
    assert a.tell("members", "--state", "asleep").returncode == 2
    assert "has no pool 9; it has 1" in a.tell("members", "--pool", "9").stderr
    b.leave(DEADLINE)
    a.event("leave")
    assert json.loads(a.tell("members", "--json", "--state", "left").stdout)["name"] == "b\x1b[31m"
    # Over its port, and found by itself.
    assert run(a.folder, "members", GOSSIP_AGENT=a.url).stdout.split()[:1] == ["pool"]
    assert run(a.folder, "members").returncode == 0


@pytest.mark.slow
def test_messages(agent: StartAgent, make_node: MakeNode) -> None:
    recorder = Recorder()
    # Neither member may fail during a pause, and `ping` waits for `probe_timeout`.
    a = agent("a", pool="1,preset=local,probe_timeout=10s,probe_interval=20s")
    b = make_node("b")
    b.register_pool(pool_config(suspicion_mult=300), recorder).join([a.endpoint], timeout=DEADLINE)
    a.event("join", name="b")

    assert a.tell("send", "b", "one").stdout == "sent 3 bytes to b in pool 1\n"
    done = a.tell("send", "b", "--reliable", "--json", input="two")
    assert json.loads(done.stdout) == {"pool": 1, "to": "b", "bytes": 3, "delivery": "acknowledged"}
    done = a.tell("broadcast", "three", "--json")
    assert json.loads(done.stdout) == {"pool": 1, "bytes": 5, "members": 2}
    for text in (b"one", b"two", b"three"):
        recorder.wait_for("notify_msg", lambda message, text=text: message.data == text)
    assert re.fullmatch(r"b answered in \d+\.\d\d ms\n", a.tell("ping", "b").stdout)
    assert a.tell("meta", "role=db").returncode == 0
    recorder.wait_for("notify_update", lambda member: member.meta == b"role=db")

    assert a.tell("send", "b", "--pool", "1", "three").stdout == "sent 5 bytes to b in pool 1\n"
    done = a.tell("send", "nobody", "x")
    assert (done.returncode, done.stdout) == (1, "")
    assert "pool 1 has no member 'nobody'" in done.stderr
    assert "at most" in a.tell("broadcast", input="x" * 40000).stderr
    with reserved_port() as port:
        assert a.tell("join", f"127.0.0.1:{port}").returncode == 1
    assert a.tell("join", "{}:{}".format(*b.address)).stdout.startswith("joined through 127.0.0.1:")
    assert a.tell("leave").returncode == 0
    assert a.process.wait(DEADLINE) == 0
    assert recorder.named("notify_leave", "a").state is gossip.MemberState.LEFT


def test_several_pools_need_a_choice(agent: StartAgent) -> None:
    a = agent("a", "--pool", "2,preset=local")
    done = a.tell("broadcast", "x")
    assert done.returncode == 1 and "choose a pool with --pool: 1, 2" in done.stderr
    assert a.tell("broadcast", "x", "--pool", "2").returncode == 0
    assert "pool is 3, must be one of 1, 2" in a.tell("ping", "a", "--pool", "3").stderr


@pytest.mark.slow
def test_keys_are_changed_by_fingerprint_and_never_shown(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a", "--key-file", key_file(tmp_path, KEYS[0]))
    old, new = fingerprint(KEYS[0]), fingerprint(KEYS[1])

    def keys(*arguments: str, **more: Any) -> list[tuple[str, bool]]:
        done = a.tell("keys", *arguments, "--json", **more)
        assert done.returncode == 0, done.stderr
        return [(key["fingerprint"], key["primary"]) for key in json.loads(done.stdout)["keys"]]

    assert keys("list") == [(old, True)]
    assert keys("install", "-", input=base64.b64encode(KEYS[1]).decode()) == [(old, True), (new, False)]
    assert keys("use", new[:6]) == [(new, True), (old, False)]
    refused = a.tell("keys", "remove", new)
    assert refused.returncode == 1 and "primary" in refused.stderr
    assert keys("remove", old) == [(new, True)]
    assert "no keys of pool 1 match the fingerprint 'ffff'" in a.tell("keys", "use", "ffff").stderr
    for key in KEYS[:2]:
        assert base64.b64encode(key).decode() not in a.tell("keys", "list").stdout


@pytest.mark.slow
def test_commands_over_the_port_need_the_token(agent: StartAgent, tmp_path: Path) -> None:
    closed = agent("a")
    done = run(tmp_path, "broadcast", "x", "--agent", closed.address)
    assert done.returncode == 4 and "this agent has no token" in done.stderr

    file = tmp_path / "token"
    file.write_text(f"{TOKEN}\n")
    file.chmod(0o600)
    a = agent("b", "--token-file", str(file), "--http", "token")
    for command in (["broadcast", "x"], ["members"]):
        assert run(tmp_path, *command, "--agent", a.address).returncode == 4
        assert run(tmp_path, *command, "--agent", a.address, GOSSIP_TOKEN="wrong" * 5).returncode == 4
        assert run(tmp_path, *command, "--agent", a.address, GOSSIP_TOKEN=TOKEN).returncode == 0
        assert run(tmp_path, *command, "--agent", a.address, "--token-file", str(file)).returncode == 0


def test_a_token_for_reading_allows_no_command(agent: StartAgent, tmp_path: Path) -> None:
    file, token = tmp_path / "read-token", "another-one-for-reading"
    file.write_text(f"{token}\n")
    file.chmod(0o600)
    a = agent("a", "--read-token-file", str(file), "--http", "token", GOSSIP_TOKEN=TOKEN)
    for command in (["members"], ["metrics"], ["explain", "a"]):
        assert run(tmp_path, *command, "--agent", a.address).returncode == 4
        assert run(tmp_path, *command, "--agent", a.address, GOSSIP_TOKEN=token).returncode == 0
    for command in (["broadcast", "x"], ["doctor", "a"], ["keys", "list"], ["leave"]):
        done = run(tmp_path, *command, "--agent", a.address, GOSSIP_TOKEN=token)
        assert done.returncode == 4 and "this token allows only reading" in done.stderr


@pytest.mark.slow
def test_the_control_socket_is_its_owners_alone(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a", "--control", str(tmp_path / "c.sock"))
    assert (tmp_path / "c.sock").stat().st_mode & 0o777 == 0o600
    done = run(tmp_path, "agent", "--bind", "127.0.0.1:0", "--control", str(tmp_path / "c.sock"))
    assert done.returncode == 1 and "is in use by another agent" in done.stderr
    # One that was killed leaves it behind; the next takes its place.
    a.close()
    assert (tmp_path / "c.sock").exists()
    b = agent("b", "--control", str(tmp_path / "c.sock"))
    assert b.tell("ping", "b").returncode in (0, 1)
    (tmp_path / "file").write_text("precious")
    assert run(tmp_path, "agent", "--bind", "127.0.0.1:0", "--control", str(tmp_path / "file")).returncode == 1
    assert (tmp_path / "file").read_text() == "precious"


@pytest.mark.slow
def test_several_agents_are_told_apart(agent: StartAgent, tmp_path: Path) -> None:
    a, b = agent("a"), agent("b")
    done = run(tmp_path, "members")
    assert done.returncode == 2 and a.ready["control"] in done.stderr and b.ready["control"] in done.stderr
    assert run(tmp_path, "members", GOSSIP_AGENT=b.ready["control"]).returncode == 0


@pytest.mark.slow
def test_metrics_and_what_the_port_serves(agent: StartAgent) -> None:
    a = agent("a")
    metrics = a.tell("metrics").stdout
    assert "\ngossip_agent_lines_dropped_total 0\n" in metrics
    assert f'\ngossip_build_info{{version="{gossip.__version__}"' in metrics
    assert re.search(r'^[a-z_]+\{[^}]*pool="1"[^}]*\} \d', metrics, re.MULTILINE)
    code, headers, body = a.get("/metrics")
    assert code == 200 and headers["content-type"].startswith("text/plain; version=0.0.4")
    names, over_http = ({line.split()[0] for line in text.splitlines()} for text in (metrics, body.decode()))
    assert names == over_http
    assert get(a.endpoint, "/")[0] == 200
    off = agent("b", "--http", "off")
    assert run(off.folder, "members", "--agent", off.address).returncode == 3
    assert off.tell("members").returncode == 0


def test_no_agent_answers(tmp_path: Path) -> None:
    with reserved_port() as port:
        for where in (f"127.0.0.1:{port}", str(tmp_path / "none.sock"), "none.sock"):
            done = run(tmp_path, "members", "--agent", where)
            assert done.returncode == 3 and done.stdout == ""
            assert re.fullmatch(rf"gossip: no agent answers at {where}: .*; start it, .* --agent\n", done.stderr)


@pytest.mark.slow
def test_watch_prints_events_and_ends_with_the_agent(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent("a")
    watching = [
        start_command(a.folder, "watch", "--agent", a.ready["control"], *more)
        for more in ([], ["--json"], ["--json", "--all"])
    ]
    text, some, everything = watching
    assert json.loads(everything.line())["event"] == "snapshot"
    # All three follow once this one has its snapshot and the others were told of the first event after it.
    eventually(lambda: json.loads(a.get("/members.json")[2])["followers"] == 3, "three follow")
    make_node("b").register_pool(pool_config()).join([a.endpoint], timeout=DEADLINE)
    a.event("join", name="b")
    a.stop()
    for process in watching:
        out = process.finish(3)
        assert "no agent answers" in process.log()
        lines = out.splitlines()
        if process is text:
            assert any(re.match(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \+ join +pool 1 +b +127", line) for line in lines), out
        else:
            assert any(json.loads(line)["event"] == "join" for line in lines)
        if process is some:
            assert not any(json.loads(line)["event"] in ("ping", "numbers", "snapshot") for line in lines)


@pytest.mark.slow
def test_watch_restores_the_terminal_while_it_is_suspended(agent: StartAgent, tmp_path: Path) -> None:
    leader, follower = pty.openpty()
    # As a shell starts it: the kernel does not stop an orphaned process group.
    words, variables = ["watch", "--agent", agent().ready["control"]], environment(tmp_path, TERM="xterm")
    process = start_command(tmp_path, *words, stdin=subprocess.DEVNULL, stdout=follower, own_group=True, env=variables)

    def expect(text: bytes) -> None:
        out, until = b"", time.monotonic() + DEADLINE
        while text not in out:
            assert select.select([leader], [], [], max(until - time.monotonic(), 0))[0], out
            out += os.read(leader, 65536)

    try:
        expect(b"alive")
        for _ in range(2):
            process.send_signal(signal.SIGTSTP)
            expect(b"\x1b[?25h\x1b[?1049l")
            eventually(lambda: os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WNOHANG) is not None)
            process.send_signal(signal.SIGCONT)
            expect(b"\x1b[?1049h\x1b[?25l")
    finally:
        process.kill()
        os.close(leader)
        os.close(follower)


@pytest.mark.slow
def test_a_terminal_gets_colours_unless_they_are_turned_off(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a")
    for command in ("members", "watch"):
        out = on_a_terminal(tmp_path, command, until=a.address, GOSSIP_AGENT=a.url)
        assert "\x1b[" in out and a.address in out
    assert "\x1b[" not in on_a_terminal(tmp_path, "members", until=a.address, GOSSIP_AGENT=a.url, NO_COLOR="1")


@pytest.mark.slow
def test_a_reader_that_has_enough_is_no_error(agent: StartAgent) -> None:
    a = agent("a")
    command = [*COMMAND, "metrics", "--agent", a.ready["control"]]
    done = subprocess.run(
        ["bash", "-o", "pipefail", "-c", '"$@" | head -n 1', "bash", *command],
        capture_output=True, text=True, check=False, env=environment(a.folder),
    )  # fmt: skip
    assert done.stderr == "" and done.returncode == 0 and done.stdout.count("\n") == 1


@pytest.mark.slow
def test_the_demonstration_plays_to_its_end(tmp_path: Path) -> None:
    done = run(tmp_path, "demo", "--once", "--nodes", "3", "--json")
    assert done.returncode == 0, done.stderr
    told = [(event["event"], event.get("name")) for event in map(json.loads, done.stdout.splitlines())]
    expected = [("join", "ben"), ("join", "cleo"), ("fail", "ben"), ("join", "ben"), ("leave", "ben")]
    remaining = iter(told)
    assert all(wanted in remaining for wanted in expected), told
    # Only the end of a process is noticed without a suspicion.
    assert ("suspect", "ben") not in told[: told.index(("fail", "ben"))], told


def test_systemd_is_told(agent: StartAgent, tmp_path: Path) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as told:
        told.bind(str(tmp_path / "notify"))
        told.settimeout(DEADLINE)
        a = agent("a", NOTIFY_SOCKET=str(tmp_path / "notify"))
        assert told.recv(100) == b"READY=1"
        assert a.stop() == 0
        assert told.recv(100) == b"STOPPING=1"

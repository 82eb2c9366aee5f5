"""`min_members`, `prefer_idle_servers` and `sticky_keys` in the agent."""

import json
import socket
from pathlib import Path

import pytest
from cli import AgentProcess, StartAgent, get
from conftest import MakeNode
from rpc.busy_server import Servers, patient
from support import DEADLINE, eventually


def readiness(agent: AgentProcess) -> tuple[int, str]:
    status, _, body = get(agent.endpoint, "/readyz")
    return status, body.decode().strip()


def test_an_agent_says_how_many_members_are_missing(agent: StartAgent, make_node: MakeNode, tmp_path: Path) -> None:
    def join(name: str, id: int) -> None:
        make_node(name).register_pool(patient().replace(id=id)).join([a.address], timeout=DEADLINE)

    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(path := str(tmp_path / "notify"))
        systemd.settimeout(DEADLINE)
        options = ["--pool", "2,min_members=2", "--pool", "3", "--ready-timeout", "100ms"]
        a = agent("a", *options, pool="1,min_members=3", NOTIFY_SOCKET=path)

        assert "min_members" in a.warning("missing=2")
        missing = "pool {} is missing {} of {} members (min_members)".format
        assert readiness(a) == (503, f"joining; {missing(1, 2, 3)}; {missing(2, 1, 2)}")
        assert [a.get(route)[0] for route in ("/healthz", "/", "/topics.json?pool=1")] == [200] * 3
        assert "has not joined" in a.tell("call", "work", "", "--pool", "1", "--timeout", "0.05").stderr
        join("b", 1)
        join("c", 2)
        eventually(lambda: readiness(a) == (503, f"joining; {missing(1, 1, 3)}"))
        systemd.sendto(b"so far", path)
        assert b"READY=1" not in list(iter(lambda: systemd.recv(100), b"so far"))

        with make_node("d") as last:
            last.register_pool(patient(seeds=[a.address]))
            assert systemd.recv(100) == b"READY=1"
        a.event("leave")
        assert readiness(a) == (200, "ok")


@pytest.mark.slow
def test_calls_follow_the_settings_of_the_file(agent: StartAgent, make_node: MakeNode, tmp_path: Path) -> None:
    servers = Servers(make_node)
    (file := tmp_path / "agent.toml").write_text(f"""
        [[pool]]
        id = 1
        seeds = ["{servers.busy.local_node.endpoint}", "{servers.idle.local_node.endpoint}"]
        probe_interval = "30s"
        probe_timeout = "15s"
        min_members = 3
        prefer_idle_servers = true
        sticky_keys = true
    """)
    a = agent("a", "--config", str(file), pool="")
    for pool in (servers.busy, servers.idle):
        pool.serve("ping", lambda _: b"")
    eventually(lambda: len(a.tell("call", "ping", "", "--all").stdout.splitlines()) == 2)

    with servers.holding(lambda key: a.tell("call", "work", "", "--key", key, "--timeout", "60", "--json")) as held:
        assert {a.tell("call", "work", "").stdout.strip() for _ in range(12)} == {"idle"}
    assert (held.result().returncode, json.loads(held.result().stdout)["reason"]) == (6, "declined")

"""`gossip map` and /map.json."""

import json
import subprocess
import time
from datetime import datetime
from pathlib import Path

import gossip
import pytest
from cli import COMMAND, FAST_POOL, AgentProcess, StartAgent, environment, get, run_here
from conftest import MakeNode
from gossip_agent.cli.parser import parse
from gossip_agent.config.settings import load
from support import DEADLINE, eventually, pool_config

TOKEN, READ_TOKEN = "t" * 16, "r" * 16


@pytest.fixture
def writer(make_node: MakeNode) -> gossip.Pool:
    return make_node("b").register_pool(pool_config(map_size=16 << 20, suspicion_mult=1000))


def joined(agent: StartAgent, writer: gossip.Pool) -> AgentProcess:
    """An agent that has received the writer's map, and has a second pool without a map."""
    pool = f"{FAST_POOL},map_size=16MiB,suspicion_mult=1000,seed={writer.local_node.endpoint}"
    a = agent("a", "--pool", "2", pool=pool, GOSSIP_TOKEN=TOKEN, GOSSIP_READ_TOKEN=READ_TOKEN)
    wanted = {"complete": True, "total": len(writer.map.entries())}
    eventually(lambda: wanted.items() <= json.loads(get(a.endpoint, "/map.json?limit=0")[2]).items())
    return a


def test_it_shows_who_wrote_what_and_when(agent: StartAgent, writer: gossip.Pool) -> None:
    before = time.time()
    writer.map["flags/é &"] = b"on\x1b[2J\xff"
    writer.map.own.put("web", b"10.0.0.7:8080", ttl=3600)
    a = joined(agent, writer)

    flag, web = map(json.loads, a.tell("map", "--json").stdout.splitlines())
    assert (flag["key"], flag["writer"], flag["own"], flag["size"], flag["expires"]) == (
        "flags/é &",
        "b",
        False,
        7,
        None,
    )
    assert before - 1 < datetime.fromisoformat(flag["written"]).timestamp() < time.time() + 1
    assert web["own"] and web["expires"] > web["written"]
    _, row = a.tell("map", "flags/é &").stdout.splitlines()
    assert row.endswith(r"on\x1b[2J\xff")
    assert a.tell("map", "--get", "web", "--member", "b").stdout == "10.0.0.7:8080"
    for arguments, status, text in (
        (["nothing"], 1, ""),
        (["\udcff"], 1, "the prefix is invalid"),
        (["--get", "web"], 1, "add --member"),
        (["--pool", "2"], 1, "pool 2 has no map; set map_size"),
        (["--pool", "9"], 1, "choose one of these pools: 1, 2"),
        (["--member", "b"], 2, "requires --get"),
    ):
        done = a.tell("map", *arguments)
        assert done.returncode == status and text in done.stderr, done


def test_values_require_the_token(agent: StartAgent, writer: gossip.Pool) -> None:
    writer.map["password"] = b"hunter2"
    a = joined(agent, writer)
    for token in ("wrong", READ_TOKEN, TOKEN):
        listed = run_here(a.folder, "map", "--json", "--agent", a.address, GOSSIP_TOKEN=token)
        assert json.loads(listed.stdout)["text"] == ("hunter2" if token == TOKEN else None)
        got = run_here(a.folder, "map", "--get", "password", "--agent", a.address, GOSSIP_TOKEN=token)
        assert (got.returncode, got.stdout) == ((0, "hunter2") if token == TOKEN else (4, ""))
    for path in ("/map.json", "/members.json"):
        assert b"hunter2" not in get(a.endpoint, path)[2]


def test_large_maps_and_values_come_in_bounded_pages(agent: StartAgent, writer: gossip.Pool) -> None:
    large, keys = bytes(range(256)) * 4096, [f"k{number:04}" for number in range(1100)]
    writer.map.update({**dict.fromkeys(keys, b"v"), keys[0]: large, keys[1]: "日".encode() * 100})
    a = joined(agent, writer)

    assert len(get(a.endpoint, "/map.json", f"Authorization: Bearer {TOKEN}")[2]) < 20_000
    for query in ("limit=1001", "start=-1", "start=" + "9" * 5000):
        assert get(a.endpoint, f"/map.json?{query}")[0] == 400
    assert json.loads(a.tell("map", keys[1], "--json").stdout)["text"] == "日" * 85
    assert "showing 1000 of 1100 entries" in a.tell("map").stderr
    assert [json.loads(row)["key"] for row in a.tell("map", "--json", "--limit", "5000").stdout.splitlines()] == keys
    command = [*COMMAND, "map", "--get", keys[0], "--agent", a.ready["control"]]
    assert subprocess.check_output(command, env=environment(a.folder), timeout=DEADLINE) == large


def test_sizes_may_have_a_binary_unit(tmp_path: Path) -> None:
    for text in ("67108864", "64MiB", "64 mib", "65536KiB"):
        assert load(parse(["agent", "--pool", f"1,map_size={text}"]), {}).pools[0].map_size == 64 << 20
    assert "a size such as 512KiB, 64MiB" in run_here(tmp_path, "agent", "--check", "--pool", "1,map_size=64MB").stderr

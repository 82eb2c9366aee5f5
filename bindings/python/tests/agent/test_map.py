"""`gossip map` and /map.json."""

import base64
import json
import subprocess
import time
from datetime import datetime
from pathlib import Path

import gossip
import pytest
from cli import COMMAND, FAST_POOL, AgentProcess, StartAgent, environment, get, run
from conftest import MakeNode
from support import DEADLINE, eventually, pool_config

from .effects import start

TOKEN, READ_TOKEN = "t" * 16, "r" * 16


@pytest.fixture
def writer(make_node: MakeNode) -> gossip.Pool:
    return make_node("b").register_pool(pool_config(map_size=16 << 20, suspicion_mult=1000))


def joined(agent: StartAgent, writer: gossip.Pool) -> AgentProcess:
    """An agent that has received the writer's map, and has a second pool without a map."""
    pool = f"{FAST_POOL},map_size=16MiB,suspicion_mult=1000,seed={writer.local_node.endpoint}"
    a = agent("a", "--pool", "2", pool=pool, GOSSIP_TOKEN=TOKEN, GOSSIP_READ_TOKEN=READ_TOKEN)
    wanted = {"complete": True, "total": len(writer.map.entries())}
    eventually(lambda: a.get("/map.json?limit=0")[0] == 200)
    eventually(lambda: wanted.items() <= json.loads(a.get("/map.json?limit=0")[2]).items())
    return a


@pytest.mark.slow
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
    for token in (READ_TOKEN, TOKEN):
        listed = run(a.folder, "map", "--json", "--agent", a.address, GOSSIP_TOKEN=token)
        assert json.loads(listed.stdout)["text"] == ("hunter2" if token == TOKEN else None)
        got = run(a.folder, "map", "--get", "password", "--agent", a.address, GOSSIP_TOKEN=token)
        assert (got.returncode, got.stdout) == ((0, "hunter2") if token == TOKEN else (4, ""))
    for path in ("/map.json", "/members.json"):
        assert b"hunter2" not in a.get(path)[2] and a.get(path)[0] == 200


@pytest.mark.slow
def test_large_maps_and_values_come_in_bounded_pages(agent: StartAgent, writer: gossip.Pool) -> None:
    large, keys = bytes(range(256)) * 4096, [f"k{number:04}" for number in range(1100)]
    writer.map.update({**dict.fromkeys(keys, b"v"), keys[0]: large, keys[1]: "日".encode() * 100})
    a = joined(agent, writer)

    assert len(get(a.endpoint, "/map.json", f"Authorization: Bearer {TOKEN}")[2]) < 20_000
    for query in ("limit=1001", "start=-1", "start=" + "9" * 5000):
        assert a.get(f"/map.json?{query}")[0] == 400
    assert json.loads(a.tell("map", keys[1], "--json").stdout)["text"] == "日" * 85
    assert "showing 1000 of 1100 entries" in a.tell("map").stderr
    assert [json.loads(row)["key"] for row in a.tell("map", "--json", "--limit", "5000").stdout.splitlines()] == keys
    command = [*COMMAND, "map", "--get", keys[0], "--agent", a.ready["control"]]
    assert subprocess.check_output(command, env=environment(a.folder), timeout=DEADLINE) == large


def test_sizes_may_have_a_binary_unit(tmp_path: Path) -> None:
    texts = ("67108864", "64MiB", "64 mib", "65536KiB")
    a = start(tmp_path, *(f"--pool={id},map_size={text}" for id, text in enumerate(texts, 1)))
    assert [pool["map_size"] for pool in a.snapshot()["pools"]] == [64 << 20] * 4
    assert "a size such as 512KiB, 64MiB" in run(tmp_path, "agent", "--check", "--pool", "1,map_size=64MB").stderr


def test_it_sets_and_deletes_entries(agent: StartAgent, writer: gossip.Pool, tmp_path: Path) -> None:
    large = bytes(range(256)) * 4096
    (tmp_path / "large").write_bytes(large)
    writer.map.update({"old": b"1", "settings": b"2"})
    writer.map.own["web"] = b"3"
    a = joined(agent, writer)

    assert a.tell("map", "--set", "dark", "--ttl", "2h", "on").returncode == 0
    assert a.tell("map", "--set", "empty", "").returncode == 0
    assert a.tell("map", "--set", "piped", input="a line\n").returncode == 0
    assert a.tell("map", "--delete", "old").returncode == 0
    remote = ("map", "--set", "large", "--file", str(tmp_path / "large"), "--agent", a.address)
    assert run(a.folder, *remote, GOSSIP_TOKEN=TOKEN).returncode == 0

    wanted = {"dark": b"on", "empty": b"", "large": large, "piped": b"a line\n", "settings": b"2"}
    eventually(lambda: writer.map.copy() == wanted)
    assert 7000 < writer.map.entries("dark")[0].expires_at - time.time() < 7201  # type: ignore[operator]
    assert "settings" in a.tell("map", "set").stdout
    for arguments, status, text in (
        (["--delete", "web"], 1, "only their members can delete own entries"),
        (["--set", "dark=off"], 2, "the value is missing"),
        (["--set", "k", "v", "--ttl", "nan"], 2, "must be more than 0"),
        (["--set", "k", "--file", "/dev/zero"], 2, "longer than 1048576 bytes"),
        (["--set", "k" * 256, "v"], 1, "must have 1 to 255"),
        (["--set", "k", "v", "--pool", "2"], 1, "pool 2 has no map"),
        (["--ttl", "5"], 2, "requires --set"),
    ):
        done = a.tell("map", *arguments)
        assert done.returncode == status and text in done.stderr, done


def test_changes_and_dumps_require_the_token(agent: StartAgent, writer: gossip.Pool, tmp_path: Path) -> None:
    writer.map["password"] = b"hunter2"
    a = joined(agent, writer)
    (file := tmp_path / "map.json").write_text('{"key":"k","text":"v"}')
    for arguments in (["--set", "k", "v"], ["--delete", "password"], ["--load", str(file)], ["--dump"]):
        for token in ("wrong", READ_TOKEN):
            done = run(a.folder, "map", *arguments, "--agent", a.address, GOSSIP_TOKEN=token)
            assert (done.returncode, done.stdout) == (4, "")
    assert json.loads(a.get("/map.jsonl")[2].splitlines()[1])["value_base64"] is None
    assert get(a.endpoint, "/control/set", "Content-Length: 100000", method="POST")[0] == 413
    assert [json.loads(line)["key"] for line in a.tell("map", "--dump").stdout.splitlines()] == ["password"]


@pytest.mark.slow
def test_a_saved_map_survives_a_restart_of_everything(agent: StartAgent, writer: gossip.Pool, tmp_path: Path) -> None:
    shared = {f"\x01{number:04}": b"%d" % number for number in range(1500)}
    shared |= {"large": bytes(range(256)) * 4096, "latin-1": b"caf\xe9", "escaped": rb"caf\xe9", "empty": b""}
    writer.map.update(shared)
    writer.map.put("session", b"s", ttl=3600)
    writer.map.own["web"] = b"10.0.0.7:8080"
    saved = joined(agent, writer).tell("map", "--json").stdout
    file = tmp_path / "map.json"
    fresh = agent("fresh", pool=f"{FAST_POOL},map_size=2MiB")

    file.write_text(saved + "{")
    refused = fresh.tell("map", "--load", str(file))
    assert refused.returncode == 2 and "line 1507 of" in refused.stderr and not fresh.tell("map", "--json").stdout

    file.write_text(saved + '{"key":"past","text":"v","expires":"2001-01-01T00:00:00Z"}')
    # The second time, the entries fit only because they replace themselves.
    for _ in range(2):
        loaded = fresh.tell("map", "--load", str(file))
        assert loaded.stdout == "loaded 1505 entries into pool 1; skipped 1 expired and 1 own\n", loaded
    entries = {entry["key"]: entry for entry in map(json.loads, fresh.tell("map", "--dump").stdout.splitlines())}
    assert 3500 < datetime.fromisoformat(entries.pop("session")["expires"]).timestamp() - time.time() < 3601
    assert {key: base64.b64decode(entry["value_base64"]) for key, entry in entries.items()} == shared

    file.write_text('{"key":"a","text":"fits"}\n{"key":"b","text":"%s"}' % ("v" * (1 << 20)))
    assert "raise map_size; nothing was loaded" in fresh.tell("map", "--load", str(file)).stderr
    assert fresh.tell("map", "--get", "a").returncode == 1

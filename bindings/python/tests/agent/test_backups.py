"""Dumps and loads that can be trusted, and a map that isn't complete."""

import json
import re
import signal
import socket
import stat
import sys
from pathlib import Path

import pytest
from cli import FAST_POOL, AgentProcess, StartAgent, drain, get, parsed, start_command
from conftest import MakeNode
from support import DEADLINE, eventually, pool_config

from .fakes import Json, fake_agent

pytestmark = pytest.mark.slow

TOKEN = "t" * 16
BEARER = f"Authorization: Bearer {TOKEN}"
INCOMPLETE = "has not received the whole map"


def keeper(agent: StartAgent, size: str = "1MiB", *arguments: str) -> AgentProcess:
    return agent("a", *arguments, pool=f"{FAST_POOL},map_size={size},suspicion_mult=1000", GOSSIP_TOKEN=TOKEN)


def lines(prefix: str, count: int, text: str = "on") -> str:
    return "".join(json.dumps({"key": f"{prefix}/{number:06}", "text": text}) + "\n" for number in range(count))


def total(a: AgentProcess) -> int:
    return int(json.loads(a.get("/map.json?limit=0")[2])["total"])


def test_whole_files_load_and_cut_ones_do_not(agent: StartAgent) -> None:
    a = keeper(agent)
    assert a.tell("map", "--load", "-", input=lines("k", 10)).stderr == ""
    fetched = get(a.endpoint, "/map.jsonl?complete=true", BEARER)[2].decode()
    for saved in (a.tell("map", "--dump").stdout, a.tell("map", "--json").stdout, fetched):
        whole = a.tell("map", "--load", "-", input=saved)
        assert (whole.stdout, whole.stderr) == ("loaded 10 entries into pool 1\n", "")
        cut = "".join(saved.splitlines(keepends=True)[:-1])
        refused = a.tell("map", "--load", "-", input=cut)
        assert refused.returncode == 2 and "only the first 9 of 10" in refused.stderr
        assert a.tell("map", "--load", "-", "--partial", input=cut).stdout == "loaded 9 entries into pool 1\n"


def test_a_dump_replaces_its_file_and_keeps_the_mode(agent: StartAgent, tmp_path: Path) -> None:
    a = keeper(agent)
    file, link = tmp_path / "map.json", tmp_path / "latest"
    link.symlink_to(file)
    for count, mode in ((1, 0o600), (2, 0o640)):
        a.tell("map", "--load", "-", input=lines("k", count))
        assert a.tell("map", "--dump", "--file", str(link)).returncode == 0
        assert file.read_text() == a.tell("map", "--dump").stdout and stat.S_IMODE(file.stat().st_mode) == mode
        file.chmod(0o640)
    assert "cannot be written: no such file" in a.tell("map", "--dump", "--file", str(tmp_path / "no/map")).stderr


def test_an_empty_dump_gets_a_warning(agent: StartAgent, tmp_path: Path) -> None:
    a = keeper(agent)
    file = str(tmp_path / "map.json")
    a.tell("map", "--set", "flags/dark", "on")
    assert a.tell("map", "--dump", "--file", file).stderr == ""
    assert "no shared entry with this prefix" in a.tell("map", "--dump", "falgs/").stderr
    a.tell("map", "--delete", "flags/dark")
    for arguments in ([], ["--file", file]):
        done = a.tell("map", "--dump", *arguments)
        assert (done.returncode, done.stdout) == (0, "")
        assert "warning: the dump is empty, because pool 1 has no shared entry\n" in done.stderr


def test_a_dump_of_a_new_agent_without_seeds_names_the_cause(agent: StartAgent) -> None:
    done = keeper(agent).tell("map", "--dump")
    assert done.returncode == 1 and "has no map until the first write or join" in done.stderr


def test_the_first_write_of_an_agent_without_seeds_gets_no_warning(agent: StartAgent) -> None:
    assert keeper(agent).tell("map", "--set", "k", "v").stderr == ""


def test_every_command_says_that_the_map_is_incomplete(agent: StartAgent, tmp_path: Path) -> None:
    (backup := tmp_path / "map.json").write_text(lines("k", 1))
    with socket.socket() as down:
        down.bind(("127.0.0.1", 0))
        pool = f"{FAST_POOL},map_size=1MiB,ready_timeout=1s"
        a = agent("a", "--seed", "{}:{}".format(*down.getsockname()), pool=pool, GOSSIP_TOKEN=TOKEN)
        # The agent withholds its map while it waits for that seed.
        eventually(lambda: a.tell("map", "--set", "k", "v").returncode == 0)
        for arguments, status in (
            (["--set", "k", "v"], 0),
            (["--get", "k"], 0),
            (["--get", "other"], 1),
            ([], 0),
            (["--json"], 0),
            (["--delete", "k"], 0),
            (["--delete", "k"], 1),
            (["--load", str(backup)], 0),
            (["--dump"], 1),
            (["--dump", "--file", str(backup)], 1),
        ):
            done = a.tell("map", *arguments)
            assert (done.returncode, done.stderr.count(INCOMPLETE)) == (status, 1), done
        assert get(a.endpoint, "/map.jsonl?complete=true", BEARER)[0] == 503
    assert backup.read_text() == lines("k", 1)


def test_after_many_deletions_a_load_writes_all_entries_or_none(agent: StartAgent, make_node: MakeNode) -> None:
    a = keeper(agent)
    assert a.tell("map", "--load", "-", input=lines("old", 4000)).returncode == 0
    cleaner = make_node("b").register_pool(pool_config(map_size=1 << 20, suspicion_mult=1000))
    cleaner.join([a.endpoint], timeout=DEADLINE)
    cleaner.map.clear()
    eventually(lambda: total(a) == 0)

    refused = a.tell("map", "--load", "-", input=lines("new", 4000))
    assert refused.returncode == 1 and re.search("recent deletions .* nothing was loaded", refused.stderr)
    entries = [{"key": f"new/{number:06}", "data": "b24="} for number in range(4000)]
    status, error = a.post("load", entries=entries)
    assert status == 409 and "recent deletions" in error
    assert total(a) == 0
    # These entries replace their deletions, so they fit.
    assert a.tell("map", "--load", "-", input=lines("old", 4000)).returncode == 0 and total(a) == 4000


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_an_interrupted_load_says_how_far_it_got(agent: StartAgent, number: int) -> None:
    a = keeper(agent)

    def relay(path: str, body: Json) -> Json:
        if path == "/control/load" and len(fake.bodies("load")) == 1:
            load.send_signal(number)
            eventually(lambda: re.search(r"(?m)^ShdPnd:\s+0+$", Path(f"/proc/{load.pid}/status").read_text()))
        return a.command(path.removeprefix("/control/"), **body)

    with fake_agent(relay) as fake:
        load = start_command(a.folder, "map", "--load", "-", "--agent", fake.address)
        load.write(lines("k", 3000).encode())
        load.finish(128 + number)

    loaded = total(a)
    assert 0 < loaded < 3000
    assert f"interrupted; {loaded} of 3000 entries were loaded, up to the key 'k/{loaded - 1:06}';" in load.log()


def test_a_dump_is_a_snapshot(agent: StartAgent) -> None:
    a = keeper(agent, "32MiB")
    # More than the kernel's buffers hold, so that the agent is still writing when the map changes.
    a.tell("map", "--load", "-", input=lines("k", 20, "v" * 1_000_000))
    with socket.create_connection(a.endpoint, timeout=DEADLINE) as reader:
        reader.sendall(f"GET /map.jsonl HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{BEARER}\r\n\r\n".encode())
        first = reader.recv(1)
        assert a.tell("map", "--delete", "k/000019").returncode == a.tell("map", "--set", "k/1", "v").returncode == 0
        body = parsed(first + drain(reader))[2]
    assert re.findall(rb'"key":"k/(\d+)"', body) == [b"%06d" % number for number in range(20)]


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
@pytest.mark.parametrize(("count", "size"), [(30_000, 2), (16, 1 << 20)])
def test_a_dump_needs_little_memory(agent: StartAgent, count: int, size: int) -> None:
    a = keeper(agent, "64MiB")
    a.tell("map", "--load", "-", input=lines("k", count, "v" * size))
    process = Path(f"/proc/{a.process.pid}")

    def kib(field: str) -> int:
        return int((process / "status").read_text().partition(f"{field}:")[2].split()[0])

    before = kib("VmRSS")
    # Resets the peak (proc(5)).
    (process / "clear_refs").write_text("5")
    assert a.tell("map", "--dump").stdout.count("\n") == count
    assert kib("VmHWM") < before * 1.2


def test_empty_dumps_keep_the_former_backup(agent: StartAgent, tmp_path: Path) -> None:
    a, file, previous = keeper(agent), tmp_path / "map.json", tmp_path / "map.json.previous"
    dump = ("map", "--dump", "--file", str(file))
    a.tell("map", "--set", "flag", "on")
    assert a.tell(*dump).returncode == a.tell(*dump).returncode == 0 and not previous.exists()
    backup = file.read_bytes()
    a.tell("map", "--delete", "flag")

    previous.mkdir()
    assert a.tell(*dump).returncode == 1 and file.read_bytes() == backup
    previous.rmdir()
    assert previous.name in a.tell(*dump).stderr
    assert json.loads(a.tell("map", "--load", str(file), "--json").stdout)["loaded"] == 0
    for blank in (file.read_bytes(), b"", b"\xef\xbb\xbf\r\n"):
        file.write_bytes(blank)
        assert a.tell(*dump).returncode == 0 and previous.read_bytes() == backup

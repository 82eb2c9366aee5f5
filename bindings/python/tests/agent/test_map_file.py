"""An agent with a `map_file`."""

import re
import signal
from pathlib import Path

import pytest
from cli import StartAgent, run
from support import ROOT


@pytest.mark.slow
def test_the_map_survives_a_restart_and_a_check_beside_the_agent_touches_nothing(
    agent: StartAgent, tmp_path: Path
) -> None:
    (volume := tmp_path / "volume").mkdir()
    (config := tmp_path / "agent.toml").write_text(
        '\ufeff[[pool]]\nid = 1\nmap_size = "1MiB"\nmap_file = " volume/flags.map "\n', encoding="utf-8"
    )
    check = ("agent", "--check", "--config", str(config))
    assert run(tmp_path, *check).returncode == 0 and not list(volume.iterdir())
    first = agent("a", "--config", str(config), pool="")
    before = (volume / "flags.map").stat().st_ino, volume.stat().st_mtime_ns

    assert run(tmp_path, *check).returncode == 0
    assert ((volume / "flags.map").stat().st_ino, volume.stat().st_mtime_ns) == before
    second = run(tmp_path, "agent", "--bind", "127.0.0.1:0", "--config", str(config))
    assert second.returncode == 1 and "is in use by another process" in second.stderr

    assert first.tell("map", "--set", "flag", "on").returncode == 0
    assert first.tell("leave").returncode == 0 and first.process.wait() == 0
    restarted = agent("a", pool=f"1,map_size=1MiB,map_file={volume}/flags.map")
    assert restarted.tell("map", "--get", "flag").stdout.strip() == "on"


def test_an_agent_that_ends_without_its_save_says_so(agent: StartAgent, tmp_path: Path) -> None:
    running = agent("a", "--set", "leave_timeout=100ms", pool=f"1,map_size=1MiB,map_file={tmp_path}/map")
    (tmp_path / "map.tmp-0123456789abcdef").mkdir()
    assert running.tell("map", "--set", "flag", "on").returncode == 0

    running.stop(signal.SIGINT)

    assert f"{tmp_path}/map" in running.warning("the pool has ended without saving its map")


def test_a_relative_path_in_the_configuration_ignores_the_working_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/agent.toml").write_text('[[pool]]\nid = 1\nmap_size = "1MiB"\nmap_file = "pool.map"\n')
    (tmp_path / "pool.map").write_text("another file")
    monkeypatch.chdir(tmp_path)

    assert run(tmp_path, "agent", "--check", "--config", "etc/agent.toml").returncode == 0


@pytest.mark.parametrize(
    ("pools", "cause"),
    [
        (["1,map_size=1MiB,map_file={}/damaged"], "is damaged"),
        (["1,map_size=1MiB,map_file={}"], "is a folder"),
        (["1,map_size=1MiB,map_file={}/volume/map"], "needs the folder"),
        (["1,map_size=1MiB,map_file= "], "is blank"),
        (["1,map_size=1MiB,map_file={}/\udcff"], "UTF-8"),
        (["1,map_file={}/map"], "set map_size too"),
        (["1,map_size=1MiB,map_file={}/map", "2,map_size=1MiB,map_file={}/./map"], "give each its own"),
    ],
)
def test_a_check_finds_what_would_fail_the_start(tmp_path: Path, pools: list[str], cause: str) -> None:
    (tmp_path / "damaged").touch()

    done = run(tmp_path, "agent", "--check", *(f"--pool={pool.format(tmp_path)}" for pool in pools))

    assert done.returncode == 2 and cause in done.stderr and "map_file" in done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["damaged"]


def test_the_examples_put_the_file_where_it_lasts(tmp_path: Path) -> None:
    [state] = re.findall(r"^StateDirectory=(.*)", (ROOT / "packaging/gossip-agent.service").read_text(), re.MULTILINE)
    assert f'# map_file = "/var/lib/{state}/' in (ROOT / "examples/agent.toml").read_text()
    manifest = (ROOT / "examples/saved-map.yaml").read_text()
    [pool] = re.findall(r'args: \[--pool, "(.*)"\]', manifest)
    [claim] = re.findall(r"volumeClaimTemplates:\n *- metadata: \{name: (\w+)", manifest)
    [mount] = re.findall(rf"name: {claim}, mountPath: (\S+)\}}", manifest)

    assert f"map_file={mount}/" in pool
    assert run(tmp_path, "agent", "--check", "--pool", pool.replace(mount, str(tmp_path))).returncode == 0

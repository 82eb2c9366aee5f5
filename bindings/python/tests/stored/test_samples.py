"""Every file that a release has stored opens, whole, whatever the clock says."""

import base64
import gzip
import json
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any

import gossip
import pytest
from cli import StartAgent, run
from support import DEADLINE, config, eventually

from stored.contents import DELETED, DUMPS, KEY_FILES, MAP_FILES, SAVED, WORKERS

SAMPLES = Path(__file__).with_name("samples")
PATIENT: dict[str, Any] = {"probe_interval": 60, "probe_timeout": 5, "tcp_timeout": 30}
LEASE_END = datetime.fromisoformat("2200-01-01T00:00:00Z").timestamp()


@pytest.fixture
def samples(tmp_path: Path) -> Path:
    """A copy, because a node locks and rewrites its files. Git keeps no modes, so each file gets the mode 0600."""
    copy = Path(shutil.copytree(SAMPLES, tmp_path / "samples"))
    for packed in list(copy.rglob("*.gz")):
        packed.with_suffix("").write_bytes(gzip.decompress(packed.read_bytes()))
    for file in filter(Path.is_file, copy.rglob("*")):
        file.chmod(0o600)
    return copy


@contextmanager
def plain_node(id: int, name: str = "reader", **settings: Any) -> Iterator[gossip.Pool]:
    with gossip.Gossip(config(name)) as node:
        yield node.register_pool(gossip.PoolConfig.lan(id, map_size=64 << 20, **PATIENT, **settings))


def worker(file: Path, **settings: Any) -> gossip.ConnectedPool:
    return gossip.connect("shop", bind_port=0, map_file=file, leave_timeout=DEADLINE, **PATIENT, **settings)


def assert_whole(pool: gossip.Pool, entries: dict[str, bytes]) -> None:
    eventually(lambda: "expired" not in pool.map)
    assert pool.map.copy() == entries
    assert not pool.map.each("load")
    for entry in pool.map.entries():
        if entry.key == "lease":
            # If the clock is before the save, a time to live goes on from now.
            assert entry.expires_at == pytest.approx(LEASE_END - max(0, entry.written_at - time.time()), abs=600)
        else:
            assert entry.expires_at is None


def test_every_sample_has_its_contents_listed() -> None:
    for folder, listed in ("dumps", DUMPS), ("map_files", MAP_FILES), ("workers", WORKERS), ("keys", KEY_FILES):
        assert {file.name for file in (SAMPLES / folder).iterdir()} == set(listed)


def test_dumps(agent: StartAgent) -> None:
    loader = agent(pool="7,map_size=1MiB")
    with plain_node(7) as pool:
        pool.join([loader.address], timeout=DEADLINE)
        for name, (keys, own) in DUMPS.items():
            file = SAMPLES / "dumps" / name
            # A failed backup leaves 0 bytes too.
            accept_empty = [] if file.stat().st_size else ["--partial"]
            loaded = loader.tell("map", "--load", str(file), "--pool", "7", "--json", *accept_empty)
            assert loaded.returncode == 0, loaded.stderr
            counts = json.loads(loaded.stdout)
            assert (counts["loaded"], counts["expired"], counts["own"]) == (len(keys), 0, own), name

            dumped = [json.loads(line) for line in loader.tell("map", "--dump").stdout.splitlines()]
            entries = {entry["key"]: base64.b64decode(entry["value_base64"]) for entry in dumped}
            assert entries == {key: SAVED[key] for key in keys}, name
            for entry in dumped:
                expires = entry["expires"] and datetime.fromisoformat(entry["expires"]).timestamp()
                assert expires == (pytest.approx(LEASE_END, abs=600) if entry["key"] == "lease" else None), name

            eventually(lambda: len(pool.map) == len(keys))  # noqa: B023
            pool.map.clear()
            eventually(lambda: not loader.tell("map", "--dump").stdout)


@pytest.mark.parametrize("name", MAP_FILES)
def test_map_files(samples: Path, name: str) -> None:
    with plain_node(7, map_file=samples / "map_files" / name) as pool:
        assert_whole(pool, MAP_FILES[name])
        assert all(entry.writer == "ada" for entry in pool.map.entries())


@pytest.mark.parametrize("name", WORKERS)
def test_folders_of_workers(samples: Path, name: str) -> None:
    folder, (entries, writers) = samples / "workers" / name, WORKERS[name]
    settings = {"map_size": 4096} if name.endswith("overfull") else {}
    # The second start reads what the first one has saved.
    for _ in range(2):
        with worker(folder / "shop.map", **settings) as pool:
            assert_whole(pool, entries)
            found = {entry.writer.partition("-")[0] for entry in pool.map.entries() if entry.key in SAVED}
            assert writers in (None, found)
    assert not list(folder.glob("*.bad-*"))


@pytest.mark.parametrize(
    ("later", "earlier", "entries"),
    [
        *(
            (f"map_files/{at}-entries.map", f"map_files/{at}-earlier.map", SAVED)
            for at in ("5cd2e329", "a914bf00", "d586d121")
        ),
        *(
            (f"workers/{name}/shop.map", f"workers/{name}/earlier.map", WORKERS[name][0])
            for name in ("81ca182f", "464c9418", "a914bf00", "d586d121")
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_deletions_prevail_over_an_earlier_file(
    samples: Path, later: str, earlier: str, entries: dict[str, bytes]
) -> None:
    id, label = (7, "") if later.startswith("map_files") else (1, "shop")
    with (
        plain_node(id, "new", label=label, map_file=samples / later) as new,
        plain_node(id, "old", label=label, map_file=samples / earlier) as old,
    ):
        assert DELETED.items() <= old.map.copy().items()
        old.join([new.local_node.address], timeout=DEADLINE)
        eventually(lambda: old.map.copy() == new.map.copy() == entries)


@pytest.mark.parametrize("name", KEY_FILES)
def test_key_files(samples: Path, agent: StartAgent, name: str) -> None:
    file = samples / "keys" / name
    reader = agent("agent", "--key-file", str(file), pool="1")
    with plain_node(1, key_file=file) as pool:
        assert list(pool.keyring.keys()) == KEY_FILES[name]
        assert pool.join([reader.address], timeout=DEADLINE)


def test_configurations(tmp_path: Path) -> None:
    for file in (SAMPLES / "configurations").iterdir():
        # Its pools have seeds on other hosts, and no key.
        checked = run(tmp_path, "agent", "--config", str(file), "--check", GOSSIP_ALLOW_UNENCRYPTED="true")
        assert checked.returncode == 0, checked.stderr

"""The setting `map_file`. The core tests its rules, and `process/test_map_disks.py` real disks."""

import os
import pickle
from pathlib import Path

import gossip
import pytest
from support import config, eventually, pool_config


def test_the_map_survives_a_restart_and_a_change_of_the_working_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    settings = pool_config(map_size=1 << 20, map_file=Path("flags.map"))
    assert settings.map_file == "flags.map" and pickle.loads(pickle.dumps(settings)) == settings
    monkeypatch.chdir(tmp_path)
    with gossip.Gossip(config("a")) as node:
        pool = node.register_pool(settings)
        monkeypatch.chdir("/")
        pool.map.update(flag=b"on", gone=b"")
        pool.map.own["web"] = b"up"
        del pool.map["gone"]

    with caplog.at_level("INFO", "gossip"), gossip.Gossip(config("a")) as node:
        pool = node.register_pool(settings.replace(map_file=tmp_path / "flags.map"))
        assert dict(pool.map) == {"flag": b"on"} and not pool.map.own
        # Another thread forwards the records, and drops those below the logger's level at that time.
        eventually(lambda: "entries=1 deletions=1" in caplog.text)

    assert "map_file is empty" not in caplog.text


def test_a_refusal_names_the_setting(node: gossip.Gossip, tmp_path: Path) -> None:
    # The message shortens a long path, but keeps the name of the file.
    (folder := tmp_path / ("long" * 25)).mkdir()
    (path := folder / "notes.txt").write_text("not a map")

    with pytest.raises(gossip.ConfigError, match="notes.txt.*is not a map file") as refusal:
        node.register_pool(pool_config(map_size=1 << 20, map_file=path))
    assert refusal.value.field == "map_file" and not node.pools
    with pytest.raises(gossip.ConfigError, match="set map_size too"):
        pool_config(map_file=path)
    with pytest.raises(gossip.ConfigError, match="map_file.*UTF-8"):
        pool_config(map_size=1 << 20, map_file=Path(os.fsdecode(b"/tmp/\xff")))

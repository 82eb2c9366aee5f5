"""A pool notices that its key file no longer matches its keys. The checks are seconds apart, so all cases run at once."""

import base64
import hashlib
import os
import re
from contextlib import ExitStack
from pathlib import Path

import gossip
import pytest
from support import DEADLINE, config, eventually

OLD, NEW, NEXT = (bytes([digit]) * 32 for digit in (1, 2, 3))
WARNING = "the key file does not match the keys in use"


def text_of(*keys: bytes) -> bytes:
    return b"".join(base64.b64encode(key) + b"\n" for key in keys)


def deploy(file: Path, content: bytes, mode: int = 0o600) -> None:
    """Replaces the file in one step, as configuration tools do."""
    (temporary := file.with_name("deployed")).write_bytes(content)
    temporary.chmod(mode)
    os.replace(temporary, file)


def gauge(pool: gossip.Pool) -> int:
    [value] = re.findall(r"(?m)^gossip_pool_key_file_mismatch.* (\d+)$", pool.metrics())
    return int(value)


def test_a_file_that_would_lock_the_node_out_is_reported_until_it_is_repaired(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    healthy = ["untouched", "further key"]
    reasons = {
        "put back": "it lacks the key in use",
        "read-only": "it lacks the key in use",
        "retired key first": "this node does not accept its first key",
        "emptied": "it is invalid",
        "deleted": "it does not exist",
    }
    files = {name: tmp_path / name / "shop.key" for name in (*healthy, *reasons)}
    copy = "shop.key." + hashlib.sha256(b"gossip key fingerprint\0" + NEW).hexdigest()[:16]

    def warnings(name: str) -> list[str]:
        return [line for line in caplog.messages if WARNING in line and str(files[name]) in line]

    with ExitStack() as stack:
        pools = {}
        for name, file in files.items():
            file.parent.mkdir()
            deploy(file, text_of(OLD))
            node = stack.enter_context(gossip.Gossip(config(name)))
            pools[name] = node.register_pool(gossip.PoolConfig.lan(1, key_file=str(file)))
            pools[name].rotate_key(NEW, timeout=DEADLINE)

        deploy(files["further key"], text_of(NEW, NEXT))
        deploy(files["put back"], text_of(OLD), 0o640)
        deploy(files["read-only"], text_of(OLD), 0o400)
        deploy(files["retired key first"], text_of(OLD, NEW))
        deploy(files["emptied"], b"")
        files["deleted"].unlink()

        eventually(lambda: all(gauge(pools[name]) == 1 and warnings(name) for name in reasons))
        assert all(reason in warnings(name)[0] for name, reason in reasons.items()), caplog.text
        assert not any(gauge(pools[name]) or warnings(name) for name in healthy)
        assert all(list(pool.keyring.keys()) == [NEW] for pool in pools.values())
        assert base64.b64encode(NEW).decode() not in caplog.text
        copies = {file.parent.name: file for file in tmp_path.glob(f"*/{copy}")}
        assert copies.keys() == {"put back", "retired key first", "emptied"}
        assert (copies["put back"].read_bytes(), copies["put back"].stat().st_mode & 0o777) == (text_of(NEW), 0o600)
        assert files["put back"].read_bytes() == text_of(OLD)

        for name in reasons:
            deploy(files[name], text_of(NEW))

        eventually(lambda: not any(gauge(pool) for pool in pools.values()))
        assert {file.name for file in tmp_path.glob("*/*")} == {"shop.key"}

"""Neither a save of a key file nor an error gives a key to other users."""

import base64
import os
from pathlib import Path

import pytest
from python_node import ADA, BOB, Python, as_user
from rig.commands import run
from rig.namespaces import SCRATCH
from surroundings import HOST

pytestmark = pytest.mark.usefixtures("sandbox")
KEY = base64.b64encode(bytes(range(100, 132))).decode()


def key_file(folder_mode: int, mode: int) -> Path:
    (folder := SCRATCH / "outer/inner").mkdir(parents=True)
    folder.parent.chmod(folder_mode)
    (file := folder / "shop.key").write_text(KEY + "\n")
    file.chmod(mode)
    return file


@pytest.mark.parametrize("owner", [ADA, BOB])
def test_a_file_that_is_saved_in_place_gives_no_new_key_to_all_users(owner: int) -> None:
    file = key_file(0o755, 0o660)
    run("chown", f"{owner}:{ADA}", file)
    worker = Python(*HOST, *as_user(ADA), GOSSIP_KEY_FILE=str(file))
    worker.do("pool = gossip.connect('shop')", "assert len(pool) == 1")
    file.chmod(0o664)

    error = worker.ask("pool.keyring.add(bytes(32))")

    saved = len(file.read_text().split()), file.stat().st_mode & 0o777
    if owner == ADA:
        assert (error, saved) == (None, (2, 0o660))
    else:
        assert "chmod o-rwx" in error and saved == (1, 0o664)


def test_no_key_is_printed_in_place_of_its_path() -> None:
    node = Python()
    node.do("node = gossip.Gossip()")
    for size in (16, 24, 32):
        key = base64.b64encode(bytes(range(200, 200 + size))).decode()
        for text in (
            key,
            key.rstrip("="),
            key.replace("+", "-"),
            f"{key[:3]}//{key[5:9]}//{key[11:]}",
            os.urandom(size).hex(),
        ):
            error = node.ask(f"node.register_pool(gossip.PoolConfig.lan(1, key_file={text!r}))")
            assert "<an encryption key>" in error and text[12:20] not in error

"""The library and the agent refuse a key file that every user can read, and accept the same others."""

import base64
import os
import tempfile
from pathlib import Path

import pytest
from python_node import ADA, BOB, COMMAND, Python, as_user, environment
from rig.commands import run
from rig.namespaces import SCRATCH, mounted
from rig.process import Process

pytestmark = pytest.mark.usefixtures("sandbox")
KEY = base64.b64encode(bytes(range(100, 132))).decode()


def key_file(folder_mode: int, mode: int) -> Path:
    (folder := SCRATCH / "outer/inner").mkdir(parents=True)
    folder.parent.chmod(folder_mode)
    (file := folder / "shop.key").write_text(KEY + "\n")
    file.chmod(mode)
    return file


def accepts(file: Path | str, **variables: str) -> tuple[bool, str]:
    """Whether the file is accepted, and all that the library and the agent say about it."""
    worker = Python(GOSSIP_KEY_FILE=str(file), **variables)
    error = worker.ask("gossip.connect('shop').start() and None")
    worker.finish()
    agent = Process(*COMMAND, "agent", "--check", "--key-file", file, env=environment(**variables))
    assert (agent.wait() == 0) == (error is None), (error, agent.log())
    return error is None, f"{error} {worker.log()} {agent.log()}"


@pytest.mark.parametrize(
    ("folder_mode", "mode", "is_accepted"),
    [(0o755, 0o644, False), (0o711, 0o444, False), (0o755, 0o602, False), (0o755, 0o640, True), (0o750, 0o644, True)],
)
def test_the_modes_of_the_file_and_of_its_folders_decide(folder_mode: int, mode: int, is_accepted: bool) -> None:
    result, said = accepts(key_file(folder_mode, mode))

    assert (result, said.count("chmod 600")) == (is_accepted, 0 if is_accepted else 2), said


def test_a_link_in_a_private_folder_does_not_protect_its_target() -> None:
    (private := SCRATCH / "private").mkdir(0o700)
    (private / "link").symlink_to(key_file(0o755, 0o644))

    assert not accepts(private / "link")[0]


def test_a_secret_that_is_mounted_into_a_container_is_accepted_silently() -> None:
    file = key_file(0o755, 0o644)
    with mounted(file.parent, "--bind", "-o", "ro", file.parent):
        result, said = accepts(file, KUBERNETES_SERVICE_HOST="kubernetes")

    assert result and "other users" not in said


def test_the_read_only_view_of_a_service_protects_no_file() -> None:
    """This is how `ProtectSystem` of systemd shows the host's files."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        Path(folder).chmod(0o755)
        (file := Path(folder, "shop.key")).write_text(KEY + "\n")
        with mounted(folder, "--bind", "-o", "ro", folder), mounted("/etc", "--bind", "-o", "ro", "/etc"):
            # Inside Docker, any read-only mount may be a secret.
            assert accepts(file)[0] == Path("/.dockerenv").exists()


@pytest.mark.parametrize("owner", [ADA, BOB])
def test_a_file_that_is_saved_in_place_gives_no_new_key_to_all_users(owner: int) -> None:
    file = key_file(0o755, 0o660)
    run("chown", f"{owner}:{ADA}", file)
    worker = Python(*as_user(ADA), GOSSIP_KEY_FILE=str(file))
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

"""A secret file that all users can read is refused on a host, and accepted in a container."""

import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from lab import KEY
from python_node import COMMAND, Python, environment
from rig.namespaces import SCRATCH, mounted
from rig.process import Process
from surroundings import DOCKER, HARDENED_SERVICE, HOST, UNMARKED_CONTAINER, UNMARKED_POD

pytestmark = pytest.mark.usefixtures("sandbox")
Prefix = tuple[str, ...]
CONTAINERS = {
    "docker": DOCKER,
    "podman": (*HOST, "env", "container=podman"),
    "containerd": UNMARKED_CONTAINER,
    "pod": UNMARKED_POD,
}


def secret(folder: Path, folder_mode: int = 0o755, mode: int = 0o644) -> Path:
    (inner := folder / "outer/inner").mkdir(parents=True)
    inner.parent.chmod(folder_mode)
    (file := inner / "shop.key").write_text(KEY + "\n")
    file.chmod(mode)
    return file


@pytest.fixture
def disk() -> Iterator[Path]:
    """A folder that all users can enter. `SCRATCH` is in memory."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        Path(folder).chmod(0o755)
        yield Path(folder)


def outcome(prefix: Prefix, file: Path) -> str:
    """What the library does with the key file. The agent must do the same with it as a key file and as a token file."""
    worker = Python(*prefix, GOSSIP_KEY_FILE=str(file))
    error = worker.ask("gossip.connect('shop').start() and None")
    worker.finish()
    results = [(error is None, f"{error} {worker.log()}")]
    for option in ("--key-file", "--token-file"):
        agent = Process(*prefix, *COMMAND, "agent", "--check", option, file, env=environment())
        results.append((agent.wait() == 0, agent.log()))

    outcomes = set()
    for is_accepted, said in results:
        if is_accepted:
            outcomes.add("warning" if "open to all users of this container" in said else "silence")
        else:
            assert all(way in said for way in ("chmod 600", "private folder", "GOSSIP_KEY")), said
            outcomes.add("refusal")
    assert len(outcomes) == 1, results
    return outcomes.pop()


@pytest.mark.parametrize(
    ("folder_mode", "mode", "expected"),
    [
        (0o755, 0o644, "refusal"),
        (0o711, 0o444, "refusal"),
        (0o755, 0o602, "refusal"),
        (0o755, 0o640, "silence"),
        (0o750, 0o644, "silence"),
    ],
)
def test_on_a_host_the_modes_of_the_file_and_its_folders_decide(folder_mode: int, mode: int, expected: str) -> None:
    assert outcome(HOST, secret(SCRATCH, folder_mode, mode)) == expected


def test_a_link_in_a_private_folder_does_not_protect_its_target() -> None:
    (private := SCRATCH / "private").mkdir(0o700)
    (private / "link").symlink_to(secret(SCRATCH))

    assert outcome(HOST, private / "link") == "refusal"


@pytest.mark.parametrize("prefix", [HOST, HARDENED_SERVICE], ids=["host", "hardened service"])
def test_a_read_only_mount_protects_no_file_of_a_host(prefix: Prefix, disk: Path) -> None:
    for file in (secret(SCRATCH), secret(disk)):
        with mounted(file.parent, "--bind", "-o", "ro", file.parent):
            assert outcome(prefix, file) == "refusal"


@pytest.mark.parametrize("engine", CONTAINERS)
def test_a_container_accepts_an_open_file_and_warns_unless_it_is_in_memory(engine: str, disk: Path) -> None:
    assert outcome(CONTAINERS[engine], secret(SCRATCH)) == "silence"
    assert outcome(CONTAINERS[engine], secret(disk)) == "warning"


def test_neither_the_path_of_a_secret_nor_a_read_only_mount_changes_that(disk: Path) -> None:
    (secrets := SCRATCH / "secrets").mkdir()
    for folder, expected in ((SCRATCH, "silence"), (disk, "warning")):
        with mounted(secrets, "--bind", "-o", "ro", secret(folder).parent):
            assert outcome(DOCKER, secrets / "shop.key") == expected


def test_the_commands_refuse_an_open_file_on_a_host() -> None:
    own, new = secret(SCRATCH / "own", mode=0o600), secret(SCRATCH)
    for words in (
        ("keys", "install", "--app", "shop", new),
        ("members", "--agent", "127.0.0.1:1", "--token-file", new),
    ):
        command = Process(*HOST, *COMMAND, *words, env=environment(GOSSIP_KEY_FILE=str(own)))

        assert command.wait() == 2 and "chmod 600" in command.log(), command.log()

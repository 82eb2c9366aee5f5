"""The upgrade step for key files."""

from typing import Any

from rig.namespaces import mounted
from steps import follows
from versions import Version, boot, fill, folder, key_file, new, roll
from versions import released_version as released_version
from workers.surroundings import HOST


@follows("Outside a container, protect each key file or token file that all users can read")
def test_an_open_key_file_on_a_read_only_mount(old: Version) -> None:
    [host] = boot(1)
    file = key_file(host, 0o644)
    (view := folder(host) / "read-only").mkdir()
    with mounted(view, "--bind", "-o", "ro", folder(host)):
        settings: dict[str, Any] = {"prefix": HOST, "key_file": str(view / file.name)}
        workers = fill([old.worker(host, **settings) for _ in range(2)])
        assert "chmod 600" in new.refusal(host, **settings)

        file.chmod(0o600)

        roll(workers, **settings)

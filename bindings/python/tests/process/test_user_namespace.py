"""A node in a rootless container saves a key file that it shares with users of the host."""

import base64
import os
import shutil
import struct
import subprocess
import sys
from pathlib import Path

import pytest
from cli import environment
from support import DEADLINE

ROOTLESS = ["unshare", "--map-root-user"]
UNMAPPED = 1234
ADD_KEY = """
import gossip, sys
with gossip.Gossip(gossip.Config(bind_addr="127.0.0.1", bind_port=0)) as node:
    node.register_pool(gossip.PoolConfig.lan(1, key_file=sys.argv[1])).keyring.add(b"2" * 32)
"""


def access(path: Path) -> object:
    status = path.stat()
    return status.st_uid, status.st_gid, status.st_mode, {name: os.getxattr(path, name) for name in os.listxattr(path)}


@pytest.mark.slow
@pytest.mark.parametrize("unmapped", ["owner", "group", "listed user"])
def test_a_key_is_saved_and_everyone_keeps_access(tmp_path: Path, unmapped: str) -> None:
    if os.getuid() or not shutil.which("unshare") or subprocess.run([*ROOTLESS, "true"], check=False).returncode:
        pytest.skip("needs root and user namespaces")
    path, keys = tmp_path / "keys", [base64.b64encode(digit * 32) for digit in (b"1", b"2")]
    path.write_bytes(keys[0])
    path.chmod(0o660)
    os.chown(path, UNMAPPED if unmapped == "owner" else -1, UNMAPPED if unmapped == "group" else -1)
    if unmapped == "listed user":
        # Tag, rights and id for the owner, the user, the group, the mask and others (linux/posix_acl_xattr.h).
        entries = [(1, 6, -1), (2, 4, UNMAPPED), (4, 0, -1), (16, 4, -1), (32, 0, -1)]
        acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
        os.setxattr(path, "system.posix_acl_access", acl)
    before = access(path)

    command = [*ROOTLESS, sys.executable, "-c", ADD_KEY, str(path)]
    subprocess.run(command, env=environment(tmp_path), timeout=DEADLINE, check=True)

    assert path.read_bytes().split() == keys and access(path) == before
    assert not list(tmp_path.glob(".gossip-keys-*"))

"""A machine of its own for the command, where it can use default ports, `/run` and made-up addresses."""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from cli import under
from rig.process import Process
from support import DEADLINE

WITHOUT_PRIVILEGES = ("setpriv", "--bounding-set=-all", "--inh-caps=-all")
"""Root can then still start the command, but other users' files are closed to it as they are to any user."""

SETUP = """
ip link set lo up
mount -t tmpfs none /run
mount --bind "$0/hosts" /etc/hosts
if [ -e /etc/nsswitch.conf ]; then mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf; fi
echo ready
exec cat
"""
LISTENER = """
import select, socket, sys
with socket.create_server((sys.argv[1], int(sys.argv[2]))) as listener:
    print("listening", flush=True)
    sys.stdin.read()
    print(bool(select.select([listener], [], [], 0)[0]))
"""


class Namespace:
    """Its network has only loopback, and its host names are those in the file `hosts`."""

    def __init__(self, folder: Path) -> None:
        # A user namespace would take away the rights of root over other users' files.
        own_user, same_user = ((), ()) if os.geteuid() == 0 else (("-r",), ("-U", "--preserve-credentials"))
        unshare = ("unshare", *own_user, "-mn")
        if not shutil.which("unshare") or subprocess.run([*unshare, "true"], capture_output=True).returncode:
            pytest.skip("cannot make a network namespace")
        folder.mkdir()
        self.hosts = folder / "hosts"
        self.hosts.write_text("127.0.0.1 localhost\n")
        (folder / "nsswitch.conf").write_text("hosts: files\n")
        self._holder = Process(*unshare, "sh", "-euc", SETUP, folder)
        self._holder.says("ready")
        self.enter = ("nsenter", "-t", str(self._holder.pid), *same_user, "-m", "-n")

    def shell(self, script: str, *, needs: str = "") -> None:
        """With `needs`, a failure skips the test."""
        done = subprocess.run([*self.enter, "sh", "-euc", script], capture_output=True, text=True, timeout=DEADLINE)
        if done.returncode and needs:
            pytest.skip(f"needs {needs}: {done.stderr}")
        assert done.returncode == 0, done.stderr

    def path(self, inside: Path) -> Path:
        """The path at which the test finds a file on one of the namespace's mounts."""
        return Path(f"/proc/{self._holder.pid}/root{inside}")

    def listener(self, host: str, port: int) -> Process:
        """At the end of its input, it prints whether anything has connected."""
        process = Process(*self.enter, sys.executable, "-c", LISTENER, host, str(port))
        process.says("listening")
        return process


@pytest.fixture
def namespace(tmp_path: Path) -> Iterator[Namespace]:
    """All commands and agents of the test run in it. Their control sockets can be reached from outside."""
    made = Namespace(tmp_path / "namespace")
    with under(*made.enter):
        yield made

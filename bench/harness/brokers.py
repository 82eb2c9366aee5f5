"""Runs the servers of NATS and Redis on loopback."""

import os
import re
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from .encryption import certificate
from .programs import ROOT, Missing, check_wanted, run
from .runs import TIMEOUT, Server, gist

HOST = "127.0.0.1"
OPTIONS = {
    "nats": ["--addr", HOST],
    "redis": ["--bind", HOST, "--save", "", "--client-output-buffer-limit", "pubsub 0 0 0"],
}
"""For each broker, its options except the port. Redis keeps nothing on disk, and never disconnects a slow subscriber."""


def server_of(broker: str) -> str | None:
    """The path of its program. Debian installs NATS in a folder that only root has in PATH."""
    return shutil.which(f"{broker}-server", path=os.pathsep.join([*os.get_exec_path(), "/usr/sbin"]))


def with_version(title: str, broker: str) -> str:
    """The name of a broker, with the version of its installed server."""
    server = server_of(broker)
    version = re.search(r"\d+\.\d+\.\d+", run([server, "--version"], ROOT).stdout) if server else None
    return f"{title} {version[0]}" if version else title


def listening(broker: str, port: int, with_tls: bool) -> list[str]:
    """The options for its only port. The ciphers are the broker's defaults."""
    if not with_tls:
        return ["--port", str(port)]
    public, private = map(str, certificate())
    if broker == "nats":
        return ["--port", str(port), "--tls", "--tlscert", public, "--tlskey", private]
    files = ["--tls-cert-file", public, "--tls-key-file", private]
    return ["--port", "0", "--tls-port", str(port), *files, "--tls-auth-clients", "no"]


@contextmanager
def running(broker: str, *options: str, with_tls: bool = False) -> Iterator[Server]:
    """A broker that accepts connections, for as long as the block lasts."""
    check_wanted(broker)
    if not (server := server_of(broker)):
        raise Missing(f"{broker}-server is not installed")
    # Redis can't choose a port. This socket reserves one, and the broker can share it because it doesn't listen.
    with socket.socket() as reserved, tempfile.TemporaryDirectory() as folder, open(f"{folder}/log", "w+") as log:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind((HOST, 0))
        port = reserved.getsockname()[1]
        command = [server, *OPTIONS[broker], *options, *listening(broker, port, with_tls)]
        with subprocess.Popen(command, cwd=folder, stdout=log, stderr=log, text=True) as process:
            try:
                if not comes_up(process, port):
                    log.seek(0)
                    raise Missing(f"{broker}-server did not start: {gist(log.read())}")
                yield Server(process, {"addr": f"{HOST}:{port}"})
            finally:
                process.kill()


def comes_up(process: subprocess.Popen[str], port: int) -> bool:
    """Waits until a server accepts a connection, and returns whether it did."""
    deadline = time.monotonic() + TIMEOUT
    while process.poll() is None and time.monotonic() < deadline:
        with suppress(ConnectionRefusedError), socket.create_connection((HOST, port), TIMEOUT):
            return True
        time.sleep(0.01)
    return False

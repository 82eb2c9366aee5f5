"""Compiles the examples in C and C++, and runs copies of them."""

import os
import random
import re
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp

from rig.compiling import compile_c, compiler, link_flags
from rig.paths import ROOT, TARGET
from rig.process import Process
from rig.skipping import skip
from rig.waiting import DEADLINE

# Some systems run no programs from /tmp. conftest.py removes this folder.
PROGRAMS = TemporaryDirectory(dir=TARGET)


@cache
def built(example: str | Path, *flags: str) -> Path:
    """Compiles a file of `examples` as C23 or C++23, unless the command in its comment names another."""
    source = ROOT / "examples" / example
    dialect = ["-std=c23"] if source.suffix == ".c" else ["-std=c++23", "-Wshadow"]
    dialect += re.findall(r"-std=\S+", source.read_text(encoding="utf-8"))
    folder = Path(mkdtemp(dir=PROGRAMS.name))
    return compile_c(source, folder / source.stem, *dialect, "-Wconversion", "-pedantic", *flags, *link_flags(folder))


def need_header(header: str) -> None:
    search = [*compiler(".cpp"), "-include", header, "-E", "-x", "c++", os.devnull]
    if subprocess.run(search, capture_output=True, check=False).returncode:
        skip(f"needs {header}")


class Host:
    """A loopback address of its own, for examples that call `connect`. Its ports differ from a developer's own workers."""

    def __init__(self) -> None:
        self.seed_port = "127.{}.{}.{}:17946".format(*random.SystemRandom().sample(range(1, 255), 3))

    def start(self, program: Path, name: str, *arguments: str, **variables: str) -> Process:
        """The worker's name begins with `name` and a hyphen."""
        environment = {**os.environ, "GOSSIP_BIND": self.seed_port, "GOSSIP_NAME": name, **variables}
        return Process(program, *arguments, name=name, env=environment)


def rest_of_line(copy: Process, beginning: str) -> str:
    """Waits for the next line that begins like this."""
    while not (line := copy.line()).startswith(beginning):
        continue
    return line.removeprefix(beginning)


def stop(copy: Process) -> None:
    """Its input stays open, so only SIGTERM can have ended it."""
    copy.terminate()
    assert copy.wait() == 0, copy.log()


def connect(addr: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
    ip, _, port = addr.rpartition(":")
    client = socket.socket(type=kind)
    client.settimeout(DEADLINE)
    client.connect((ip, int(port)))
    return client


def ask(addr: str, request: str) -> str:
    """Sends a request over TCP, and reads until the connection ends."""
    client = connect(addr)
    client.sendall(request.encode())
    return response(client)


def response(client: socket.socket) -> str:
    """Reads until the peer closes or resets the connection, and closes the socket."""
    data = b""
    with client, suppress(ConnectionResetError):
        while more := client.recv(1 << 16):
            data += more
    return data.decode()


@contextmanager
def reserved_port() -> Iterator[str]:
    """A TCP socket holds the port without listening, so only a node can bind it, with SO_REUSEADDR (socket(7))."""
    while True:
        with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            tcp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            tcp.bind(("127.0.0.1", 0))
            try:
                udp.bind(tcp.getsockname())
            except OSError:
                continue
            udp.close()
            yield str(tcp.getsockname()[1])
            return

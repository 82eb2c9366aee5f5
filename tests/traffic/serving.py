"""The servers and clients of a trial. Each trial has a network of its own, so all use the default port."""

import socket
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass

from rig.commands import run
from rig.process import Process
from rig.waiting import DEADLINE, eventually

PORT = 7946
REQUEST = b"GET / HTTP/1.0\r\n\r\n"
HOSTS = ("127.0.0.1", "::1")
MODES = ("plain", "node", "worker")
"""The plain sockets are the control: they show that the clients work."""


def output(*command: str, stdin: str = "") -> str:
    """Everything that a program prints, whatever its exit status."""
    return run(*command, stdin=stdin, seconds=DEADLINE, check=False, with_errors=True)


class Server(Process):
    """A process of server.c, which conftest.py has built in the current folder."""

    def __init__(self, mode: str, service: str = "http", files: int = 8192, prefix: Sequence[str] = ()) -> None:
        super().__init__("prlimit", f"--nofile={files}", *prefix, "./server", mode, service, name=f"{mode} {service}")
        self.mode = mode
        self.says("ready")

    @contextmanager
    def paused(self) -> Iterator[None]:
        self._tell("pause")
        yield
        self._tell("resume")

    def holds_port(self) -> bool:
        return f"pid={self.pid}," in output("ss", "-Hnlup", f"sport = :{PORT}")

    def _tell(self, command: str) -> None:
        self.send(command)
        self.says("done")


@dataclass(frozen=True)
class Target:
    """A server, and the address at which clients reach it."""

    server: Server
    host: str

    @property
    def is_plain(self) -> bool:
        return self.server.mode == "plain"

    @property
    def endpoint(self) -> str:
        return f"[{self.host}]:{PORT}" if ":" in self.host else f"{self.host}:{PORT}"

    def connect(self, first: bytes = b"") -> socket.socket:
        client = socket.create_connection((self.host, PORT), DEADLINE)
        client.sendall(first)
        return client

    def udp(self) -> socket.socket:
        """A connected socket, which ignores replies from any other port."""
        client = socket.socket(socket.AF_INET6 if ":" in self.host else socket.AF_INET, socket.SOCK_DGRAM)
        client.settimeout(DEADLINE)
        client.connect((self.host, PORT))
        return client


def targets(service: str = "http", files: int = 8192) -> Iterator[Target]:
    """Each kind of server in turn, over IPv4 and IPv6."""
    for mode in MODES:
        server = Server(mode, service, files)
        for host in HOSTS:
            print(f"{mode} at {host}", flush=True)
            yield Target(server, host)
        server.finish()


def response(client: socket.socket) -> bytes:
    """Everything up to the end of the connection, which it closes."""
    received = b""
    with client, suppress(ConnectionError):
        while more := client.recv(4096):
            received += more
    return received


def failures(clients: Iterable[socket.socket]) -> int:
    return sum(b" 200 OK" not in response(client) for client in clients)


def is_accept_queue_empty() -> bool:
    return all(line.split()[1] == "0" for line in output("ss", "-Hnlt", f"sport = :{PORT}").splitlines())


@contextmanager
def background(port: int, *command: str) -> Iterator[None]:
    """Runs a program that listens on this port."""
    with Process(*command, stdout="log"):
        eventually(lambda: output("ss", "-Hnltu", f"sport = :{port}"), f"{command[0]} listens")
        yield

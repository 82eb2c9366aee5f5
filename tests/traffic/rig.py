"""The servers and clients of a trial. Each trial has a network of its own, so all use the default port."""

import socket
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

PORT = 7946
DEADLINE = 45
REQUEST = b"GET / HTTP/1.0\r\n\r\n"
HOSTS = ("127.0.0.1", "::1")
MODES = ("plain", "node", "worker")
"""The plain sockets are the control: they show that the clients work."""

Trial = Callable[[], None]


def wait_until(what: str, condition: Callable[[], object]) -> None:
    end = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < end, f"timed out waiting until {what}"
        time.sleep(0.01)


def output(*command: str, stdin: str = "") -> str:
    """Everything that a program prints, whatever its exit status."""
    done = subprocess.run(command, input=stdin, capture_output=True, errors="replace", timeout=DEADLINE, check=False)
    return done.stdout + done.stderr


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


class Server:
    """A process of server.c, which run.py has built in the current folder. Its standard error goes to a file."""

    def __init__(self, mode: str, service: str = "http", files: int = 8192, prefix: Sequence[str] = ()) -> None:
        self.mode = mode
        self._log = Path(f"/run/{time.monotonic_ns()}.log")
        command = ["prlimit", f"--nofile={files}", *prefix, "./server", mode, service]
        with self._log.open("w") as log:
            self.process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True
            )
        self._await_line()

    def log(self) -> str:
        return self._log.read_text()

    @contextmanager
    def paused(self) -> Iterator[None]:
        self._tell("pause")
        yield
        self._tell("resume")

    def holds_port(self) -> bool:
        return f"pid={self.process.pid}," in output("ss", "-Hnlup", f"sport = :{PORT}")

    def begin_to_stop(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()

    def stop(self) -> None:
        self.begin_to_stop()
        assert self.process.wait(DEADLINE) == 0, self.log()

    def _tell(self, command: str) -> None:
        print(command, file=self.process.stdin, flush=True)
        self._await_line()

    def _await_line(self) -> None:
        assert self.process.stdout and self.process.stdout.readline(), f"the server has ended: {self.log()}"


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
        server.stop()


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
    with ExitStack() as stack:
        process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        stack.callback(process.kill)
        wait_until(f"{command[0]} listens", lambda: output("ss", "-Hnltu", f"sport = :{port}"))
        yield

"""What the tests of the command share: running it, agents that run, raw HTTP."""

import base64
import hashlib
import io
import json
import os
import shlex
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any
from urllib.parse import unquote

import pytest
from rig.paths import TARGET
from rig.process import Drained, Process
from support import DEADLINE, FAST, PACKAGE

_EXECUTABLE = TARGET / "debug" / "gossip"
_BUILT = [str(_EXECUTABLE)] if _EXECUTABLE.exists() else [sys.executable, "-m", "gossip"]
# The tests run the command only as a process, so the variable can name any build or release of it.
COMMAND = shlex.split(os.environ.get("GOSSIP_TEST_COMMAND", "")) or _BUILT
_OWN_WORDS = len(COMMAND)
FAST_POOL = ",".join(["1", "preset=local", *(f"{key}={value}" for key, value in FAST.items())])

KEYS = [bytes([number]) * 32 for number in range(3)]

# The exit statuses.
DONE, FAILED, USAGE, UNREACHABLE, REFUSED, INTERRUPTED = 0, 1, 2, 3, 4, 130

ROUTES = (
    "/healthz", "/readyz", "/metrics", "/members.json", "/topics.json", "/map.json", "/map.jsonl", "/events", "/explain",
    "/doctor",
)  # fmt: skip
"""All except the static files and those under `/control/`."""
EVENTS = (
    "ready", "join", "refuted", "leave", "fail", "suspect", "update", "restart", "conflict", "isolated", "declared_dead",
    "healed", "migrated", "message", "log",
)  # fmt: skip
"""Those that the manual must explain."""

Response = tuple[int, dict[str, str], bytes]
"""The status, the header fields and the body."""


def environment(folder: Path, **more: str) -> dict[str, str]:
    """An environment without anything of the user's."""
    kept = {key: value for key, value in os.environ.items() if not key.startswith("GOSSIP_")}
    own = {"PYTHONPATH": str(PACKAGE / "src"), "RUNTIME_DIRECTORY": str(folder), "COLUMNS": "100", "LC_ALL": "C.UTF-8"}
    return {**kept, **own, **more}


@contextmanager
def under(*wrapper: str) -> Iterator[None]:
    """While the block lasts, commands and agents start through this wrapper, such as `nsenter`. Blocks can be nested."""
    at = len(COMMAND) - _OWN_WORDS
    COMMAND[at:at] = wrapper
    try:
        yield
    finally:
        del COMMAND[at : at + len(wrapper)]


def assert_no_crash(errors: str) -> None:
    assert "Traceback" not in errors and "panicked" not in errors, errors


def run(folder: Path, *arguments: str, input: str | None = None, **more: str) -> subprocess.CompletedProcess[str]:
    """Runs a command to its end. In all texts, lone surrogates stand for bytes that aren't UTF-8."""
    done = subprocess.run(
        [*COMMAND, *arguments], input=input or "", capture_output=True, encoding="utf-8", errors="surrogateescape",
        timeout=DEADLINE, env=environment(folder, **more), check=False,
    )  # fmt: skip
    assert_no_crash(done.stderr)
    return done


def start_command(folder: Path, *arguments: str, **options: Any) -> Process:
    """Starts a command, with the options of `Process`."""
    return Process(*COMMAND, *arguments, **{"env": environment(folder), **options})


class AgentProcess:
    """An agent that runs, and the events it prints."""

    def __init__(self, folder: Path, *arguments: str, **more: str) -> None:
        self.process = Drained(*COMMAND, "agent", "--json", *arguments, env=environment(folder, **more))
        self.folder = folder
        self.seen: list[dict[str, Any]] = []
        self.ready = self.event("ready")
        self.address: str = self.ready["address"]
        host, port = self.address.rsplit(":", 1)
        self.endpoint = host, int(port)

    def event(self, kind: str, /, **facts: Any) -> dict[str, Any]:
        """The next event of a kind with these facts; those before are passed over."""
        end = time.monotonic() + DEADLINE
        while True:
            event: dict[str, Any] = json.loads(self.process.line())
            self.seen.append(event)
            if event["event"] == kind and all(event.get(key) == value for key, value in facts.items()):
                return event
            assert time.monotonic() < end or self.process.has_line(), f"no {kind} came, only {self.seen[-10:]}"

    def warning(self, part: str) -> str:
        """The next warning that contains `part`. On a busy machine, the library logs others in between."""
        while part not in (text := self.event("log", level="warning")["text"]):
            pass
        return str(text)

    def tell(self, *arguments: str, **more: Any) -> subprocess.CompletedProcess[str]:
        """Runs a command about this agent, over its control socket."""
        return run(self.folder, *arguments, "--agent", self.ready["control"], **more)

    def post(self, command: str, /, **fields: Any) -> tuple[int, str]:
        """Requests a route under `/control/`, over the control socket. Returns the status and the body."""
        body = json.dumps(fields)
        status, _, answer = get(self.ready["control"], f"/control/{command}", method="POST", body=body)
        return status, answer.decode()

    def command(self, command: str, /, **fields: Any) -> dict[str, Any]:
        """The same for a request that must succeed."""
        status, answer = self.post(command, **fields)
        assert status == 200, answer
        return dict(json.loads(answer))

    def snapshot(self) -> dict[str, Any]:
        """Reads `/members.json`, over the control socket."""
        return dict(json.loads(get(self.ready["control"], "/members.json")[2]))

    @cached_property
    def url(self) -> str:
        """The dashboard's URL, with the read token."""
        return self.tell("dashboard").stdout.strip()

    def get(self, path: str) -> Response:
        """Reads a route on the agent's port, with the read token."""
        return get(self.endpoint, path, f"Authorization: Bearer {unquote(self.url.partition('?token=')[2])}")

    def stop(self, number: int = signal.SIGTERM) -> int:
        """Ends it by a signal, and returns its exit status."""
        self.process.send_signal(number)
        return self.process.wait(DEADLINE)

    def close(self) -> None:
        """Whatever it does: it is gone."""
        self.process.close()


StartAgent = Callable[..., AgentProcess]


@pytest.fixture
def agent(tmp_path: Path) -> Iterator[StartAgent]:
    """Starts agents on loopback."""
    with ExitStack() as stack:

        def start(name: str = "a", *arguments: str, pool: str = FAST_POOL, **more: str) -> AgentProcess:
            given = ["--name", name, "--bind", "127.0.0.1:0", *(["--pool", pool] if pool else []), *arguments]
            process = AgentProcess(tmp_path, *given, **more)
            stack.callback(process.close)
            return process

        yield start


def key_file(folder: Path, *keys: bytes, mode: int = 0o600) -> str:
    """Writes a key file, and returns its path."""
    path = folder / "keys"
    path.write_text("# keys of the pool\n" + "".join(base64.b64encode(key).decode() + "\n" for key in keys))
    path.chmod(mode)
    return str(path)


def read_keys(path: str) -> tuple[bytes, ...]:
    """The keys of a file that `key_file` has written, and that a pool may have changed."""
    lines = (line.partition("#")[0].strip() for line in Path(path).read_text().splitlines())
    return tuple(base64.b64decode(line, validate=True) for line in lines if line)


def fingerprint(key: bytes) -> str:
    return hashlib.sha256(b"gossip key fingerprint\0" + key).hexdigest()[:16]


def ask(address: tuple[str, int] | str, request: bytes, timeout: float = DEADLINE) -> bytes:
    """Sends bytes to a port or a control socket, and returns all that comes until the end."""
    is_path = isinstance(address, str)
    with socket.socket(socket.AF_UNIX if is_path else socket.AF_INET6 if ":" in address[0] else socket.AF_INET) as link:
        link.settimeout(timeout)
        link.connect(address)
        link.sendall(request)
        return drain(link)


def drain(connection: socket.socket) -> bytes:
    """All that comes until the end."""
    parts = []
    while part := connection.recv(65536):
        parts.append(part)
    return b"".join(parts)


def get(address: tuple[str, int] | str, path: str, *fields: str, method: str = "GET", body: str = "") -> Response:
    """Makes one request on a connection of its own."""
    host = "localhost" if isinstance(address, str) else f"{address[0]}:{address[1]}"
    length = [f"Content-Length: {len(body.encode())}"] if body else []
    lines = [f"{method} {path} HTTP/1.1", f"Host: {host}", "Connection: close", *fields, *length, "", body]
    return parsed(ask(address, "\r\n".join(lines).encode(errors="surrogateescape")))


def parsed(response: bytes) -> Response:
    """A chunked body is decoded, and must be complete."""
    head, _, body = response.partition(b"\r\n\r\n")
    first, *rest = head.decode("latin-1").split("\r\n")
    headers = {name.lower(): value for name, value in (line.split(": ", 1) for line in rest)}
    # The response to HEAD has the field, but no body.
    if body and headers.get("transfer-encoding") == "chunked":
        chunks, parts = io.BytesIO(body), []
        while size := int(chunks.readline().partition(b";")[0], 16):
            parts.append(chunks.read(size))
            assert chunks.read(2) == b"\r\n"
        body = b"".join(parts)
    return int(first.split()[1]), headers, body

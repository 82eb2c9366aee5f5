"""What the tests of the command share: running it, agents that run, raw HTTP."""

import asyncio
import base64
import io
import json
import os
import shlex
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any
from urllib.parse import unquote

import gossip
import pytest
from gossip_agent.cli.main import main
from gossip_agent.dashboard import Access, App, Limits, Server
from gossip_agent.state import View
from rig.process import Drained, Process
from support import DEADLINE, FAST, PACKAGE

# The tests run the command only as a process, so the variable can name any build or release of it.
COMMAND = shlex.split(os.environ.get("GOSSIP_TEST_COMMAND", "")) or [sys.executable, "-m", "gossip"]
FAST_POOL = ",".join(["1", "preset=local", *(f"{key}={value}" for key, value in FAST.items())])

KEYS = [bytes([number]) * 32 for number in range(3)]


def environment(folder: Path, **more: str) -> dict[str, str]:
    """An environment without anything of the user's."""
    kept = {key: value for key, value in os.environ.items() if not key.startswith("GOSSIP_")}
    return {**kept, "PYTHONPATH": str(PACKAGE / "src"), "RUNTIME_DIRECTORY": str(folder), "COLUMNS": "100", **more}


def run(folder: Path, *arguments: str, input: str | None = None, **more: str) -> "subprocess.CompletedProcess[str]":
    """Runs a command to its end."""
    return subprocess.run(
        [*COMMAND, *arguments], input=input, capture_output=True, text=True, timeout=DEADLINE,
        env=environment(folder, **more), check=False,
    )  # fmt: skip


def start_command(folder: Path, *arguments: str, **options: Any) -> Process:
    """Starts a command, with the options of `Process`."""
    return Process(*COMMAND, *arguments, **{"env": environment(folder), **options})


def run_here(
    folder: Path, *arguments: str, input: str | None = None, **more: str
) -> "subprocess.CompletedProcess[str]":
    """The same in this process, which takes a tenth of the time."""
    texts = ((input or "").encode(), b"", b"")
    streams = _, stdout, stderr = [io.TextIOWrapper(io.BytesIO(text), "utf-8") for text in texts]
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("GOSSIP_")]:
            patch.delenv(name)
        for name, value in environment(folder, **more).items():
            patch.setenv(name, value)
        for name, stream in zip(("stdin", "stdout", "stderr"), streams, strict=True):
            patch.setattr(sys, name, stream)
        status = main(arguments)
    for stream in (stdout, stderr):
        stream.seek(0)
    return subprocess.CompletedProcess(arguments, status, stdout.read(), stderr.read())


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
        while True:
            event: dict[str, Any] = json.loads(self.process.line())
            self.seen.append(event)
            if event["event"] == kind and all(event.get(key) == value for key, value in facts.items()):
                return event

    def warning(self, part: str) -> str:
        """The next warning that contains `part`. On a busy machine, the library logs others in between."""
        while part not in (text := self.event("log", level="warning")["text"]):
            pass
        return str(text)

    def tell(self, *arguments: str, **more: Any) -> "subprocess.CompletedProcess[str]":
        """Runs a command about this agent, over its control socket."""
        return run_here(self.folder, *arguments, "--agent", self.ready["control"], **more)

    def tell_apart(self, *arguments: str, **more: Any) -> "subprocess.CompletedProcess[str]":
        """The same in a process of its own, as scripts do."""
        return run(self.folder, *arguments, "--agent", self.ready["control"], **more)

    @cached_property
    def url(self) -> str:
        """The dashboard's URL, with the read token."""
        return self.tell("dashboard").stdout.strip()

    def get(self, path: str) -> tuple[int, dict[str, str], bytes]:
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


def ask(address: tuple[str, int], request: bytes, timeout: float = DEADLINE) -> bytes:
    """Sends bytes, and returns all that comes until the end."""
    with socket.create_connection(address, timeout=timeout) as connection:
        connection.sendall(request)
        return drain(connection)


def drain(connection: socket.socket) -> bytes:
    """All that comes until the end."""
    parts = []
    while part := connection.recv(65536):
        parts.append(part)
    return b"".join(parts)


def get(address: tuple[str, int], path: str, *fields: str, method: str = "GET") -> tuple[int, dict[str, str], bytes]:
    """Status, header fields and body of an answer."""
    lines = [f"{method} {path} HTTP/1.1", f"Host: {address[0]}:{address[1]}", *fields, "", ""]
    head, _, body = ask(address, "\r\n".join(lines).encode()).partition(b"\r\n\r\n")
    first, *rest = head.decode("latin-1").split("\r\n")
    return int(first.split()[1]), {k.lower(): v for k, v in (line.split(": ", 1) for line in rest)}, body


class Served:
    """A node's pages, on a loop of their own."""

    def __init__(self, node: gossip.Gossip, access: Access, limits: Limits) -> None:
        self.node = node
        self.address = node.address
        self.commands: list[tuple[str, dict[str, Any]]] = []
        self.view: View
        self.app: App
        self.server: Server
        self._access, self._limits = access, limits
        self._loop = asyncio.new_event_loop()
        self._done = threading.Event()
        self._ready = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def _run(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(self._serve())

    async def _serve(self) -> None:
        async def control(command: str, body: dict[str, Any]) -> Any:
            self.commands.append((command, body))
            return {"done": command}

        self.view = View(self.node)
        self.app = App(self.view, control, lambda: "x 1\n")
        self.server = Server(self.app.handler(self._access), self._limits)
        await self.server.serve_tcp(self.node.listen_tcp())
        watching = asyncio.create_task(self.view.watch())
        self._ready.set()
        await asyncio.to_thread(self._done.wait)
        watching.cancel()
        self.view.close()
        await self.server.close()

    def call(self, function: Callable[[], Any]) -> Any:
        """Calls a function on the loop."""

        async def called() -> Any:
            return function()

        return asyncio.run_coroutine_threadsafe(called(), self._loop).result(DEADLINE)


@contextmanager
def serving(node: gossip.Gossip, access: Access | None = None, **limits: Any) -> Iterator[Served]:
    """Serves a node's pages while the block lasts."""
    served = Served(node, access or Access("open"), Limits(**limits))
    served._thread.start()
    assert served._ready.wait(DEADLINE)
    try:
        yield served
    finally:
        served._done.set()
        served._thread.join(DEADLINE)
        assert not served._thread.is_alive()

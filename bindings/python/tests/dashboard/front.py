"""A proxy in front of an agent. It shows a page the states that a real pool cannot be brought into at will."""

import json
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from cli import AgentProcess

from .wire import connect, request, response_of

OWN_FIELDS = ("connection", "content-length", "transfer-encoding", "host")


class Front:
    """Passes everything on, except for what a test has set in its attributes."""

    def __init__(self, agent: AgentProcess) -> None:
        self.agent = agent
        self.edit_snapshot: Callable[[Any], object] = lambda _: None
        self.numbers: dict[str, Any] = {}
        """Fields that replace those of pool 1, in snapshots and in the event `numbers`."""
        self._is_muted = False
        self.pages: dict[str, Any] = {}
        """The JSON for paths that don't reach the agent."""
        self.requested: list[str] = []
        self._followers: list[socket.socket] = []
        self._connections: list[socket.socket] = []
        self._lock = threading.RLock()
        front = self

        class Handler(BaseHTTPRequestHandler):
            def handle(self) -> None:
                front._connections.append(self.connection)
                # The browser or the agent may go at any time.
                with suppress(OSError, HTTPException):
                    super().handle()

            def do_GET(self) -> None:
                front._answer(self)

            do_POST = do_GET

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.origin = f"http://127.0.0.1:{self._server.server_port}/"
        threading.Thread(target=self._server.serve_forever, args=[0.05], daemon=True).start()

    def close(self) -> None:
        self._server.shutdown()
        for connection in self._connections:
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        self._server.server_close()

    def publish(self, event: str, pool: int | None = None, **fields: Any) -> None:
        """Sends an event to the pages that are connected."""
        time = datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        stamped = {"time": time, "event": event, **({} if pool is None else {"pool": pool}), **fields}
        with self._lock:
            for follower in self._followers:
                with suppress(OSError):
                    follower.sendall(_message(event, stamped))

    def _answer(self, client: BaseHTTPRequestHandler) -> None:
        path = client.path.partition("?")[0]
        self.requested.append(path)
        if path in self.pages:
            client.wfile.write(_head(200, [("Content-Type", "application/json")]))
            client.wfile.write(json.dumps(self.pages[path]).encode())
            return
        fields = [f"{name}: {value}" for name, value in client.headers.items() if name.lower() not in OWN_FIELDS]
        body = client.rfile.read(int(client.headers["Content-Length"])) if "Content-Length" in client.headers else None
        with connect(self.agent.endpoint) as upstream:
            self._connections.append(upstream)
            upstream.sendall(request(client.command, client.path, *fields, body=body, host=client.headers["Host"]))
            with response_of(upstream) as response:
                client.wfile.write(_head(response.status, response.getheaders()))
                if path != "/events" or response.status != 200:
                    client.wfile.write(response.read())
                    return
                kind = ""
                for line in response:
                    if line.startswith(b"event: "):
                        kind = line.split()[1].decode()
                    elif line.startswith(b"data: ") and line.endswith(b"\n"):
                        self._relay(client.connection, kind, json.loads(line.removeprefix(b"data: ")))

    def _relay(self, client: socket.socket, kind: str, event: Any) -> None:
        with self._lock:
            if kind == "snapshot":
                event["pools"][0].update(self.numbers)
                self.edit_snapshot(event)
                self._followers.append(client)
            elif self._is_muted:
                return
            elif kind == "numbers":
                event["pools"]["1"].update(self.numbers)
            client.sendall(_message(kind, event))

    def mute(self) -> None:
        """Drops the agent's events from now on."""
        with self._lock:
            self._is_muted = True


def _head(status: int, fields: list[tuple[str, str]]) -> bytes:
    lines = [f"{name}: {value}" for name, value in fields if name.lower() not in OWN_FIELDS]
    return "\r\n".join([f"HTTP/1.1 {status} -", *lines, "Connection: close", "", ""]).encode("latin-1")


def _message(kind: str, event: Any) -> bytes:
    return f"event: {kind}\ndata: {json.dumps(event)}\n\n".encode()

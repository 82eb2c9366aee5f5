"""A small HTTP server in the place of an agent. It records what commands send, and gives answers that are hard to cause."""

import json
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from cli import start_command

Json = dict[str, Any]

TIME = "2026-01-01T00:00:00.000Z"


@dataclass
class Reply:
    """A body that isn't `bytes` is sent piece by piece, and ends with the connection."""

    body: bytes | Iterable[bytes]
    status: int = 200
    kind: str = "text/plain; charset=utf-8"
    headers: Mapping[str, str] = field(default_factory=dict)


Answer = Callable[[str, Json], Reply | Json]
"""Gets the path without its query, and the request's JSON."""


@dataclass
class FakeAgent:
    address: str
    requests: list[tuple[str, Json]]

    def bodies(self, command: str) -> list[Json]:
        return [body for path, body in self.requests if path == f"/control/{command}"]


@contextmanager
def fake_agent(answer: Answer) -> Iterator[FakeAgent]:
    requests: list[tuple[str, Json]] = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            path = self.path.partition("?")[0]
            body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
            requests.append((path, body))
            if not isinstance(reply := answer(path, body), Reply):
                reply = Reply(json.dumps(reply).encode(), kind="application/json")
            length = {"Content-Length": str(len(reply.body))} if isinstance(reply.body, bytes) else {}
            # The command may end before it has read everything.
            with suppress(ConnectionError):
                self.send_response(reply.status)
                for name, value in {"Content-Type": reply.kind, **length, **reply.headers}.items():
                    self.send_header(name, value)
                self.end_headers()
                for piece in [reply.body] if isinstance(reply.body, bytes) else reply.body:
                    self.wfile.write(piece)

        do_POST = do_GET

        def log_message(self, format: str, *arguments: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=[0.01])
        thread.start()
        try:
            yield FakeAgent(f"127.0.0.1:{server.server_port}", requests)
        finally:
            server.shutdown()
            thread.join()


def refuse(path: str, body: Json) -> Reply:
    """For tests that only look at the request."""
    return Reply(b"not today\n", 409)


def member(name: str, state: str = "alive", **changes: Any) -> Json:
    record = {
        "name": name,
        "endpoint": "10.0.0.1:7946",
        "state": state,
        "incarnation": 1,
        "meta": "",
        "meta_base64": "",
    }
    link = {"rtt_ms": 0.51, "udp_blocked": False, "tcp_blocked": False} if state in ("alive", "suspect") else {}
    return {**record, "protocol": [1, 5, 2], "since": TIME, **link, **changes}


def snapshot(members: Sequence[Json] = (), gone: Sequence[Json] = (), name: str = "a", **changes: Any) -> Json:
    """The content of `/members.json`, with one pool."""
    lists = ("hosts_missing", "lost", "unreachable", "udp_blocked", "tcp_blocked", "history", "publication_history")
    pool: Json = {
        "id": 1, "framing": "prefix", "label": "", "map_size": 0, "self": name, "members": [*members], "gone": [*gone],
        "encrypted": False, "health_score": 0, "isolated": False, "others_ended": False, "first_contact": None,
        "not_ready": None, "declared_dead": 0, "stats": {}, **{each: [] for each in lists},
    }  # fmt: skip
    node = {"name": name, "addresses": ["10.0.0.1:7946"], "advertise": "10.0.0.1:7946"}
    return {
        "time": TIME, "version": "0.2.0", "started": TIME, "node": node, "pools": [pool], "port": {}, "followers": 0,
        "told": 0, "events": [], "earlier": [], **changes,
    }  # fmt: skip


def event(kind: str, about: Json, time: str = TIME) -> Json:
    return {"time": time, "event": kind, "pool": 1, **about}


def server_sent(each: Json) -> bytes:
    return f"event: {each.get('event', 'snapshot')}\ndata: {json.dumps(each)}\n\n".encode()


def stream(events: Iterable[Json], rest: bytes = b"") -> Reply:
    """The response to `/events`. It begins with a snapshot."""

    def pieces() -> Iterator[bytes]:
        yield from map(server_sent, events)
        yield rest

    return Reply(pieces(), kind="text/event-stream")


def watched(folder: Path, streams: Iterable[Reply], *options: str) -> list[str]:
    """The lines of a `gossip watch` that gets one stream for each connection, and then an error."""
    remaining = iter(streams)
    with fake_agent(lambda path, body: next(remaining, None) or refuse(path, body)) as fake:
        return start_command(folder, "watch", "--agent", fake.address, *options).finish(1).splitlines()


def rendered(folder: Path, each: Json) -> str:
    """An event as a line of text."""
    [line] = watched(folder, [stream([snapshot(), each])])
    return line

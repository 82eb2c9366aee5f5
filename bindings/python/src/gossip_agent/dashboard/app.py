"""The routes."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager, suppress
from importlib import resources
from typing import Any, Protocol
from weakref import WeakSet

from gossip import GossipError, Pool, UnknownMemberError, UnknownPoolError

from ..state import Event, View, now
from .access import READ, Access, refuse_other_sites
from .entries import listing, snapshot
from .http import HttpError, Request, Response

__all__ = ["App", "Control"]

JSON = "application/json"
JSON_LINES = "application/jsonl"
SUBSCRIBERS = 64
"""The limit of concurrent followers of `/events`."""
TYPES = {
    "html": "text/html; charset=utf-8",
    "css": "text/css; charset=utf-8",
    "js": "text/javascript; charset=utf-8",
    "svg": "image/svg+xml",
}
"""The content types of the static files, by extension."""
LIVE = {
    "/healthz": READ,
    "/readyz": READ,
    "/metrics": READ,
    "/members.json": READ,
    "/topics.json": READ,
    "/map.json": READ,
    "/map.jsonl": READ,
    "/events": READ,
    "/explain": READ,
    "/doctor": (*READ, "POST"),
}
"""The dynamic routes and their methods."""
SNAPSHOTS = 4
"""The limit of concurrent readers of `/map.jsonl` with the token, and of others. Each keeps replaced entries alive."""


class Control(Protocol):
    """Executes commands."""

    async def __call__(self, command: str, body: dict[str, Any]) -> Any:
        """Returns the result, or an asynchronous generator of JSON lines.

        Raises `HttpError`, `GossipError`, `OSError` or `ValueError`.
        """


class App:
    """Answers requests about a node."""

    def __init__(self, view: View, control: Control, metrics: Callable[[], str]) -> None:
        self._view = view
        self._control = control
        self._metrics = metrics
        self.control_path: str | None = None
        """The control socket. The pages name it in the commands that they suggest, as a host may have several agents."""
        self._followers = 0
        self._listing = asyncio.Lock()
        self._is_draining = False
        self._running = 0
        self._idle = asyncio.Event()
        self._idle.set()
        self._snapshots = {True: WeakSet[Iterator[bytes]](), False: WeakSet[Iterator[bytes]]()}
        folder = resources.files("gossip_agent.dashboard") / "static"
        files = ((file, TYPES.get(file.name.rpartition(".")[2])) for file in folder.iterdir())
        self._pages = {f"/{file.name}": (file.read_bytes(), type) for file, type in files if type}
        self._pages["/"] = self._pages.pop("/index.html")

    def handler(self, access: Access) -> Callable[[Request], Any]:
        """A request handler with these access rules."""

        async def handle(request: Request) -> Response:
            response = await self._answer(request, access)
            if request.method == "HEAD" and request.path in LIVE:
                # The length changes from one response to the next.
                response.body = b""
            return response

        return handle

    async def drain(self, timeout: float) -> None:
        """Refuses further commands, and waits for those that run and for the readers of the whole map."""
        self._is_draining = True
        with suppress(TimeoutError):
            await asyncio.wait_for(self._idle.wait(), timeout)

    @contextmanager
    def _delaying_drain(self) -> Iterator[None]:
        self._running += 1
        self._idle.clear()
        try:
            yield
        finally:
            self._running -= 1
            if not self._running:
                self._idle.set()

    async def _answer(self, request: Request, access: Access) -> Response:
        path = request.path
        if request.method == "OPTIONS":
            return Response(headers={"Allow": ", ".join((*self._methods(path), "OPTIONS"))})
        _allow(request, *self._methods(path))
        refuse_other_sites(request)
        if path.startswith("/control/"):
            command = path.removeprefix("/control/")
            if command == "explain":
                # It changes nothing, and `GET /explain` says the same.
                access.check_read(request)
            else:
                access.check_command(request)
            return await self._command(command, _object(request))
        if path == "/healthz":
            return self._health()
        if path == "/readyz":
            return self._readiness()
        if path == "/doctor" and request.method == "POST":
            access.check_doctor(request)
            return await self._examine(_object(request))
        # These files are the same for every agent. A page must load before it can send its token, or ask for one.
        if path in self._pages:
            body, content_type = self._pages[path]
            return Response(body, content_type, headers={"Cache-Control": "no-cache"})
        access.check_read(request)
        match path:
            case "/metrics":
                return Response(self._metrics().encode(), "text/plain; version=0.0.4; charset=utf-8")
            case "/events":
                return self._events(request)
            case "/explain":
                return _json(await self._explain(request))
            case "/topics.json":
                return await self._topics(request)
            case "/map.json":
                page = await self._entries(request, access.is_operator(request))
                return _json({**page, **self._how_to_command(access)})
            case "/map.jsonl":
                return await self._snapshot(request, access.is_operator(request))
            case "/doctor":
                return _json({"allowed": access.is_operator(request), **self._how_to_command(access)})
        return _json(self._view.snapshot())

    def _how_to_command(self, access: Access) -> dict[str, Any]:
        control = {"control": self.control_path} if self.control_path else {}
        return {"with_token": access.token is not None, **control}

    def _methods(self, path: str) -> tuple[str, ...]:
        if path == "*":
            return (*READ, "POST")
        if path.startswith("/control/"):
            return ("POST",)
        if path in self._pages:
            return READ
        if path not in LIVE:
            raise HttpError(404, f"not found; try / or {', '.join(LIVE)}")
        return LIVE[path]

    def _health(self) -> Response:
        if not self._view.is_running:
            raise HttpError(503, "closed")
        return Response(b"ok\n")

    def _readiness(self) -> Response:
        if problem := self._view.readiness_problem():
            raise HttpError(503, problem)
        return self._health()

    def _events(self, request: Request) -> Response:
        if self._followers >= SUBSCRIBERS:
            raise HttpError(503, f"{SUBSCRIBERS} clients already follow the events", {"Retry-After": "5"})
        stream = None if request.method == "HEAD" else self._follow()
        return Response(content_type="text/event-stream; charset=utf-8", stream=stream, heartbeat=b"\n")

    async def _follow(self) -> AsyncIterator[bytes]:
        """A snapshot, then every event; ends when the client doesn't keep up, and then has to reconnect."""
        self._followers += 1
        try:
            with self._view.subscribe() as subscriber:
                yield b"retry: 1000\n" + _message("snapshot", self._view.snapshot())
                while event := await subscriber.get():
                    yield _message(event["event"], event)
        finally:
            self._followers -= 1

    async def _explain(self, request: Request) -> dict[str, Any]:
        """The explanation of a member's state as text, with the current time."""
        pool, name = request.query.get("pool", ""), request.query.get("to", "")
        if not (pool.isascii() and pool.isdigit() and len(pool) <= 3):
            raise HttpError(400, "pool and member are required: /explain?pool=ID&to=NAME")
        try:
            explanation = await asyncio.to_thread(self._view.pool(int(pool)).explain, name)
        except (UnknownPoolError, UnknownMemberError) as error:
            raise HttpError(404, str(error)) from None
        return {"time": now(), "pool": int(pool), "name": name, "text": str(explanation)}

    async def _topics(self, request: Request) -> Response:
        """Asks the members for their topics. `pool` may be left out if there is only one."""
        ids = self._view.node.pools.keys()
        found = [id for id in ids if request.query.get("pool", "") in ("", str(id))]
        if len(found) != 1:
            raise HttpError(404, f"choose one of these pools: {', '.join(map(str, ids))}")
        if request.method == "HEAD":
            return Response(content_type=JSON)
        try:
            return _json(await self._view.pool(found[0]).survey.get())
        except GossipError as error:
            raise HttpError(503, str(error)) from None

    async def _entries(self, request: Request, with_values: bool) -> dict[str, Any]:
        """A page of the shared map."""
        pool = self._map_pool(request)
        # One at a time, so that readers cannot occupy the threads that commands need.
        async with self._listing:
            return await asyncio.to_thread(listing, pool, request.query, with_values)

    async def _snapshot(self, request: Request, with_values: bool) -> Response:
        pool = self._map_pool(request)
        if request.method == "HEAD":
            return Response(content_type=JSON_LINES)
        async with self._listing:
            held = self._snapshots[with_values]
            if len(held) >= SNAPSHOTS:
                raise HttpError(
                    503, f"{SNAPSHOTS} clients are already reading the map; try again", {"Retry-After": "1"}
                )
            lines = await asyncio.to_thread(snapshot, pool, request.query, with_values)
            held.add(lines)

        async def pieces() -> AsyncIterator[bytes]:
            try:
                with self._delaying_drain():
                    for piece in lines:
                        yield piece
                        # A fast reader never makes the writer wait, and other requests need their turn.
                        await asyncio.sleep(0)
            finally:
                held.discard(lines)

        return Response(content_type=JSON_LINES, stream=pieces())

    def _map_pool(self, request: Request) -> Pool:
        """`pool` may be left out if only one pool has a map."""
        pools = self._view.node.pools.values()
        if id := request.query.get("pool"):
            found = [pool for pool in pools if str(pool.id) == id]
        else:
            found = [pool for pool in pools if pool.config.map_size] or list(pools)[:1]
        if len(found) != 1:
            raise HttpError(404, f"choose one of these pools: {', '.join(str(pool.id) for pool in found or pools)}")
        return found[0]

    async def _examine(self, body: dict[str, Any]) -> Response:
        """Runs the doctor for a listed member. Other addresses are refused."""
        id, name = body.get("pool"), body.get("to")
        if type(id) is not int or not isinstance(name, str):
            raise HttpError(400, "the fields pool (a number) and to (the name of a member) are required")
        try:
            target = self._view.pool(id).target(name)
        except (UnknownPoolError, UnknownMemberError) as error:
            raise HttpError(404, str(error)) from None
        return await self._command("doctor", {"pool": id, "to": target})

    async def _command(self, command: str, body: dict[str, Any]) -> Response:
        if self._is_draining and command != "leave":
            raise HttpError(503, "it is shutting down")
        try:
            with self._delaying_drain():
                answer = await self._control(command, body)
        except (GossipError, OSError, ValueError, TypeError) as error:
            raise HttpError(409, str(error) or type(error).__name__) from None
        if isinstance(answer, AsyncIterator):
            return Response(content_type=JSON_LINES, stream=answer, waits_for_client=True, heartbeat=b"\n")
        return _json(answer)


def _object(request: Request) -> dict[str, Any]:
    """The JSON object in a request's body."""
    try:
        body = json.loads(request.body or b"{}")
    except (ValueError, RecursionError):
        raise HttpError(400, "the body is not JSON") from None
    if not isinstance(body, dict):
        raise HttpError(400, "the body is not a JSON object")
    return body


def _allow(request: Request, *methods: str) -> None:
    if request.method not in methods:
        allow = ", ".join(methods)
        raise HttpError(405, f"{request.path} accepts only {allow}", {"Allow": allow})


def _json(value: Any) -> Response:
    return Response(_dump(value) + b"\n", JSON)


def _dump(value: Any) -> bytes:
    # The output is ASCII, so this also works for names that aren't UTF-8.
    return json.dumps(value, separators=(",", ":")).encode()


def _message(kind: str, event: Event) -> bytes:
    return b"event: " + kind.encode() + b"\ndata: " + _dump(event) + b"\n\n"

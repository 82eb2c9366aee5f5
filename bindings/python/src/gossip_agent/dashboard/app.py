"""Routes and access control."""

import asyncio
import base64
import binascii
import ipaddress
import json
from collections.abc import AsyncIterator, Callable, Iterator
from dataclasses import dataclass
from importlib import resources
from typing import Any, Protocol
from weakref import WeakSet

from gossip import GossipError, Pool, UnknownMemberError, UnknownPoolError

from ..config.tokens import is_token
from .entries import listing, snapshot
from .http import CHUNK, HttpError, Request, Response
from .view import Event, View, now

__all__ = ["Access", "App", "Control"]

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
READ = ("GET", "HEAD")
LIVE = {
    "/healthz": READ,
    "/metrics": READ,
    "/members.json": READ,
    "/map.json": READ,
    "/map.jsonl": READ,
    "/events": READ,
    "/explain": READ,
    "/doctor": (*READ, "POST"),
}
"""The dynamic routes and their methods."""
MAP_BODY = 2 << 20
"""Bytes of a request that changes the map: the longest value in base64, and its key."""
LONG_COMMANDS = ("/control/set", "/control/load", "/control/room")
SNAPSHOTS = 4
"""The limit of concurrent readers of `/map.jsonl` with the token, and of others. Each holds a copy of the entries."""


class Control(Protocol):
    """Executes commands."""

    async def __call__(self, command: str, body: dict[str, Any]) -> Any:
        """Returns the result, or raises `HttpError`, `GossipError`, `OSError` or `ValueError`."""


@dataclass(frozen=True)
class Access:
    """Access rules.

    `read` is `local` (loopback), `token`, `open` or `off`. Commands need the token,
    and there are none without one. The `read_token` allows only reading. A `trusted`
    client may do both: it could open the control socket.
    """

    read: str = "local"
    token: str | None = None
    trusted: bool = False
    read_token: str | None = None

    def check_read(self, request: Request) -> None:
        """Raises unless the request may read."""
        if self.trusted or self.read == "open" or _carries(request, self.token, self.read_token, basic=True):
            return
        wrong = "the token is wrong; " if "authorization" in request.headers else ""
        if self.read == "local":
            # The machine's other addresses don't count: a container's port forwarder may connect from them.
            if not _is_loopback(request.peer):
                raise HttpError(
                    403, f"{wrong}reading without a token is allowed only through loopback; see gossip agent --http"
                )
            # Prevents DNS rebinding.
            if not _is_own_name(request.headers.get("host", "")):
                raise HttpError(421, f"{wrong}use an IP address or localhost in the URL")
            return
        text = "the token is wrong" if wrong else "a token is needed"
        raise HttpError(401, text, {"WWW-Authenticate": 'Basic realm="gossip", charset="UTF-8"'})

    def check_command(self, request: Request) -> None:
        """Raises unless the request may run commands."""
        if self.trusted:
            return
        if self.token is None:
            raise HttpError(
                403,
                "this agent has no token and accepts commands only on its control socket; run the command as its user or as root",
            )
        if _carries(request, self.read_token, basic=False):
            raise HttpError(403, "this token allows only reading")
        # Basic is not accepted: browsers send it automatically, even for requests from other sites.
        if not _carries(request, self.token, basic=False):
            raise HttpError(401, "the token is missing or wrong", {"WWW-Authenticate": 'Bearer realm="gossip"'})

    def body_limit(self, request: Request) -> int:
        """The longest body of a request whose head has arrived, or 0 for the usual limit."""
        is_allowed = self.trusted or _carries(request, self.token, basic=False)
        return MAP_BODY if is_allowed and request.path in LONG_COMMANDS else 0

    def check_doctor(self, request: Request) -> None:
        """Raises unless the request may run the doctor.

        The doctor is a command, but the dashboard may authenticate with Basic: other sites cannot forge its origin.
        """
        if not (_carries(request, self.token, basic=True) and _is_own_page(request)):
            self.check_command(request)

    def is_operator(self, request: Request) -> bool:
        """Whether the client has the control socket or the token: it may run the doctor and read the map's values."""
        return self.trusted or _carries(request, self.token, basic=True)


class App:
    """Answers requests about a node."""

    def __init__(self, view: View, control: Control, metrics: Callable[[], str]) -> None:
        self._view = view
        self._control = control
        self._metrics = metrics
        self._followers = 0
        self._listing = asyncio.Lock()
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

    async def _answer(self, request: Request, access: Access) -> Response:
        path = request.path
        if request.method == "OPTIONS":
            return Response(headers={"Allow": ", ".join((*self._methods(path), "OPTIONS"))})
        _allow(request, *self._methods(path))
        _refuse_other_sites(request)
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
        if path == "/doctor" and request.method == "POST":
            access.check_doctor(request)
            return await self._examine(_object(request))
        access.check_read(request)
        if path in self._pages:
            body, content_type = self._pages[path]
            return Response(body, content_type, headers={"Cache-Control": "no-cache"})
        match path:
            case "/metrics":
                return Response(self._metrics().encode(), "text/plain; version=0.0.4; charset=utf-8")
            case "/events":
                return self._events(request)
            case "/explain":
                return _json(await self._explain(request))
            case "/map.json":
                page = await self._entries(request, access.is_operator(request))
                return _json({**page, "with_token": access.token is not None})
            case "/map.jsonl":
                return await self._snapshot(request, access.is_operator(request))
            case "/doctor":
                return _json({"allowed": access.is_operator(request), "with_token": access.token is not None})
        return _json(self._view.snapshot())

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

    def _events(self, request: Request) -> Response:
        if self._followers >= SUBSCRIBERS:
            raise HttpError(503, f"{SUBSCRIBERS} clients already follow the events", {"Retry-After": "5"})
        stream = None if request.method == "HEAD" else self._follow()
        return Response(content_type="text/event-stream; charset=utf-8", stream=stream)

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
            explanation = await asyncio.to_thread(self._view.pool(int(pool)).pool.explain, name)
        except (UnknownPoolError, UnknownMemberError) as error:
            raise HttpError(404, str(error)) from None
        return {"time": now(), "pool": int(pool), "name": name, "text": str(explanation)}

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
                piece = bytearray()
                for line in lines:
                    piece += line
                    if len(piece) >= CHUNK:
                        yield bytes(piece)
                        piece.clear()
                        # A fast reader never makes the writer wait, and other requests need their turn.
                        await asyncio.sleep(0)
                yield bytes(piece)
            finally:
                held.discard(lines)

        return Response(content_type=JSON_LINES, stream=pieces())

    def _map_pool(self, request: Request) -> Pool:
        """`pool` may be left out if only one pool has a map."""
        pools = self._view.node.pools.values()
        if wanted := request.query.get("pool"):
            found = [pool for pool in pools if str(pool.id) == wanted]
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
        try:
            answer = await self._control(command, body)
        except (GossipError, OSError, ValueError, TypeError) as error:
            raise HttpError(409, str(error) or type(error).__name__) from None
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


def _carries(request: Request, *tokens: str | None, basic: bool) -> bool:
    """Whether a request has one of the tokens, as Bearer or, with `basic`, as the password of Basic."""
    scheme, _, credentials = request.headers.get("authorization", "").partition(" ")
    given = credentials.strip().encode("latin-1")
    if basic and scheme.lower() == "basic":
        try:
            given = base64.b64decode(given, validate=True).partition(b":")[2]
        except binascii.Error:
            return False
    elif scheme.lower() != "bearer":
        return False
    return any(token is not None and is_token(given, token) for token in tokens)


def _is_loopback(peer: str) -> bool:
    try:
        address = ipaddress.ip_address(peer)
    except ValueError:
        return False
    mapped = getattr(address, "ipv4_mapped", None)
    return (mapped or address).is_loopback


def _refuse_other_sites(request: Request) -> None:
    """Raises if a browser sends the request for a page of another site, unless a user follows a link.

    Such a page cannot read the answer, but it could use up the connections. Browsers send `Sec-Fetch-Site` to loopback
    and over TLS only (https://www.w3.org/TR/fetch-metadata/). Elsewhere, `Origin` identifies requests from scripts.
    """
    site = request.headers.get("sec-fetch-site")
    if site is None:
        is_foreign = request.method in READ and "origin" in request.headers and not _is_own_page(request)
    else:
        is_foreign = site not in ("same-origin", "none")
    is_link = request.headers.get("sec-fetch-dest") == "document" and request.path != "/events"
    if is_foreign and not is_link:
        raise HttpError(403, "requests from pages of other sites are not allowed")


def _is_own_page(request: Request) -> bool:
    """Whether the request's `Origin` is this server."""
    _, colon, origin = request.headers.get("origin", "").partition("://")
    return bool(colon) and origin.lower() == request.headers.get("host", "").lower()


def _is_own_name(host: str) -> bool:
    """Whether a Host field has an IP address, or a name that is always this machine's."""
    name = host[1 : host.find("]")] if host.startswith("[") else host.partition(":")[0]
    if name.lower().rstrip(".") == "localhost":
        return True
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True

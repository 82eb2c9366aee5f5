"""Talking to a running agent: over its control socket, or over HTTP on its gossip port."""

import argparse
import http.client
import ipaddress
import json
import os
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlencode

from ..binding import split
from ..config.control_socket import found_sockets
from ..config.settings import given
from ..config.tokens import parse_token, read_token
from ..status import FAILED, REFUSED, UNREACHABLE, USAGE, Failure

__all__ = ["Agent", "Busy", "Line", "Unsupported", "agent_of", "find"]

DEFAULT = "127.0.0.1:7946"
TIMEOUT = 20.0
TOPICS_TIMEOUT = 60.0
"""The agent may have to ask thousands of members."""
SOCKET = ".sock"
QUIET = 15.0
"""Seconds of silence after which a stream counts as broken. The agent sends an event or an empty line every second."""
LIMIT = 64 << 20
UNKNOWN_TO_AGENT = ("not found; try /", "there is no command ")
"""The beginnings of an agent's error for an unknown route or command."""
READ_SIZE = 65536
_DECODER = json.JSONDecoder()

Line = tuple[str, dict[str, Any]]
"""An object of a stream, both as text and parsed, so that a caller can pass it on without encoding it again."""


class Unsupported(Failure):
    """The agent lacks this route or command."""


class Busy(Failure):
    """The agent is at one of its limits, and has not run the command."""


class Agent:
    """A running agent, by the path of its control socket or by its address."""

    def __init__(self, where: str, token: str | None, *, is_known: bool = True) -> None:
        if "://" in where:
            # The address of the dashboard, as the agent or `gossip dashboard` prints it.
            where, _, query = where.partition("?")
            if in_url := parse_qs(query).get("token"):
                token = token or parse_token(in_url[0], "the agent's URL")
        if where.startswith("http://"):
            where = where.removeprefix("http://").partition("/")[0]
        if "://" in where:
            raise Failure(f"agent: {where} is not supported; use ADDR:PORT or the path of a control socket", USAGE)
        self.where = where
        self.title = f"the agent at {where}"
        self._is_known = is_known
        self._token = token
        is_file = os.path.exists(where) and Path(where).is_socket()
        self._path = where if "/" in where or where.endswith(SOCKET) or is_file else None
        if self._path is None:
            try:
                self._address = split(where)
                # A look-up would raise `UnicodeError` here, which is not an `OSError`.
                self._address[0].encode("idna")
                # Refuses spaces and control characters, and does not connect.
                http.client.HTTPConnection(*self._address)
            except (UnicodeError, http.client.InvalidURL):
                raise Failure(f"agent: {where} is not a valid host name", USAGE) from None
            except ValueError as error:
                raise Failure(f"agent: {error}", USAGE) from None

    def check_known(self) -> None:
        """Raises unless the user has named this agent, or it has a control socket, which no other user can create."""
        if not self._is_known:
            text = f"no control socket was found, and any program that listens at {self.where} would get the key"
            raise Failure(f"{text}; if it is your agent, name it with --agent", UNREACHABLE)

    @property
    def is_here(self) -> bool:
        """Whether requests stay on this machine."""
        if self._path is not None:
            return True
        host = self._address[0]
        try:
            return ipaddress.ip_address(host).is_loopback
        except ValueError:
            return host == "localhost"

    def get(self, path: str) -> bytes:
        """The body of a GET request."""
        return self._read(self._request("GET", path))

    def metrics(self) -> str:
        """The metrics in the Prometheus text format."""
        try:
            return self.get("/metrics").decode()
        except UnicodeDecodeError:
            raise self._not_an_agent() from None

    def members(self) -> dict[str, Any]:
        """A snapshot of the agent's state."""
        return self._object(self.get("/members.json"), "pools")

    def topics(self, pool: int) -> dict[str, Any]:
        """The topics of a pool's members, which the agent asks now."""
        response = self._request("GET", f"/topics.json?pool={pool}", timeout=TOPICS_TIMEOUT)
        return self._object(self._read(response), "topics")

    def entries(self, **query: str | int | None) -> dict[str, Any]:
        """A page of the shared map."""
        given = {name: value for name, value in query.items() if value is not None}
        return self._object(self.get(f"/map.json?{urlencode(given, errors='surrogateescape')}"), "entries")

    def snapshot(self, **query: str | int | None) -> tuple[dict[str, Any], Iterator[Line]]:
        """The line that counts the entries of the shared map, and the entries with their whole values."""
        given = {name: value for name, value in query.items() if value is not None}
        response = self._request("GET", f"/map.jsonl?{urlencode(given, errors='surrogateescape')}")
        head = self._object(self._line(response), "count")

        def entries() -> Iterator[Line]:
            with response:
                for _ in range(head["count"]):
                    yield self._parsed(self._line(response), {"key"})

        return head, entries()

    def _line(self, response: http.client.HTTPResponse) -> bytes:
        try:
            line = response.readline(LIMIT)
            if not line.endswith(b"\n"):
                raise ConnectionError("the response is incomplete")
            return line
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"the connection to {self.title} was lost: {error}", UNREACHABLE) from None

    def command(self, command: str, *, extra_time: float = 0.0, **fields: Any) -> dict[str, Any]:
        """Sends a command and returns its result. `extra_time` extends the timeout, in seconds."""
        answer = self._read(self._post(command, fields, TIMEOUT + extra_time))
        return self._object(answer, {"leave": "leaving", "dashboard": "url"}.get(command, "pool"))

    def subscribe(self, **fields: Any) -> Iterator[list[Line]]:
        """The events of a subscription that arrive together, and an empty list for each second without one.

        Raises when the agent has stopped.
        """
        with self._post("subscribe", fields, QUIET) as response:
            if response.headers.get_content_type() != "application/jsonl":
                raise self._not_an_agent()
            why = "the agent has closed it"
            try:
                rest, required = b"", {"event", "time", "pool"}
                while len(rest) < LIMIT and (piece := response.read1(READ_SIZE)):
                    *lines, rest = (rest + piece).split(b"\n")
                    yield [self._parsed(line, required) for line in lines if line]
            except TimeoutError:
                why = f"the agent has sent nothing for {QUIET:g} s"
            except (OSError, http.client.HTTPException) as error:
                why = str(error)
        raise Failure(f"the connection to {self.title} was lost: {why}", UNREACHABLE)

    def events(self) -> Iterator[dict[str, Any]]:
        """A snapshot, then events, until the agent exits or disconnects this client for being slow."""
        response = self._request("GET", "/events", timeout=QUIET)
        with response:
            if response.headers.get_content_type() != "text/event-stream":
                raise self._not_an_agent()
            field = "pools"
            try:
                while line := response.readline(LIMIT):
                    if len(line) < LIMIT and not line.endswith(b"\n"):
                        # The connection was closed in the middle of an event.
                        return
                    if line.startswith(b"data: "):
                        yield {"event": "snapshot", **self._object(line[6:], field)}
                        field = "event"
            except (OSError, http.client.HTTPException):
                return

    def _post(self, command: str, fields: dict[str, Any], timeout: float) -> http.client.HTTPResponse:
        body = json.dumps({name: value for name, value in fields.items() if value is not None}).encode()
        return self._request("POST", f"/control/{command}", body, timeout)

    def _request(
        self, method: str, path: str, body: bytes | None = None, timeout: float = TIMEOUT
    ) -> http.client.HTTPResponse:
        connection = self._connection(timeout)
        # Any user's program may listen on the default port.
        headers = {"Authorization": f"Bearer {self._token}"} if self._token and self._is_known else {}
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            why = (getattr(error, "strerror", None) or str(error) or type(error).__name__).lower()
            hint = "start it, use --app for workers, or give the agent's address with --agent"
            if self._path and isinstance(error, PermissionError):
                hint = "run the command as the agent's user or as root"
            elif isinstance(error, TimeoutError):
                hint = "check that it is running and reachable"
            raise Failure(f"no agent answers at {self.where}: {why}; {hint}", UNREACHABLE) from None
        if response.status != 200:
            text = self._read(response).decode("utf-8", "backslashreplace").strip() or response.reason
            if response.status == 404 and text.startswith(UNKNOWN_TO_AGENT):
                raise Unsupported(f"{self.title} is too old for this command; it says: {text}")
            if response.status == 503 and "Retry-After" in response.headers:
                raise Busy(f"{self.title} says: {text}")
            refused = response.status in (401, 403, 421)
            hint = f"; {self._how_to_give_token()}" if response.status == 401 else ""
            raise Failure(f"{self.title} says: {text}{hint}", REFUSED if refused else FAILED)
        return response

    def _how_to_give_token(self) -> str:
        how = "give it with --token-file or GOSSIP_TOKEN"
        if self._is_known:
            return "the token that you have given is not one of this agent's" if self._token else how
        if self._token:
            return f"your token was not sent; add --agent {self.where} to confirm that this is your agent"
        return (
            f"no control socket was found, so run the command as the agent's user or as root, or {how}, "
            f"and add --agent {self.where} to confirm that this is your agent"
        )

    def _connection(self, timeout: float) -> http.client.HTTPConnection:
        if self._path is not None:
            return _UnixConnection(self._path, timeout)
        host, port = self._address
        return http.client.HTTPConnection(host, port, timeout=timeout)

    def _read(self, response: http.client.HTTPResponse) -> bytes:
        try:
            with response:
                body = response.read(LIMIT)
                if response.length and len(body) < LIMIT:
                    raise ConnectionError("the response is incomplete")
                return body
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"the connection to {self.title} was lost: {error}", UNREACHABLE) from None

    def _object(self, text: bytes, *fields: str) -> dict[str, Any]:
        """A JSON object with these fields. A program that shares its gossip port may answer with any other JSON."""
        try:
            value = json.loads(text)
        except (ValueError, RecursionError):
            value = None
        if not isinstance(value, dict) or not value.keys() >= set(fields):
            raise self._not_an_agent()
        return value

    def _parsed(self, line: bytes, fields: set[str]) -> Line:
        """Like `_object`, for the many lines of a stream. The agent writes them in ASCII."""
        try:
            text = line.decode("ascii").rstrip()
            value, end = _DECODER.raw_decode(text)
        except (ValueError, RecursionError):
            raise self._not_an_agent() from None
        if end < len(text) or not isinstance(value, dict) or not value.keys() >= fields:
            raise self._not_an_agent()
        return text, value

    def _not_an_agent(self) -> Failure:
        return Failure(f"the server at {self.where} is not a gossip agent", UNREACHABLE)


class _UnixConnection(http.client.HTTPConnection):
    def __init__(self, path: str, timeout: float) -> None:
        super().__init__("localhost", timeout=timeout)
        self._unix_path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self._unix_path)


def agent_of(arguments: argparse.Namespace) -> Agent:
    """The agent that a command's options select. With `--app`, this process joins and is its own agent."""
    agent: Agent = arguments.join_app() if "join_app" in arguments else find(arguments.agent, arguments.token_file)
    return agent


def find(where: str | None, token_file: str | None) -> Agent:
    """Finds the agent: by the option or `GOSSIP_AGENT`, by its control socket, or on the default port."""
    token = None
    if path := given(token_file, "GOSSIP_TOKEN_FILE", os.environ):
        token = read_token(path, "--token-file" if token_file else "GOSSIP_TOKEN_FILE")
    elif text := given(None, "GOSSIP_TOKEN", os.environ):
        token = parse_token(text, "GOSSIP_TOKEN")
    if where and "://" in where and "token" in parse_qs(where.partition("?")[2]):
        advice = "put this URL into GOSSIP_AGENT, or use --token-file"
        raise Failure(f"--agent must not contain a token, because all users can see a command line; {advice}", USAGE)
    if where := given(where, "GOSSIP_AGENT", os.environ):
        return Agent(where, token)
    sockets: list[Path] = found_sockets()
    if len(sockets) > 1:
        listed = ", ".join(map(str, sockets))
        raise Failure(f"several agents are running; choose one with --agent: {listed}", USAGE)
    # A control socket needs no token.
    return Agent(str(sockets[0]), None) if sockets else Agent(DEFAULT, token, is_known=False)

"""The agent's HTTP as clients speak it (RFC 9110 and 9112): bodies, targets, HEAD, OPTIONS."""

import random
import socket
import struct
import time
from collections import Counter
from email.utils import parsedate_to_datetime
from typing import Any

import pytest
from cli import AgentProcess, StartAgent
from support import DEADLINE, eventually

from .agents import control, pool_of, snapshot, sockets
from .agents import served as served
from .agents import shared as shared
from .wire import ask, connect, get, is_refused, read, request

BODY_LIMIT = 72 << 10
CHUNKED = request("POST", "/control/meta", "Transfer-Encoding: Chunked")
META = b'{"data":"aGk="}'
"""Sets the metadata to "hi", which shows that the command has run."""


def chunk(data: bytes, extension: bytes = b"") -> bytes:
    return b"%x%s\r\n%s\r\n" % (len(data), extension, data)


def meta(agent: AgentProcess) -> str:
    return str(pool_of(agent)["members"][0]["meta"])


def test_a_body_may_come_in_chunks(served: AgentProcess) -> None:
    body = b'4;name=value\r\n{"da\r\n0A \r\nta": "aGk=\r\nB\r\n", "x": 1 }\r\n000\r\nTrailer: x\r\n\r\n'
    assert ask(control(served), CHUNKED + body).json() == {"pool": 1, "bytes": 2}
    assert meta(served) == "hi"


@pytest.mark.parametrize(
    "body",
    [
        b"x\r\n",
        b"-1\r\n",
        b"\r\n",
        b"F\r\n" + META + b"0\r\n\r\n",
        b"12001\r\n",
        b"FFFFFFFFFFFFFFFF\r\n",
        chunk(b" ", b";" + b"x" * 5000) * 4 + chunk(META) + b"0\r\n\r\n",
        chunk(META) + b"0\r\n" + b"Trailer: x\r\n" * 2000 + b"\r\n",
    ],
    ids=["letter", "negative", "empty", "overlong", "above the limit", "huge", "extensions", "trailers"],
)
def test_chunks_are_bounded_and_well_formed(shared: AgentProcess, body: bytes) -> None:
    assert is_refused(control(shared), CHUNKED + body)
    assert meta(shared) == ""


def test_the_limit_of_a_body_holds_for_chunks(served: AgentProcess) -> None:
    def status(size: int) -> int:
        return ask(control(served), CHUNKED + chunk(META) + chunk(b" " * (size - len(META))) + b"0\r\n\r\n").status

    assert status(BODY_LIMIT + 1) == 413 and meta(served) == ""
    assert status(BODY_LIMIT) == 200 and meta(served) == "hi"


def test_unknown_demands_are_refused(shared: AgentProcess) -> None:
    compressed = request("POST", "/control/meta", "Transfer-Encoding: gzip, chunked") + chunk(META) + b"0\r\n\r\n"
    assert ask(control(shared), compressed).status == 501
    assert ask(control(shared), request("POST", "/control/meta", "Expect: a miracle", body=META)).status == 417
    assert meta(shared) == ""


@pytest.mark.parametrize(
    "data",
    [
        request("POST", "/control/meta", "Transfer-Encoding: chunked", body=META),
        request("POST", "/control/meta", body=META, host="a b"),
        b"POST /control/meta HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n" + chunk(META) + b"0\r\n\r\n",
    ],
    ids=["length and chunks", "invalid host", "chunks in HTTP/1.0"],
)
def test_contradictory_demands_are_refused(shared: AgentProcess, data: bytes) -> None:
    assert is_refused(control(shared), data)
    assert meta(shared) == ""


def test_who_expects_100_continue_gets_it_before_the_body(served: AgentProcess) -> None:
    def head(length: int) -> bytes:
        return request("POST", "/control/meta", "Expect: 100-Continue", f"Content-Length: {length}")

    with connect(control(served)) as connection:
        connection.sendall(head(len(META)))
        assert connection.recv(1000) == b"HTTP/1.1 100 Continue\r\n\r\n"
        connection.sendall(META)
        assert read(connection).status == 200
    # A client whose body is not wanted need not send it.
    with connect(control(served)) as connection:
        connection.sendall(head(100_000))
        assert connection.recv(1000).startswith(b"HTTP/1.1 413 ")


def test_a_target_may_be_a_whole_address(agent: StartAgent) -> None:
    a = agent("a", "--http", "local")
    expected = {
        "http://127.0.0.1:7946/members.json": 200,
        "HTTP://[::1]?x": 200,
        "http://[::1%lo]:7946/members.json": 200,
        "http://[fe80::1%eth0]:7946/members.json": 403,
        # The host in the target counts, and not that of the field.
        "https://x.example/members.json": 421,
    }
    assert {target: get(a.endpoint, target).status for target in expected} == expected
    for target in ("http://user@127.0.0.1/", "ftp://127.0.0.1/"):
        assert is_refused(a.endpoint, request("GET", target))


def test_head_tells_no_wrong_length_and_has_no_body(shared: AgentProcess) -> None:
    for path in ("/events", "/members.json", "/metrics"):
        code, headers, body = get(shared.endpoint, path, method="HEAD")
        assert (code, body) == (200, b"") and "content-length" not in headers
        assert headers["content-type"]
    assert get(shared.endpoint, "/nothing", method="HEAD")[::2] == (404, b"")
    without_host = ask(shared.endpoint, b"HEAD / HTTP/1.1\r\nConnection: close\r\n\r\n")
    assert without_host.status >= 400 and without_host.body == b""


def test_methods(shared: AgentProcess) -> None:
    def options(target: str) -> Any:
        code, headers, body = get(shared.endpoint, target, method="OPTIONS")
        return code, headers["allow"], body

    assert options("*") == (200, "GET, HEAD, POST, OPTIONS", b"")
    assert options("/members.json") == (200, "GET, HEAD, OPTIONS", b"")
    assert options("/control/send") == (200, "POST, OPTIONS", b"")
    assert get(shared.endpoint, "/", method="BREW").status == 501
    assert is_refused(shared.endpoint, request("GET", "*"))


def test_later_versions_empty_lines_and_dates(shared: AgentProcess) -> None:
    answer = ask(shared.endpoint, b"\r\n" + request("GET", "/%6dembers.json"))
    assert answer.json()["node"]["name"] == "a"
    assert abs(parsedate_to_datetime(answer.headers["date"]).timestamp() - time.time()) < DEADLINE

    later = request("GET", "/members.json").replace(b"HTTP/1.1", b"HTTP/1.9")
    assert is_refused(shared.endpoint, later) or ask(shared.endpoint, later).json()["node"]["name"] == "a"


def errors_until_the_end(agent: AgentProcess) -> list[Any]:
    """Stops the agent, and returns what it has logged about failures."""
    assert agent.stop() == 0
    agent.event("leaving")
    logs = [event for event in agent.seen if event["event"] == "log"]
    errors = [event for event in logs if event["level"] == "error" or "a request failed" in event["text"]]
    return [*errors, *agent.process.log().splitlines()]


def test_a_client_that_resets_its_connection_is_not_logged(served: AgentProcess) -> None:
    before = sockets(served)
    with connect(served.endpoint) as client:
        client.sendall(b"GET /healthz HTTP/1.1\r\n")
        # The agent reads its connections in the order of their arrival.
        assert get(served.endpoint, "/healthz").status == 200
        assert snapshot(served)["port"]["connections_accepted"] >= 2
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    eventually(lambda: sockets(served) <= before)

    assert errors_until_the_end(served) == []


@pytest.mark.slow
def test_any_bytes_are_a_request_or_refused(served: AgentProcess) -> None:
    dice = random.Random(7)
    whole = b"GET /a.json?x=%41 HTTP/1.1\r\nHost: [::1]:7946\r\nContent-Length: 5\r\nAuthorization: Basic eDp5"
    odd = [b"\r", b"\n", b"\0", b":", b" ", b"\xff", b"HTTP/1.1", b"\r\n", b"%", b"\t"]
    statuses = Counter[int | None]()
    for _ in range(5000):
        text = bytearray(whole)
        for _ in range(dice.randrange(4)):
            start = dice.randrange(len(text) + 1)
            text[start : start + dice.randrange(4)] = dice.choice([*odd, dice.randbytes(2)])
        with connect(control(served)) as connection:
            try:
                connection.sendall(text + b"\r\n\r\nhello")
                connection.shutdown(socket.SHUT_WR)
                status = read(connection).status
            except ConnectionError:
                status = None
        statuses[status] += 1
        assert b"\0" not in text or status != 404 or b"\n\r\n" in text or b"\n\n" in text, text

    # A request that is well formed gets 404, or 200 if its path has become "/".
    assert 500 < statuses[404] < 4500 and statuses[200] < 50
    assert all(status in (None, 200, 501, 505) or 400 <= (status or 0) < 500 for status in statuses), statuses
    assert errors_until_the_end(served) == []

"""The agent's HTTP as clients speak it (RFC 9110 and 9112): bodies, targets, HEAD, OPTIONS."""

import json
import socket
import struct
import time
from collections.abc import Iterator
from email.utils import parsedate_to_datetime
from typing import Any

import gossip
import pytest
from cli import Served, ask, drain, get, serving
from gossip_agent.dashboard import Access
from support import DEADLINE, eventually, pool_config

CHUNKED = b"POST /control/send HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: Chunked\r\n\r\n"


@pytest.fixture
def served(node: gossip.Gossip) -> Iterator[Served]:
    with serving(node, Access("open", trusted=True)) as served:
        served.call(lambda: served.view.register_pool(pool_config()))
        yield served


def status(answer: bytes) -> int:
    assert answer.startswith(b"HTTP/1.1 "), answer
    return int(answer.split()[1])


def test_a_body_may_come_in_chunks(served: Served) -> None:
    body = b'4;name=value\r\n{"to\r\n0A \r\n": "b", "x\r\n6\r\n": 1 }\r\n000\r\nTrailer: x\r\n\r\n'
    assert status(ask(served.address, CHUNKED + body)) == 200
    assert served.commands == [("send", {"to": "b", "x": 1})]


@pytest.mark.parametrize(
    ("body", "code"),
    [
        (b"x\r\n", 400),
        (b"-1\r\n", 400),
        (b"\r\n", 400),
        (b"2\r\n{}0\r\n\r\n", 400),
        (b"12001\r\n", 413),
        (b"FFFFFFFFFFFFFFFF\r\n", 413),
        (b"1;" + b"x" * 5000 + b"\r\n{\r\n1;" + b"x" * 5000 + b"\r\n", 413),
        (b"0\r\n" + b"Trailer: x\r\n" * 1000, 413),
    ],
)
def test_chunks_are_bounded_and_well_formed(served: Served, body: bytes, code: int) -> None:
    answer = ask(served.address, CHUNKED + body)
    assert status(answer) == code, answer
    assert served.commands == []


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ("Transfer-Encoding: chunked\r\nContent-Length: 2", 400),
        ("Transfer-Encoding: gzip, chunked", 501),
        ("Content-Length: 2\r\nExpect: a miracle", 417),
        ("Host: a b", 400),
    ],
)
def test_contradictory_and_unknown_demands_are_refused(served: Served, fields: str, code: int) -> None:
    host = "" if fields.startswith("Host") else "Host: x\r\n"
    assert status(ask(served.address, f"POST /control/x HTTP/1.1\r\n{host}{fields}\r\n\r\n{{}}".encode())) == code
    old = b"POST /control/x HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"
    assert status(ask(served.address, old)) == 400
    assert served.commands == []


def test_who_expects_100_continue_gets_it_before_the_body(served: Served) -> None:
    head = "POST /control/send HTTP/1.1\r\nHost: x\r\nExpect: 100-Continue\r\nContent-Length: {}\r\n\r\n"
    with socket.create_connection(served.address, timeout=DEADLINE) as connection:
        connection.sendall(head.format(2).encode())
        assert connection.recv(1000) == b"HTTP/1.1 100 Continue\r\n\r\n"
        connection.sendall(b"{}")
        assert status(drain(connection)) == 200
    # One whose body is not wanted need not send it.
    assert status(ask(served.address, head.format(100_000).encode())) == 413


@pytest.mark.parametrize(
    ("target", "code"),
    [
        ("http://127.0.0.1:7946/members.json", 200),
        ("HTTP://[::1]?x", 200),
        ("http://[::1%lo]:7946/members.json", 200),
        ("http://[fe80::1%eth0]:7946/members.json", 403),
        # The host in the target counts, and not that of the field.
        ("https://x.example/members.json", 421),
        ("http://user@127.0.0.1/", 400),
        ("ftp://127.0.0.1/", 400),
    ],
)
def test_a_target_may_be_a_whole_address(node: gossip.Gossip, target: str, code: int) -> None:
    with serving(node, Access("local")) as served:
        assert get(served.address, target)[0] == code


def test_head_tells_no_wrong_length_and_has_no_body(served: Served) -> None:
    for path in ("/events", "/members.json", "/metrics"):
        code, headers, body = get(served.address, path, method="HEAD")
        assert (code, body) == (200, b"") and "content-length" not in headers
        assert headers["content-type"]
    for line in ("HEAD /nothing HTTP/1.1\r\nHost: x", "HEAD / HTTP/1.1"):
        head, _, body = ask(served.address, f"{line}\r\n\r\n".encode()).partition(b"\r\n\r\n")
        assert status(head) in (400, 404) and body == b""


def test_methods(served: Served) -> None:
    def options(target: str) -> Any:
        code, headers, body = get(served.address, target, method="OPTIONS")
        return code, headers["allow"], body

    assert options("*") == (200, "GET, HEAD, POST, OPTIONS", b"")
    assert options("/members.json") == (200, "GET, HEAD, OPTIONS", b"")
    assert options("/control/send") == (200, "POST, OPTIONS", b"")
    assert get(served.address, "/", method="BREW")[0] == 501
    assert get(served.address, "*")[0] == 400


def test_later_versions_empty_lines_and_dates(served: Served) -> None:
    answer = ask(served.address, b"\r\nGET /%6dembers.json HTTP/1.9\r\nHost: x\r\n\r\n")
    head, _, body = answer.partition(b"\r\n\r\n")
    assert status(answer) == 200 and json.loads(body)["node"]["name"] == "a"
    date = next(line for line in head.decode().split("\r\n") if line.startswith("Date: "))
    assert abs(parsedate_to_datetime(date[6:]).timestamp() - time.time()) < DEADLINE


def test_a_client_that_resets_its_connection_is_not_logged(served: Served, caplog: pytest.LogCaptureFixture) -> None:
    with socket.create_connection(served.address, timeout=DEADLINE) as client:
        client.sendall(b"GET /healthz HTTP/1.1\r\n")
        eventually(lambda: served.server._tasks)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    eventually(lambda: not served.server._tasks)
    assert "a request failed" not in caplog.text

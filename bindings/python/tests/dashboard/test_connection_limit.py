"""Only connections that a client still needs count towards the limits."""

import socket
import sys
import threading
import time
from contextlib import ExitStack

import pytest
from cli import AgentProcess, StartAgent
from conftest import MakeNode
from support import DEADLINE, eventually

from .agents import OPEN, PATIENT, TOKEN, bearer, control, join, metric, sockets
from .agents import served as served
from .wire import Address, Stream, ask, command, connect, get, read, request

CONNECTIONS, PER_SOURCE, FOLLOWERS = 128, 32, 64
READ_TIMEOUT = 5.0

needs_addresses = pytest.mark.skipif(sys.platform != "linux", reason="needs more loopback addresses")


def occupy(stack: ExitStack, address: Address, places: int = PER_SOURCE - 1) -> None:
    """Uses up places of one client address; by default, all except one."""
    for _ in range(places):
        stack.enter_context(Stream(address)).wait_for("snapshot")


def both_ways(agent: AgentProcess, kind: str) -> tuple[Address, Address]:
    """The address of this kind, and the other one, which has limits of its own."""
    return (agent.endpoint, control(agent)) if kind == "tcp" else (control(agent), agent.endpoint)


@pytest.mark.parametrize(("sources", "client"), [(1, "127.0.0.1"), pytest.param(4, "127.0.0.9", marks=needs_addresses)])
def test_connections_are_bounded_in_all_and_for_one_address(served: AgentProcess, sources: int, client: str) -> None:
    assert sources in (1, CONNECTIONS // PER_SOURCE)
    unfinished = request("POST", "/control/explain", "Content-Length: 2", "Expect: 100-continue")

    def is_refused_while_full() -> bool:
        before, begun = metric(served, "http_refused_total"), time.monotonic()
        with ExitStack() as stack:
            firsts = set()
            for number in range(sources * PER_SOURCE):
                waiting = stack.enter_context(connect(served.endpoint, f"127.0.0.{1 + number % sources}"))
                waiting.sendall(unfinished)
                firsts.add(waiting.recv(1000)[:12])
            answer = ask(served.endpoint, request("GET", "/healthz"), client)
            if time.monotonic() - begun >= READ_TIMEOUT:
                # The first connections have timed out, because the machine is busy.
                return False
        assert firsts == {b"HTTP/1.1 100"}
        assert answer.status == 503 and "retry-after" in answer.headers
        assert metric(served, "http_refused_total") == before + 1
        return True

    eventually(is_refused_while_full)
    eventually(lambda: get(served.endpoint, "/healthz").status == 200)


@needs_addresses
def test_followers_are_bounded(served: AgentProcess) -> None:
    with ExitStack() as stack:
        for address in both_ways(served, "tcp"):
            occupy(stack, address, FOLLOWERS // 2)

        answer = ask(served.endpoint, request("GET", "/events"), "127.0.0.2")

        assert answer.status == 503 and "retry-after" in answer.headers and b"64 clients" in answer.body


def test_abandoned_and_broken_clients_leave_nothing_behind(served: AgentProcess) -> None:
    before = sockets(served)
    for data in (b"", b"GET / HT", request("GET", "/events"), b"\x16\x03\x01\x02\x00\x01"):
        for _ in range(5):
            with connect(served.endpoint) as connection:
                connection.sendall(data)

    eventually(lambda: get(control(served), "/members.json").json()["port"]["connections_accepted"] >= 20)

    eventually(lambda: sockets(served) <= before and metric(served, "followers") == 0, "all are gone")
    with ExitStack() as stack:
        occupy(stack, served.endpoint, PER_SOURCE)


def test_an_answered_connection_does_not_count(served: AgentProcess) -> None:
    with ExitStack() as stack:
        occupy(stack, served.endpoint)
        for _ in range(3):
            connection = stack.enter_context(connect(served.endpoint))
            connection.sendall(b"GET /healthz HTTP/1.0\r\n\r\n")
            assert read(connection).status == 200 and connection.recv(1) == b""


def test_refused_and_abandoned_connections_do_not_count(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent("a", *OPEN, pool=PATIENT)
    is_running, may_end = threading.Event(), threading.Event()

    def pause(_: object) -> bytes:
        is_running.set()
        may_end.wait(DEADLINE)
        return b""

    join(make_node("b"), a, suspicion_mult=1000).serve("slow", pause)
    with ExitStack() as stack:
        stack.callback(may_end.set)
        occupy(stack, control(a))
        with connect(control(a)) as slow:
            slow.sendall(command("request", to="b", topic="slow", data="", timeout=DEADLINE))
            assert is_running.wait(DEADLINE)
            assert get(control(a), "/healthz").status == 503

        assert metric(a, "http_refused_total") == 1


@pytest.mark.parametrize("kind", ["tcp", "unix"])
def test_a_silent_stream_ends_with_its_client(agent: StartAgent, kind: str) -> None:
    address, other = both_ways(agent("a", *OPEN, GOSSIP_TOKEN=TOKEN), kind)
    with ExitStack() as stack:
        occupy(stack, address)
        with Stream(address, command("subscribe", bearer(TOKEN), subject="quiet")) as stream:
            assert stream.next_event()["event"] == "subscribed"

        eventually(lambda: get(other, "/members.json").json()["pools"][0]["stats"]["subscriptions"] == 0)
        assert get(address, "/healthz").status == 200


@pytest.mark.parametrize("kind", ["tcp", "unix"])
def test_a_client_that_only_stops_sending_keeps_its_stream_and_counts(agent: StartAgent, kind: str) -> None:
    address, other = both_ways(agent("a", *OPEN, GOSSIP_TOKEN=TOKEN), kind)
    with ExitStack() as stack:
        occupy(stack, address)
        stream = stack.enter_context(Stream(address, command("subscribe", bearer(TOKEN), subject="room")))
        stream.connection.shutdown(socket.SHUT_WR)
        assert stream.next_event()["event"] == "subscribed" and stream.response.readline() == b"\n"

        assert get(address, "/healthz").status == 503
        ask(other, command("publish", bearer(TOKEN), subject="room", data="aGk=")).json()
        assert stream.next_event()["data_base64"] == "aGk="

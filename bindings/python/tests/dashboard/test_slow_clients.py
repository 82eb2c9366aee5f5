"""Clients that send or read slowly, or not at all."""

import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest
from cli import FAST_POOL, StartAgent
from conftest import MakeNode
from support import DEADLINE, eventually

from .agents import OPEN, PATIENT, TOKEN, bearer, control, encoded, join, metric, order, snapshot
from .test_subscriptions import flood, subscribed
from .wire import Address, Stream, command, connect, get, read, request

pytestmark = pytest.mark.slow

WRITE_TIMEOUT = 10.0
MAP_READERS = 4
BACKLOG = 512
BURST = 32
LARGE = encoded(b"x" * (1 << 20))


def read_slowly(address: Address, data: bytes) -> bytes:
    """Reads a response with `LARGE` in it at an even pace, for longer than a client may be silent."""
    rate = len(LARGE) / (1.6 * WRITE_TIMEOUT)
    with Stream(address, data) as stream:
        begun, body = time.monotonic(), bytearray()
        while part := stream.response.read(8192):
            body += part
            time.sleep(max(0, begun + len(body) / rate - time.monotonic()))
    return bytes(body)


def test_only_clients_that_make_no_progress_are_cut_off(agent: StartAgent) -> None:
    """One test has all these clients, so that they share the wait for the limits."""
    a, b = (agent(name, *OPEN, pool=f"{FAST_POOL},map_size=32MiB", GOSSIP_TOKEN=TOKEN) for name in "ab")
    # Far more than the system's buffers hold.
    for number in range(16):
        order(a, "set", key=f"large/{number}", data=LARGE)
    order(b, "set", key="large", data=LARGE)
    whole_map = request("GET", "/map.jsonl", bearer(TOKEN))
    with ExitStack() as stack:
        threads = stack.enter_context(ThreadPoolExecutor(2))
        # The control socket has small buffers, so the agent has to wait for these readers.
        steady = [threads.submit(read_slowly, control(b), data) for data in (whole_map, command("get", key="large"))]
        silent = stack.enter_context(connect(a.endpoint))
        silent.sendall(b"GET / HTTP/1.1\r\n")
        subscriber = stack.enter_context(subscribed(a, "room"))
        flood(a, "room", 48)
        begun = time.monotonic()
        deaf = [stack.enter_context(Stream(a.endpoint, whole_map, buffer=8192)) for _ in range(MAP_READERS)]

        eventually(lambda: get(control(a), "/map.jsonl?limit=0").status == 200, "a reader of the map is cut off")

        assert time.monotonic() - begun >= WRITE_TIMEOUT
        assert deaf[0].rest().count(b"\n") < 16
        with suppress(ConnectionError):
            assert read(silent).status >= 400
        assert get(a.endpoint, "/healthz").status == 200

        # The subscriber has been stuck for longer than that. It has lost publications, and continues.
        order(a, "publish", subject="room", data=encoded(b"last"), timeout=DEADLINE)
        kinds = []
        while (event := subscriber.next_event()).get("data_base64") != encoded(b"last"):
            kinds.append(event["event"])
        assert "publications_lost" in kinds and kinds.count("publication") < 24

        lines, single = (reader.result(DEADLINE) for reader in steady)
        assert json.loads(lines.splitlines()[1])["value_base64"] == json.loads(single)["data"] == LARGE


def test_a_follower_that_does_not_read_gets_its_backlog_and_is_cut_off(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent("a", pool=PATIENT)
    pool = join(make_node("b"), a, suspicion_mult=1000)
    # Each of these messages needs 1,700 bytes of JSON.
    texts = [f"{number:04}".ljust(256, "\x01") for number in range(3 * BACKLOG)]
    with Stream(control(a)) as late, Stream(control(a)) as deaf:
        for stream in (late, deaf):
            stream.wait_for("snapshot")

        # Datagrams are quick enough to fill the backlog long before the limit on writes ends the connections.
        for start in range(0, len(texts), BURST):
            for text in texts[start : start + BURST]:
                pool.send(a.endpoint, text.encode())
            a.event("message", text=texts[start + BURST - 1])

        events = [json.loads(line[6:]) for line in late.rest().splitlines() if line.startswith(b"data: ")]
    received = [event["text"] for event in events if event["event"] == "message"]
    assert len(events) >= BACKLOG and len(received) < len(texts) and received == texts[: len(received)]
    eventually(lambda: metric(a, "followers") == 0, "both are gone")
    assert metric(a, "followers_lost_total") == 2
    # The flood has driven nothing else out.
    told = snapshot(a)
    kinds = [event["event"] for event in told["earlier"] + told["events"]]
    assert len(told["events"]) == kinds.count("message") == 100
    assert [event["name"] for event in told["earlier"] if event["event"] == "join"] == ["a", "b"]

"""The agent writes entries and publications exactly as Python's own modules would."""

import base64
import codecs
import itertools
import json
from datetime import UTC, datetime
from random import Random
from typing import Any

import gossip
import pytest
from cli import AgentProcess, StartAgent
from conftest import MakeNode
from support import DEADLINE, eventually

from .agents import OPEN, PATIENT, control, join
from .wire import Stream, command, get

AWKWARD = 'a"\\/\b\f\n\r\t\x01\x1f\x7f\x80é\u2028\uffff😀'
VALUES = [b"", AWKWARD.encode(), bytes(range(256)), "€".encode() * 100, *map(Random(0).randbytes, (1, 2, 257, 1 << 20))]


def compact(fields: dict[str, Any]) -> bytes:
    return json.dumps(fields, separators=(",", ":")).encode()


def time_of(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def preview_of(value: bytes) -> str:
    return codecs.getincrementaldecoder("utf-8")("backslashreplace").decode(value[:256], final=len(value) <= 256)


def fields_of(entry: gossip.MapEntry, with_values: bool) -> dict[str, Any]:
    return {
        "key": entry.key,
        "writer": entry.writer,
        "own": entry.own,
        "written": time_of(entry.written_at),
        "expires": None,
        "size": len(entry.value),
        "text": preview_of(entry.value) if with_values else None,
        "shortened": with_values and len(entry.value) > 256,
    }


@pytest.fixture
def served(agent: StartAgent) -> AgentProcess:
    return agent("a", *OPEN, pool=f"{PATIENT},map_size=32MiB")


@pytest.fixture
def pool(served: AgentProcess, make_node: MakeNode) -> gossip.Pool:
    """The pool of another member."""
    return join(make_node('é"😀'), served, map_size=32 << 20, suspicion_mult=1000)


def await_entries(agent: AgentProcess, pool: gossip.Pool) -> list[gossip.MapEntry]:
    """Returns the pool's entries when the agent has them too."""
    entries = pool.map.entries()
    eventually(lambda: get(control(agent), "/map.json?limit=0").json()["total"] == len(entries))
    return entries


@pytest.mark.slow
def test_a_preview_ends_as_that_of_the_incremental_decoder(served: AgentProcess, pool: gossip.Pool) -> None:
    bounds = bytes.fromhex("417f808f909fa0bfc0c2dfe0e1edeff0f1f4f5ff")
    ends = map(bytes, itertools.product(bounds, repeat=3))
    values = [value for end in ends for value in (end, b"x" * 253 + end, b"x" * 253 + end + b"\x80")]
    pool.map.update({f"{number:05}": value for number, value in enumerate(values)})
    await_entries(served, pool)

    _, *lines = get(control(served), "/map.jsonl").body.splitlines()

    for line, value in zip(lines, values, strict=True):
        assert json.loads(line)["text"] == preview_of(value), value[-4:]


@pytest.mark.parametrize("with_values", [True, False])
def test_lines_and_pages_of_entries(served: AgentProcess, pool: gossip.Pool, with_values: bool) -> None:
    pool.map.update({f"{number}{AWKWARD}": value for number, value in enumerate(VALUES)})
    pool.map.update({f"many/{number}": b"x" * 100 for number in range(1000)})
    pool.map.own["mine"] = b"1"
    found = await_entries(served, pool)
    expected = [
        compact(
            {"version": 1, "pool": 1}
            | fields_of(entry, with_values)
            | {"value_base64": base64.b64encode(entry.value).decode() if with_values else None}
        )
        for entry in found
    ]
    address = control(served) if with_values else served.endpoint

    whole = get(address, "/map.jsonl").body
    limited = get(address, "/map.jsonl?prefix=many/&limit=700").body
    page = get(address, "/map.json?start=1&limit=20").json()

    assert whole.split(b"\n")[1:] == [*expected, b""]
    assert limited.splitlines()[1:] == expected[len(VALUES) :][:700]
    assert page["entries"] == [fields_of(entry, with_values) for entry in found[1:21]]


def test_an_expiry_is_a_time_of_day(served: AgentProcess, pool: gossip.Pool) -> None:
    pool.map.put("soon", b"", ttl=3600)
    [soon] = await_entries(served, pool)

    [listed] = get(control(served), "/map.json").json()["entries"]

    assert datetime.fromisoformat(listed["expires"]).timestamp() == pytest.approx(soon.expires_at, abs=DEADLINE)


def test_lines_of_publications(served: AgentProcess, pool: gossip.Pool) -> None:
    headers = {"b": AWKWARD[:4], "a": "é"}
    with Stream(control(served), command("subscribe", subject=AWKWARD)) as stream, pool.subscribe(AWKWARD) as reference:
        assert stream.next_event()["event"] == "subscribed"
        eventually(lambda: pool.stats().counters["subscribers"] == 2)
        for number, value in enumerate(VALUES):
            pool.publish(AWKWARD, value, headers if number % 2 else None)
            line, sent = stream.next_line(), reference.get(DEADLINE)

            assert isinstance(sent, gossip.Publication)
            time = json.loads(line)["time"]
            assert time == datetime.fromisoformat(time).isoformat(timespec="milliseconds").replace("+00:00", "Z")
            assert line.removesuffix(b"\n") == compact(
                {"time": time, "event": "publication", "pool": 1, "subject": AWKWARD, "sender": sent.sender}
                | {"headers": dict(sent.headers), "size": len(sent.data)}
                | {"data_base64": base64.b64encode(sent.data).decode()}
            )

        assert served.stop() == 0
        assert b'publication"' not in stream.rest()

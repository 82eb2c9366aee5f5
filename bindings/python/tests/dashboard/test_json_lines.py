"""The compiled module writes entries and publications exactly as Python's own modules would."""

import asyncio
import base64
import codecs
import itertools
import json
from datetime import UTC, datetime
from random import Random
from typing import Any

import gossip
import pytest
from gossip import aio
from gossip_agent.binding import publication_lines, value_preview
from gossip_agent.dashboard import entries
from gossip_agent.dashboard.http import CHUNK
from support import DEADLINE, config, pool_config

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
def pool(node: gossip.Gossip) -> gossip.Pool:
    return node.register_pool(pool_config(map_size=8 << 20))


def test_a_preview_ends_as_that_of_the_incremental_decoder() -> None:
    bounds = bytes.fromhex("417f808f909fa0bfc0c2dfe0e1edeff0f1f4f5ff")
    for end in map(bytes, itertools.product(bounds, repeat=3)):
        for value in (end, b"x" * 253 + end, b"x" * 253 + end + b"\x80"):
            assert value_preview(value) == preview_of(value), value[-4:]


@pytest.mark.parametrize("with_values", [True, False])
def test_lines_and_pages_of_entries(pool: gossip.Pool, with_values: bool) -> None:
    pool.map.update({f"{number}{AWKWARD}": value for number, value in enumerate(VALUES)})
    pool.map.update({f"many/{number}": b"x" * 100 for number in range(1000)})
    pool.map.own["mine"] = b"1"
    found = pool.map.entries()
    expected = [
        compact(
            {"version": 1, "pool": 1}
            | fields_of(entry, with_values)
            | {"value_base64": base64.b64encode(entry.value).decode() if with_values else None}
        )
        for entry in found
    ]

    pieces = list(entries.snapshot(pool, {}, with_values))
    limited = b"".join(entries.snapshot(pool, {"prefix": "many/", "limit": "700"}, with_values))
    page = entries.listing(pool, {"start": "1", "limit": "20"}, with_values)

    assert b"".join(pieces).split(b"\n")[1:] == [*expected, b""]
    assert len(pieces) > 2 and max(map(len, pieces)) <= 2 * CHUNK
    assert limited.splitlines()[1:] == expected[len(VALUES) :][:700]
    assert page["entries"] == [fields_of(entry, with_values) for entry in found[1:21]]


def test_an_expiry_is_a_time_of_day(pool: gossip.Pool) -> None:
    pool.map.put("soon", b"", ttl=3600)
    [soon] = pool.map.entries()

    [listed] = entries.listing(pool, {}, True)["entries"]

    assert datetime.fromisoformat(listed["expires"]).timestamp() == pytest.approx(soon.expires_at, abs=DEADLINE)


def test_lines_of_publications() -> None:
    headers = {"b": AWKWARD[:4], "a": "é"}

    async def read(subscription: gossip.Subscription[Any]) -> list[bytes]:
        events = aio.Subscription(subscription)
        pieces: list[bytes] = []
        async with asyncio.timeout(DEADLINE):
            while sum(piece.count(b"\n") for piece in pieces) < len(VALUES):
                pieces.append(await publication_lines(events, lambda: "now", 500))
            events.close()
            with pytest.raises(gossip.ClosedError):
                await publication_lines(events, lambda: "now", 500)
        return pieces

    with gossip.Gossip(config('é"😀')) as node:
        pool = node.register_pool(pool_config())
        with pool.subscribe(AWKWARD) as subscription, pool.subscribe(AWKWARD) as reference:
            for number, value in enumerate(VALUES):
                pool.publish(AWKWARD, value, headers if number % 2 else None)
            expected = [reference.get(DEADLINE) for _ in VALUES]
            pieces = asyncio.run(read(subscription))

    assert all(len(piece) - len(piece.splitlines()[-1]) <= 500 for piece in pieces)
    for line, sent in zip(b"".join(pieces).splitlines(), expected, strict=True):
        assert isinstance(sent, gossip.Publication)
        assert line == compact(
            {"time": "now", "event": "publication", "pool": 1, "subject": AWKWARD, "sender": sent.sender}
            | {"headers": dict(sent.headers), "size": len(sent.data)}
            | {"data_base64": base64.b64encode(sent.data).decode()}
        )

"""The encodings of the input of `gossip publish --lines`."""

import io
from collections.abc import Iterator
from itertools import chain
from types import SimpleNamespace

import pytest
from gossip_agent.cli.payload import input_lines
from gossip_agent.status import Failure

# In UTF-16, U+010A contains the byte of a line feed.
LINES = ["order 1", "", "\u010a \U0001f600", "last"]


def lines_of(monkeypatch: pytest.MonkeyPatch, data: bytes, part: int = 1000) -> Iterator[bytes]:
    stream = io.BytesIO(data)
    monkeypatch.setattr("sys.stdin", SimpleNamespace(buffer=SimpleNamespace(read=lambda _: stream.read(part))))
    return chain.from_iterable(input_lines())


@pytest.mark.parametrize("part", [1, 1000])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_text_with_a_mark_becomes_utf8(monkeypatch: pytest.MonkeyPatch, encoding: str, part: int) -> None:
    data = ("\ufeff" + "\r\n".join(LINES)).encode(encoding)

    assert [line.decode() for line in lines_of(monkeypatch, data, part)] == LINES


@pytest.mark.parametrize("lines", [LINES, LINES[:1]])
@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf16_needs_no_mark(monkeypatch: pytest.MonkeyPatch, encoding: str, lines: list[str]) -> None:
    assert [line.decode() for line in lines_of(monkeypatch, "\r\n".join(lines).encode(encoding))] == lines


@pytest.mark.parametrize("data", [b"\0\xff\nb", b"a\0b\nc\0d", b"\0\1\0\nb", b"caf\xe9\nb", b"\0a"])
def test_other_bytes_stay(monkeypatch: pytest.MonkeyPatch, data: bytes) -> None:
    assert list(lines_of(monkeypatch, data)) == data.split(b"\n")


@pytest.mark.parametrize("damage", [b"o", b"\0\xdc\n\0"])
def test_damaged_text_stops_at_its_line(monkeypatch: pytest.MonkeyPatch, damage: bytes) -> None:
    lines = lines_of(monkeypatch, "\ufeffone\ntw".encode("utf-16-le") + damage)

    assert next(lines) == b"one"
    with pytest.raises(Failure, match="UTF-16"):
        next(lines)

"""The encodings of the input of `gossip publish --lines`."""

import os
import select

import pytest
from cli import DONE, FAILED, start_command
from support import eventually

from .test_scripts import Recording
from .test_scripts import recording as recording

# In UTF-16, U+010A contains the byte of a line feed.
LINES = ["order 1", "", "\u010a \U0001f600", "last"]


def lines_of(recording: Recording, data: bytes, part: int = 1000, status: int = DONE) -> list[bytes]:
    """The lines that the command publishes, if it can read only `part` bytes at a time."""
    reader, writer = os.pipe()
    with open(reader, "rb") as source, open(writer, "wb", buffering=0) as sink:
        words = ["publish", "log", "--lines", "--agent", recording.address]
        process = start_command(recording.folder, *words, stdin=reader)
        for start in range(0, len(data), part):
            eventually(lambda: not select.select([source], [], [], 0)[0])
            sink.write(data[start : start + part])
    process.finish(status)
    assert ("UTF-16" in process.log()) == (status != DONE)
    return [line.encode(errors="surrogateescape") for line in recording.published]


@pytest.mark.parametrize("part", [1, 1000])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_text_with_a_mark_becomes_utf8(recording: Recording, encoding: str, part: int) -> None:
    data = ("\ufeff" + "\r\n".join(LINES)).encode(encoding)

    assert [line.decode() for line in lines_of(recording, data, part)] == LINES


@pytest.mark.parametrize("lines", [LINES, LINES[:1]])
@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf16_needs_no_mark(recording: Recording, encoding: str, lines: list[str]) -> None:
    assert [line.decode() for line in lines_of(recording, "\r\n".join(lines).encode(encoding))] == lines


@pytest.mark.parametrize("data", [b"\0\xff\nb", b"a\0b\nc\0d", b"\0\1\0\nb", b"caf\xe9\nb", b"\0a"])
def test_other_bytes_stay(recording: Recording, data: bytes) -> None:
    assert lines_of(recording, data) == data.split(b"\n")


@pytest.mark.parametrize("damage", [b"o", b"\0\xdc\n\0"])
def test_damaged_text_stops_at_its_line(recording: Recording, damage: bytes) -> None:
    assert lines_of(recording, "\ufeffone\ntw".encode("utf-16-le") + damage, status=FAILED) == [b"one"]

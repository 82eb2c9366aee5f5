"""Standard input as it arrives. Text in UTF-16 or UTF-32 becomes UTF-8, and all other bytes stay as they are."""

import codecs
from collections.abc import Iterator
from itertools import chain

from ..config.files import encoding_of
from ..status import Failure
from .commands import read_some

__all__ = ["input_parts"]

PART = 64 << 10


def input_parts() -> Iterator[bytes]:
    """The parts that arrive together, without a byte order mark."""
    parts = iter(lambda: read_some(PART), b"")
    start = b""
    for part in parts:
        start += part
        if b"\n" in part or len(start) >= PART:
            break
    encoding, mark = encoding_of(start)
    whole = chain([start[mark:]], parts)
    if encoding == "utf-8" or not (mark or _is_text(start, encoding)):
        return whole
    return _as_utf8(whole, encoding)


def _is_text(start: bytes, encoding: str) -> bool:
    """Whether input without a mark is UTF-16. Binary lines can begin with a zero byte too."""
    try:
        line, ending, _ = codecs.getincrementaldecoder(encoding)().decode(start).partition("\n")
    except UnicodeDecodeError:
        return False
    is_only_line = b"\n" not in start and len(line) > 1 and line.isascii()
    return (bool(ending) or is_only_line) and "".join(line.split()).isprintable()


def _as_utf8(parts: Iterator[bytes], encoding: str) -> Iterator[bytes]:
    decoder = codecs.getincrementaldecoder(encoding)()
    try:
        for part in parts:
            yield decoder.decode(part).encode()
        decoder.decode(b"", final=True)
    except UnicodeDecodeError as error:
        # The lines before the damage count, so that the error names the right one.
        yield error.object[: error.start].decode(encoding).encode()
        raise Failure(f"the input begins as {encoding.upper()}, but this line is invalid; save it as UTF-8") from None

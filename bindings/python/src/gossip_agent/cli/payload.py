"""The data and the headers of a request or a publication, from the command line."""

import os
from collections.abc import Iterator

from ..binding import check_headers
from ..status import USAGE, Failure
from .commands import read_input
from .text_input import input_parts

__all__ = ["data_of", "headers_of", "input_lines"]

DATA_LIMIT = 1 << 20


def data_of(given: str | None, what: str) -> bytes:
    """The bytes of an argument, or of standard input if it is missing or `-`. An error names `what` is too long."""
    data = read_input(DATA_LIMIT + 1) if given is None or given == "-" else os.fsencode(given)
    if len(data) > DATA_LIMIT:
        raise Failure(f"the data is longer than {DATA_LIMIT} bytes, the limit of {what}")
    return data


def input_lines() -> Iterator[list[bytes]]:
    """The lines of standard input that arrive together, without their LF or CRLF, and without a byte order mark."""
    for batch in _split_input(DATA_LIMIT + len(b"\r")):
        lines = [line.removesuffix(b"\r") for line in batch]
        # The other lines are shorter than one part.
        if len(lines[0]) > DATA_LIMIT:
            raise Failure(f"the line is longer than {DATA_LIMIT} bytes, the limit of a publication")
        yield lines


def _split_input(longest: int) -> Iterator[list[bytes]]:
    """Stops reading within a line that is longer than `longest`, because it may never end."""
    rest = b""
    for part in input_parts():
        *lines, rest = (rest + part).split(b"\n")
        if lines:
            yield lines
        if len(rest) > longest:
            break
    if rest:
        yield [rest]


def headers_of(options: list[str]) -> dict[str, str]:
    """The headers of the options `--header`. Errors don't repeat an option, because its value may be a secret."""
    headers: dict[str, str] = {}
    for option in options:
        name, has_value, value = option.partition("=")
        if not has_value or ":" in name:
            raise Failure("--header must be NAME=VALUE, with an equals sign after the name", USAGE)
        if name.strip() in headers:
            raise Failure(f"--header {name.strip()!r} is given twice", USAGE)
        headers[name.strip()] = value
    try:
        check_headers(headers)
    except ValueError as error:
        raise Failure(f"--header: {error}", USAGE) from None
    return headers

"""Text for people: colours and spinners on a terminal, plain lines elsewhere.

Text from the network is cleaned of control characters before it is shown: a name
must not be able to move the cursor.
"""

import io
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, TextIO

from ..binding import hide_keys
from .characters import is_text

__all__ = ["STATES", "STYLES", "clean", "complain", "has_colour", "open_streams", "paint", "spinner"]

STYLES = {
    "good": "32", "bad": "31", "warn": "33", "quiet": "2", "strong": "1", "news": "36", "plain": "",
}  # fmt: skip
STATES = {"dead": "bad", "suspect": "warn", "alive": "plain", "left": "quiet"}
"""The states of members and their styles; those that need attention come first."""


def clean(text: str) -> str:
    """The text with unprintable characters escaped."""
    if text.isprintable():
        return text
    return "".join(
        character if is_text(text, index) else character.encode("unicode_escape", "surrogatepass").decode()
        for index, character in enumerate(text)
    )


def open_streams() -> None:
    """Makes sure that there are standard streams, and that text which they cannot encode is written as escapes."""
    try:
        # Otherwise a socket would get the number of a closed stream, and receive its output.
        while (descriptor := os.open(os.devnull, os.O_RDWR)) <= 2:
            os.set_inheritable(descriptor, True)
        os.close(descriptor)
    except OSError:
        pass
    sys.stdin = sys.stdin or open(0, closefd=False)
    sys.stdout = sys.stdout or open(1, "w", closefd=False)
    sys.stderr = sys.stderr or open(2, "w", closefd=False)
    if sys.__stdout__ and sys.stdout is sys.__stdout__ and isinstance(sys.stdout.buffer, io.FileIO):
        # With PYTHONUNBUFFERED, the rest of a partial write would be lost without an error.
        buffer = io.BufferedWriter(io.FileIO(1, "w", closefd=False))
        sys.stdout = io.TextIOWrapper(buffer, sys.stdout.encoding, line_buffering=buffer.isatty())
    if sys.__stderr__ and sys.stderr is sys.__stderr__:
        # A buffer would keep a line that cannot be written, and the interpreter would exit with status 120.
        sys.stderr = io.TextIOWrapper(io.FileIO(2, "w", closefd=False), sys.stderr.encoding, line_buffering=True)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="backslashreplace")


def has_colour(stream: TextIO) -> bool:
    """Whether to use colours on a stream."""
    if os.environ.get("NO_COLOR"):
        return False
    return stream.isatty() and os.environ.get("TERM") != "dumb"


def paint(text: str, style: str, colour: bool) -> str:
    """The text in a style."""
    return f"\x1b[{STYLES[style]}m{text}\x1b[0m" if colour and STYLES[style] else text


def complain(text: str) -> None:
    """Prints one line to standard error. An error may quote a setting into which an encryption key has slipped."""
    with suppress(OSError):
        print(f"{paint('gossip:', 'bad', has_colour(sys.stderr))} {hide_keys(clean(text))}", file=sys.stderr)


@contextmanager
def spinner(text: str) -> Iterator[None]:
    """Shows a spinner on a terminal, if rich is installed."""
    console = rich_console(sys.stderr)
    if console is None:
        yield
    else:
        with console.status(text):
            yield


def rich_console(stream: TextIO) -> Any:
    """A rich console, or `None` if the stream isn't a terminal or rich isn't installed."""
    if not has_colour(stream):
        return None
    try:
        from rich.console import Console
    except ImportError:
        return None
    return Console(file=stream, highlight=False, soft_wrap=False)

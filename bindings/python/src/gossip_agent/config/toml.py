"""Parses the configuration file. Whatever damage it has, the error is one line that names the file."""

import re
import tomllib
import unicodedata
from typing import Any

from ..status import USAGE, Failure
from .files import read_text

__all__ = ["read_toml"]

TYPOGRAPHIC = re.compile("[\u00a0\u2000-\u200b\u2018-\u201f\u202f\u2060\u3000\ufeff\uff1d\uff02]")
"""Spaces, quotes and equals signs that TOML does not accept."""
DEPTH_MAX = 16
"""The items of a pool's list have the depth 4."""
LONG_KEY = re.compile(r"(?:^|[{,])(?:[^.=,{#\n]*+\.){1000}", re.MULTILINE)
"""The time and memory that `tomllib` needs for a dotted key grow with the square of its parts."""


def read_toml(path: str) -> dict[str, Any]:
    """The tables of a configuration file."""
    # TOML does not accept CR alone as a line ending.
    text = read_text(path, "configuration file").replace("\r\n", "\n").replace("\r", "\n")
    try:
        if LONG_KEY.search(text):
            raise RecursionError
        table = tomllib.loads(text)
        _check(table, 0)
        return table
    except tomllib.TOMLDecodeError as error:
        reason = f"{error}{_typography(text, str(error))}"
    except RecursionError:
        reason = "a value is nested too deeply"
    except ValueError:
        reason = "a number is too long"
    raise Failure(f"configuration file {path} is not valid TOML: {reason}", USAGE)


def _check(value: Any, depth: int) -> None:
    """Refuses values that `tomllib` accepts, but that Python can't convert or print."""
    if depth > DEPTH_MAX:
        raise RecursionError
    if isinstance(value, int) and value.bit_length() > 64:
        raise ValueError
    for item in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        _check(item, depth + 1)


def _typography(text: str, error: str) -> str:
    """Names a look-alike character, such as a curly quote, in the line of a syntax error."""
    line = re.search(r"\(at line (\d+), column \d+\)$", error)
    found = TYPOGRAPHIC.search(text.split("\n")[int(line[1]) - 1]) if line else None
    return f"; that line has the character {unicodedata.name(found[0])}, retype it" if found else ""

"""Values from text. The core parses them, so they mean the same as in C, except that a plain duration is seconds."""

import re
from typing import Any

from ..binding import Key, parse_amount, parse_flag, parse_log_level, parse_seconds
from ..status import USAGE, Failure

__all__ = ["LOG_LEVELS", "SEPARATORS", "blank", "duration", "log_level", "seconds", "seconds_in", "value_of"]

LOG_LEVELS = ("off", "error", "warning", "info", "debug", "trace")
"""In the order of the core's levels."""

SEPARATORS = re.compile(r"[\s,\ufeff]+")
"""The core reads a list with nothing else as empty, and an empty `cidrs_allowed` allows every network."""


def value_of(key: Key, text: str, where: str) -> Any:
    """The value of a setting, for the configuration classes."""
    value: float | None
    match key.kind:
        case "flag":
            value, expected = parse_flag(text), "true or false"
        case "count":
            value = parse_amount(text, key.unit)
            expected = "bytes, or a size such as 512KiB, 64MiB" if key.unit == "bytes" else "a number"
        case "duration":
            value, expected = seconds_in(text), "seconds, or a duration such as 200ms, 5s, 2min"
        case "list":
            if not all(items := [item.strip() for item in text.split(",")]) or SEPARATORS.fullmatch(text):
                raise blank(key.name, where)
            return items
        case _:
            return text
    if value is None:
        raise Failure(f"{key.name} of {where} is {text.strip()!r}, must be {expected}", USAGE)
    return value


def duration(text: str, flag: str) -> float:
    """The seconds, more than 0, of an option such as `--ttl 5min`."""
    if (value := seconds_in(text)) is not None and 0 < value < 1e15:
        return value
    raise Failure(f"{flag} is {text!r}, must be more than 0: seconds, or a duration such as 90s, 5min, 2h", USAGE)


def seconds(text: str) -> float:
    """A `type` for argparse. The command checks the range."""
    if (value := seconds_in(text)) is None:
        raise ValueError(text)
    return value


def log_level(text: str) -> str:
    """The spelling that a level has in `LOG_LEVELS`. Any other text is returned for the error message."""
    return text.lower() if (level := parse_log_level(text)) is None else LOG_LEVELS[level]


def blank(name: str, where: str) -> Failure:
    """The error for a setting without a value."""
    return Failure(f"{name} of {where} is blank; give it a value, or leave it out", USAGE)


def seconds_in(text: str) -> float | None:
    """The seconds of a duration such as `90` or `1m30s`."""
    # Like Python's `float`, the agent accepts the digits of all scripts, such as the wide ones of a Japanese keyboard.
    return parse_seconds(re.sub(r"\d", lambda digit: str(int(digit[0])), text))

"""The fields of a command's JSON object."""

import base64
import binascii
from typing import Any

from ..config.values import seconds_in

__all__ = ["as_seconds", "data_field", "headers_field", "text_field", "timeout_field"]


def text_field(body: dict[str, Any], field: str) -> str:
    """Text that isn't empty."""
    value = body.get(field)
    if not isinstance(value, str) or not value:
        raise ValueError(f"{field} is {value!r}, must be text")
    return value


def data_field(body: dict[str, Any], field: str = "data") -> bytes:
    """Bytes in base64. Errors don't show them: they may be a key."""
    value = body.get(field)
    if not isinstance(value, str):
        raise ValueError(f"{field} must be base64")
    try:
        return base64.b64decode(value, validate=True)
    except (binascii.Error, ValueError):
        raise ValueError(f"{field} is not base64") from None


def as_seconds(value: Any) -> Any:
    """Converts text with a unit, such as `1m30s`. The caller checks the result."""
    has_unit = isinstance(value, str) and value.rstrip()[-1:].isalpha()
    return found if has_unit and (found := seconds_in(value)) is not None else value


def headers_field(body: dict[str, Any]) -> dict[str, str]:
    """The optional field `headers`. Errors don't show its values."""
    headers = body.get("headers", {})
    if not isinstance(headers, dict) or not all(isinstance(value, str) for value in headers.values()):
        raise ValueError("headers must be an object whose values are text")
    return headers


def timeout_field(body: dict[str, Any], default: float, longest: float) -> float:
    """The optional field `timeout`, in seconds."""
    given = body.get("timeout", default)
    timeout = as_seconds(given)
    if isinstance(timeout, bool) or not isinstance(timeout, int | float) or not 0 < timeout <= longest:
        raise ValueError(f"timeout is {given!r}, must be more than 0 and at most {longest:g} seconds")
    return float(timeout)

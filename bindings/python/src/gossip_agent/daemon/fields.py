"""The fields of a command's JSON object."""

import base64
import binascii
from typing import Any

__all__ = ["data_field", "text_field", "timeout_field"]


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


def timeout_field(body: dict[str, Any], default: float, longest: float) -> float:
    """The optional field `timeout`, in seconds."""
    timeout = body.get("timeout", default)
    if isinstance(timeout, bool) or not isinstance(timeout, int | float) or not 0 < timeout <= longest:
        raise ValueError(f"timeout is {timeout!r}, must be more than 0 and at most {longest:g} seconds")
    return float(timeout)

"""The fields of a command's JSON object."""

import base64
import binascii
from typing import Any

__all__ = ["data_field", "text_field"]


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

"""The results of a request to several members."""

from collections.abc import Sequence
from typing import NamedTuple

from .._base.record import with_fields

__all__ = ["RequestResult", "results_of"]


@with_fields
class RequestResult(NamedTuple):
    """The result of `Pool.request_all` for one member."""

    name: str
    """The member's name. If no live member matches what you passed, it is the name or address that you passed."""
    data: bytes | None
    """The reply of its handler, or `None` if there is none."""
    error: Exception | None
    """The exception that `Pool.request` would have raised, or `None` if the handler has replied."""


def results_of(ends: Sequence[tuple[str, bytes | Exception]]) -> list[RequestResult]:
    """Converts the results of the core."""
    return [
        RequestResult(name, result, None) if isinstance(result, bytes) else RequestResult(name, None, result)
        for name, result in ends
    ]

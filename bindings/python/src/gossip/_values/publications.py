"""The events of a subscription to subjects."""

from collections.abc import Mapping
from typing import final

from .._base.record import record
from .events import RawEvent
from .headers import Headers
from .types import mutable_twin

__all__ = ["Publication", "PublicationsLost", "publication"]


@final
@record(kw_only=False)
class Publication:
    """Data that a member has published.

    Without keys, the sender isn't verified. With keys, you only know that the sender has one.
    """

    subject: str
    """The subject under which it was published."""
    data: bytes
    """The bytes as published."""
    sender: str
    """The name of the member that published it, which may be this node."""
    headers: Mapping[str, str]
    """The publisher's headers. Their names are in lower case, but a lookup ignores the case."""


_MutablePublication = mutable_twin(Publication)


@final
@record()
class PublicationsLost:
    """This subscription may have missed publications. Reload any data that you keep up to date with them.

    It is reported if the subscription was read too slowly, if this node was paused or cut off for too long, or if a
    publisher has ended without leaving. The subscription continues.
    """

    pool_id: int
    """The pool in which they are missing."""


def publication(call: RawEvent) -> Publication | PublicationsLost:
    """Converts an event of the core."""
    kind, pool_id, fields, _ = call
    if kind != "publication":
        return PublicationsLost(pool_id=pool_id)
    made = _MutablePublication()
    made.subject, made.data, made.sender, headers = fields
    made.headers = Headers(headers) if headers else Headers()
    made.__class__ = Publication
    event: Publication = made
    return event

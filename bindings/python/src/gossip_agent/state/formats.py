"""How events, members, times and addresses appear in the agent's JSON."""

import base64
import ipaddress
from datetime import UTC, datetime
from typing import Any

from gossip import Member

__all__ = ["Event", "describe", "endpoint", "host_in", "is_meant", "now"]

Event = dict[str, Any]
"""An event: `time`, `event`, usually `pool`, and the fields of its kind."""


def now() -> str:
    """The current time, in the format of events."""
    return datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def describe(member: Member) -> Event:
    """A member's own record."""
    return {
        "name": member.name,
        "endpoint": member.endpoint,
        "state": str(member.state),
        "meta": member.meta.decode("utf-8", "backslashreplace"),
        "meta_base64": base64.b64encode(member.meta).decode(),
        "incarnation": member.incarnation,
        "protocol": list(member.protocol),
    }


def is_meant(target: str, name: str, endpoint: str) -> bool:
    """Whether the target of `forget` is a member's name, or the address of its host."""
    return target == name or (host := host_in(target)) is not None and host == host_in(endpoint.rpartition(":")[0])


def host_in(text: str) -> str | None:
    """An IP address in its usual form, or `None` for other text. It may be in brackets."""
    try:
        return str(ipaddress.ip_address(text.removeprefix("[").removesuffix("]")))
    except ValueError:
        return None


def endpoint(address: tuple[str, int]) -> str:
    """An address as text."""
    host, port = address
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"

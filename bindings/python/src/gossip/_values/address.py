"""Addresses, ids and durations as users write them."""

lazy from datetime import timedelta
lazy from ipaddress import ip_address

from ..errors import MessageTooLargeError, RegistrationError
from .types import Buffer, HostPort, Member

__all__ = [
    "DEFAULT_PORT",
    "SHORT_MAX",
    "Endpoint",
    "Peer",
    "Seconds",
    "Target",
    "as_bytes",
    "check_id",
    "count",
    "direct",
    "is_address",
    "joined",
    "name_of",
    "optional_seconds",
    "seconds",
    "short",
    "split",
]

DEFAULT_PORT = 7946
"""memberlist's default port."""

SHORT_MAX = 65507
"""The largest datagram. No name, label or address is longer."""

type Seconds = float | timedelta
"""A duration: seconds, or a `timedelta`."""

type Endpoint = str | HostPort
"""`"host:port"`, `"[2001:db8::1]:port"`, `"host"` (port 7946), or `(host, port)`."""

type Target = Member | Endpoint
"""A `Member` or an endpoint. The methods of a pool also accept a member's name; elsewhere a name is a host name."""

type Peer = tuple[bytes, HostPort]
"""A target for the core: the name, empty if unknown, and an IP address with its port."""


def seconds(value: Seconds, name: str = "timeout") -> float:
    """The duration in seconds; it must not be negative."""
    # Every call comes here, and `isinstance` is slow when it fails.
    if type(value) is not float and type(value) is not int:
        if isinstance(value, timedelta):
            value = value.total_seconds()
        elif isinstance(value, bool) or not isinstance(value, (int, float)):
            raise TypeError(f"{name} must be seconds or a timedelta, not {type(value).__name__}")
    # NaN fails this too.
    if not value >= 0:
        raise ValueError(f"{name} is {value}, must be 0 or more seconds")
    return float(value)


def count(value: int, name: str) -> int:
    """Checks that a count is an integer and not negative."""
    if isinstance(value, bool) or not isinstance(value, int):
        raise TypeError(f"{name} must be int, not {type(value).__name__}")
    if value < 0:
        raise ValueError(f"{name} is {value}, must be 0 or more")
    return value


def optional_seconds(timeout: Seconds | None) -> float | None:
    """Converts a timeout to seconds. `None` means no limit."""
    return None if timeout is None else seconds(timeout)


def short(text: str, what: str, limit: int = SHORT_MAX) -> str:
    """Refuses a text far beyond its `limit`, before anything copies it. The core checks the exact size."""
    if len(text) > SHORT_MAX:
        raise MessageTooLargeError(what, len(text), limit)
    return text


def split(endpoint: Endpoint) -> HostPort:
    """Host and port of an endpoint."""
    if isinstance(endpoint, tuple) and len(endpoint) == 2:
        host, port = endpoint
        if not isinstance(host, str) or isinstance(port, bool) or not isinstance(port, int):
            raise TypeError(f"an endpoint must be 'host:port' or (host, port), not {endpoint!r}")
    elif isinstance(endpoint, str):
        host, port = _split_text(short(endpoint, "address"))
    else:
        raise TypeError(f"an endpoint must be 'host:port' or (host, port), not {type(endpoint).__name__}")
    if not short(host, "address") or not 0 < port < 65536:
        raise ValueError(f"endpoint {endpoint!r} must have a host and a port from 1 to 65535")
    return host, port


def _split_text(text: str) -> HostPort:
    bracket = text.rfind("]")
    if bracket < 0 and text.count(":") > 1:
        return text, DEFAULT_PORT
    host, colon, port = text.rpartition(":") if text.rfind(":") > bracket else (text, "", "")
    if colon and not (port.isascii() and port.isdigit()):
        raise ValueError(f"endpoint {text!r} must have a number as its port; write it like 10.0.0.1:7946")
    return host.removeprefix("[").removesuffix("]"), int(port) if colon else DEFAULT_PORT


def joined(endpoint: Endpoint) -> str:
    """Formats an endpoint for the core."""
    host, port = split(endpoint)
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def direct(target: Target) -> Peer | str:
    """Converts a target for the core, or returns text if it has to be resolved first."""
    if isinstance(target, Member):
        return name_of(target.name), target.address
    if isinstance(target, str):
        return short(target, "address")
    host, port = split(target)
    try:
        return b"", (str(ip_address(host)), port)
    except ValueError:
        return f"{host}:{port}"


def is_address(text: str) -> bool:
    """Whether the text is an IP address and a port, with or without `name/`. Without a port, it may be a name."""
    endpoint = short(text, "address").rpartition("/")[2]
    try:
        host, _ = split(endpoint)
        ip_address(host)
    except ValueError:
        return False
    return host != endpoint


def name_of(name: str) -> bytes:
    """Encodes a member's name for the wire."""
    if not isinstance(name, str):
        raise TypeError(f"a member's name must be str, not {type(name).__name__}")
    return short(name, "name").encode("utf-8", "surrogateescape")


def as_bytes(text: str | Buffer, what: str = "label") -> Buffer:
    """Encodes a label or the name of a broadcast as UTF-8, and returns bytes unchanged."""
    return short(text, what, 255).encode() if isinstance(text, str) else text


def check_id(id: int) -> int:
    """Checks a listener id. Ids that start with 0xFE are reserved for pools."""
    if isinstance(id, bool) or not isinstance(id, int):
        raise TypeError(f"a listener id must be int, not {type(id).__name__}")
    if not 0 <= id <= 0xFFFF:
        raise RegistrationError(f"listener id {id} is out of range, must be from 0 to 65535")
    if id >> 8 == 0xFE:
        raise RegistrationError(f"listener id {id:#06x} is reserved for pools; choose one outside 0xfe00 to 0xfeff")
    return id

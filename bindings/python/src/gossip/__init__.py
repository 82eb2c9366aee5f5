"""Gossip pools and your own protocols on one port.

Start with `connect`, which gives all processes of an application one pool: a shared map, calls and publications.

A node joins up to 256 gossip pools, each wire-compatible with HashiCorp's memberlist,
and shares its TCP and UDP port with your own protocols, such as HTTP. You serve them with
ordinary sockets.

On free-threaded Python, three things differ:

- A new thread inherits the context variables of the thread that starts it. So a thread that a hook or handler starts
  counts as that hook or handler: its `join`, `drain` and `shutdown` don't wait for it. To avoid that, pass
  `context=contextvars.Context()` to `Thread`.
- If one thread creates an object and another drops it, Python may free it much later. Close nodes, listeners and
  subscriptions explicitly.
- Don't change a `bytearray` while another thread passes it to a call. The call could copy a mix of old and new bytes.
"""

# ARCHITECTURE.md describes the package's layers.

from importlib import import_module
from typing import TYPE_CHECKING, Any

# Before the compiled part, which takes long to load, and must not be loaded in a subinterpreter.
from . import _command_start, _interpreter  # noqa: F401

# isort: split
from . import _core
from ._address import Endpoint, Seconds, Target
from ._base_pool import BasePool
from ._config import Config, PoolConfig
from ._delegate import Delegate
from ._events import (
    BroadcastRoom,
    BroadcastsLost,
    DeclaredDead,
    EntryChanged,
    Event,
    Healed,
    Isolated,
    MemberConflict,
    MemberJoined,
    MemberLeft,
    MemberRestarted,
    MemberSuspected,
    MemberUpdated,
    Migrated,
    Overflow,
    PingCompleted,
    PoolEnded,
    RemoteState,
    SeedsTried,
    ServersChanged,
)
from ._keyring import Keyring
from ._migration import MigrationKind, MigrationProgress, MigrationReport, Missing, Step, Trouble
from ._node import Gossip
from ._owners import owners
from ._pool import Pool
from ._publications import Publication, PublicationsLost
from ._results import RequestResult
from ._subscription import Subscription
from ._types import (
    Buffer,
    Delivery,
    HostPort,
    JoinResult,
    Member,
    MemberState,
    Message,
    Origin,
    Packet,
    PoolStats,
    PortStats,
    QueueStats,
    Readiness,
    Reply,
)
from .errors import (
    BusyError,
    ClosedError,
    ConfigError,
    Declined,
    ForkedError,
    GossipError,
    InternalError,
    InterruptError,
    JoinError,
    KeyringError,
    MapFullError,
    MessageTooLargeError,
    MigrationError,
    NotJoinedError,
    NotReadyError,
    NotStartedError,
    NotTakenError,
    QueueFullError,
    Refusal,
    RegistrationError,
    Rejected,
    RequestError,
    UnknownMemberError,
    UnknownPoolError,
    WritesLostError,
)

if TYPE_CHECKING:
    from . import aio as aio
    from . import testing as testing
    from ._connect import ConnectedPool, connect, connect_config
    from ._diagnosis import (
        Check,
        CheckKind,
        CheckResult,
        Diagnosis,
        Explanation,
        Finding,
        PathState,
        UnansweredProbe,
    )
    from ._dial import dial
    from ._inherit import sockets_from_systemd
    from ._interrupt import Interrupt
    from ._listener import Listener, TLSListener
    from ._map import MapEntry, OwnMap, SharedMap
    from ._map_watch import MapWatch
    from ._packets import Packets
    from ._request_server import RequestServer
    from ._share import SharedListener
    from ._signals import exit_on_signals

__all__ = [
    "BasePool",
    "BroadcastRoom",
    "BroadcastsLost",
    "Buffer",
    "BusyError",
    "Check",
    "CheckKind",
    "CheckResult",
    "ClosedError",
    "Config",
    "ConfigError",
    "ConnectedPool",
    "DeclaredDead",
    "Delegate",
    "Delivery",
    "Diagnosis",
    "Endpoint",
    "EntryChanged",
    "Event",
    "Explanation",
    "Finding",
    "ForkedError",
    "Gossip",
    "GossipError",
    "Healed",
    "HostPort",
    "InternalError",
    "Interrupt",
    "InterruptError",
    "Isolated",
    "JoinError",
    "JoinResult",
    "Keyring",
    "KeyringError",
    "Listener",
    "MapEntry",
    "MapFullError",
    "MapWatch",
    "Member",
    "MemberConflict",
    "MemberJoined",
    "MemberLeft",
    "MemberRestarted",
    "MemberState",
    "MemberSuspected",
    "MemberUpdated",
    "Message",
    "MessageTooLargeError",
    "Migrated",
    "MigrationError",
    "MigrationKind",
    "MigrationProgress",
    "MigrationReport",
    "Missing",
    "NotJoinedError",
    "NotReadyError",
    "NotStartedError",
    "NotTakenError",
    "Origin",
    "Overflow",
    "OwnMap",
    "Packet",
    "Packets",
    "PathState",
    "PingCompleted",
    "Pool",
    "PoolConfig",
    "PoolEnded",
    "PoolStats",
    "PortStats",
    "Publication",
    "PublicationsLost",
    "QueueFullError",
    "QueueStats",
    "Readiness",
    "Refusal",
    "RegistrationError",
    "Rejected",
    "Declined",
    "Reply",
    "RemoteState",
    "RequestError",
    "RequestResult",
    "RequestServer",
    "Seconds",
    "SeedsTried",
    "ServersChanged",
    "SharedListener",
    "SharedMap",
    "Step",
    "Subscription",
    "TLSListener",
    "Target",
    "Trouble",
    "UnansweredProbe",
    "UnknownMemberError",
    "UnknownPoolError",
    "WritesLostError",
    "connect",
    "connect_config",
    "dial",
    "exit_on_signals",
    "owners",
    "sockets_from_systemd",
]

__version__ = "0.1.9"

if _core.__version__ != __version__:
    raise ImportError(f"gossip {__version__} found a compiled part of version {_core.__version__}; reinstall it")


# Imported on first use. Many programs need no sockets, map or diagnoses, which would slow the import down.
_LAZY = {
    "Check": "_diagnosis",
    "CheckKind": "_diagnosis",
    "CheckResult": "_diagnosis",
    "ConnectedPool": "_connect",
    "Diagnosis": "_diagnosis",
    "Explanation": "_diagnosis",
    "Finding": "_diagnosis",
    "Interrupt": "_interrupt",
    "Listener": "_listener",
    "MapEntry": "_map",
    "MapWatch": "_map_watch",
    "OwnMap": "_map",
    "Packets": "_packets",
    "PathState": "_diagnosis",
    "RequestServer": "_request_server",
    "SharedListener": "_share",
    "SharedMap": "_map",
    "TLSListener": "_listener",
    "UnansweredProbe": "_diagnosis",
    "connect": "_connect",
    "connect_config": "_connect",
    "dial": "_dial",
    "exit_on_signals": "_signals",
    "sockets_from_systemd": "_inherit",
}
_LAZY_MODULES = ("aio", "testing")


def __getattr__(name: str) -> Any:
    if name in _LAZY_MODULES:
        return import_module(f".{name}", __name__)
    if name not in _LAZY:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    found = globals()[name] = getattr(import_module(f".{_LAZY[name]}", __name__), name)
    return found


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__, *_LAZY_MODULES})

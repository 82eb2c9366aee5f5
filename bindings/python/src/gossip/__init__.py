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

from ._base import command_start as _command_start
from ._base import interpreter as _interpreter

# Before the compiled part, which takes long to load, and must not be loaded in a subinterpreter.
_command_start.hold_signals_for_command()
_interpreter.refuse_subinterpreter()

# ruff: noqa: E402
from . import _core
from ._node import Gossip
from ._pools.base_pool import BasePool
from ._pools.delegate import Delegate
from ._pools.keyring import Keyring
from ._pools.owners import owners
from ._pools.pool import Pool
from ._pools.subscription import Subscription
from ._values.address import Endpoint, Seconds, Target
from ._values.config import Config, PoolConfig
from ._values.events import (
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
from ._values.migration import MigrationKind, MigrationProgress, MigrationReport, Missing, Step, Trouble
from ._values.publications import Publication, PublicationsLost
from ._values.results import RequestResult
from ._values.types import (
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

# Many programs need no sockets, map or diagnoses, which would slow the import down.
lazy from . import aio as aio
lazy from . import testing as testing
lazy from ._pools.map_watch import MapWatch
lazy from ._pools.request_server import RequestServer
lazy from ._pools.shared_map import MapEntry, OwnMap, SharedMap
lazy from ._port.dial import dial
lazy from ._port.inherit import sockets_from_systemd
lazy from ._port.listener import Listener, TLSListener
lazy from ._port.packets import Packets
lazy from ._port.shared_listener import SharedListener
lazy from ._process.interrupt import Interrupt
lazy from ._process.signal_exit import exit_on_signals
lazy from ._values.diagnosis import (
    Check,
    CheckKind,
    CheckResult,
    Diagnosis,
    Explanation,
    Finding,
    PathState,
    UnansweredProbe,
)
lazy from ._workers.connect import ConnectedPool, connect, connect_config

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

__version__ = "0.3.0"

if _core.__version__ != __version__:
    raise ImportError(f"gossip {__version__} found a compiled part of version {_core.__version__}; reinstall it")

# The compiled part can raise the classes of `errors` only after that module has registered them. Using a name
# imports it even under `-X lazy_imports=all`.
_ = GossipError
del _

"""The exceptions of the library.

Each derives from `GossipError` and from a suitable built-in exception. Errors of the operating system are an `OSError`
with its `errno`, and timeouts are the built-in `TimeoutError`.
"""

from collections.abc import Mapping, Sequence
from enum import Enum

from . import _core
from ._values.migration import MigrationReport

__all__ = [
    "BusyError",
    "ClosedError",
    "ConfigError",
    "ForkedError",
    "GossipError",
    "InternalError",
    "InterruptError",
    "JoinError",
    "KeyringError",
    "MapFullError",
    "MessageTooLargeError",
    "MigrationError",
    "NotJoinedError",
    "NotReadyError",
    "NotStartedError",
    "NotTakenError",
    "QueueFullError",
    "Refusal",
    "RegistrationError",
    "Declined",
    "Rejected",
    "RequestError",
    "UnknownMemberError",
    "UnknownPoolError",
    "WritesLostError",
]


class GossipError(Exception):
    """The base of all errors of this library."""


class ConfigError(GossipError, ValueError):
    """A setting is invalid. Nothing has been changed or opened."""

    field: str | None
    """The first configuration key with a problem, where there is one."""
    value: str | None
    """The refused value, as text."""
    rule: str
    """The rule that it breaks, with the limit."""
    problems: Sequence[tuple[str | None, str | None, str]]
    """Every problem as field, value and rule, the first one included."""

    def __init__(
        self,
        field: str | None,
        value: object,
        rule: str,
        more: Sequence[tuple[str | None, str | None, str]] = (),
    ) -> None:
        super().__init__(field, value, rule, more)
        self.field = field
        self.value = None if value is None else str(value)
        self.rule = rule
        self.problems = ((field, self.value, rule), *more)

    def __str__(self) -> str:
        return "; ".join(_sentence(*problem) for problem in self.problems)


def _sentence(field: str | None, value: str | None, rule: str) -> str:
    if field is None:
        return rule
    # Don't repeat the value if the rule already quotes the invalid part, unless the rule needs it as its subject.
    is_quoted = any(part and part in (value or "") for part in rule.split('"')[1::2])
    if not value or (is_quoted and not rule.startswith("which ")):
        return f"{field}: {rule}"
    # The end of a path names the file.
    shown = value if len(value) <= LONG else f"{value[: LONG // 2]}...{value[-LONG // 2 :]}"
    return f"{field} is {shown}, {rule}"


LONG = 80
"""How many characters of a value an error message shows."""


class NotStartedError(GossipError, RuntimeError):
    """The node has not been started."""


class NotReadyError(GossipError, TimeoutError):
    """This node hasn't joined or loaded the map yet. Nothing was read or sent, so you can try again."""

    member: None = None
    """Other exceptions of a call name the member that was tried last."""


class WritesLostError(GossipError, RuntimeError):
    """Neither `map_file` nor a member that stays is known to have this node's shared writes.

    The end of a `with` block or a `lifespan` raises it. So does a write that the disk has refused, unless another host
    has the map.
    """


class ClosedError(GossipError, RuntimeError):
    """The node or pool has been shut down."""


class ForkedError(ClosedError):
    """The object belongs to the process that forked this one."""


class InterruptError(GossipError, RuntimeError):
    """An `Interrupt` ended the wait."""


class NotJoinedError(GossipError, RuntimeError):
    """The pool has left; join again first."""


class RegistrationError(GossipError, ValueError):
    """A pool id, listener id, prefix or topic is in use or reserved."""


class UnknownPoolError(GossipError, LookupError):
    """The node has no pool with this id."""


class UnknownMemberError(GossipError, LookupError):
    """The pool has no member of this name."""


class JoinError(GossipError, ConnectionError):
    """No seed could be reached. The pool is unchanged."""

    failed: Mapping[str, str]
    """Each seed, and why it was not reached."""

    def __init__(self, text: str, failed: Sequence[tuple[str, str]] = ()) -> None:
        super().__init__(text)
        self.failed = dict(failed)

    def __reduce__(self) -> tuple[type[JoinError], tuple[str, list[tuple[str, str]]]]:
        return type(self), (str(self), list(self.failed.items()))


class MessageTooLargeError(GossipError, ValueError):
    """The data exceeds a size limit."""

    size: int
    """Its size in bytes."""
    limit: int
    """The limit in bytes."""

    def __init__(self, what: str, size: int, limit: int) -> None:
        super().__init__(what, size, limit)
        self.size = size
        self.limit = limit

    def __str__(self) -> str:
        hint = "; the shared map (map_size) holds values of up to 1 MiB" if self.args[0] == "broadcast" else ""
        return f"{self.args[0]} is {self.size} bytes, at most {self.limit} fit{hint}"


class MapFullError(GossipError, RuntimeError):
    """The write would make the shared map larger than `map_size`. The map is unchanged."""

    limit: int
    """The value of `map_size`, in bytes."""

    def __init__(self, text: str, limit: int) -> None:
        super().__init__(text, limit)
        self.limit = limit

    def __str__(self) -> str:
        return str(self.args[0])


class QueueFullError(GossipError, RuntimeError):
    """The broadcast queue is full. Try again later; `BroadcastRoom` reports when there is room."""


class BusyError(GossipError, RuntimeError):
    """Another `doctor` or migration is running in this pool."""


class MigrationError(GossipError, RuntimeError):
    """Some members haven't completed a step of a migration.

    All members can still communicate, and a new call on any node continues the migration.
    """

    report: MigrationReport
    """The progress so far. `report.missing` lists the members that block it, with the reasons."""

    def __init__(self, report: MigrationReport) -> None:
        super().__init__(report)
        self.report = report

    def __str__(self) -> str:
        return f"migration of the {self.report}"


class Refusal(Enum):
    """Why a reliable message or a request was not taken."""

    # generated: refusals
    QUEUE_FULL = "queue_full"
    """The receiver's queue is full, or your requests or replies there have used up their share of memory."""
    UNHEARD = "unheard"
    """The receiver's pool has no callback and no open queue for messages."""
    FAILED = "failed"
    """The receiver's callback for the message has failed."""
    UNKNOWN_TOPIC = "unknown_topic"
    """The member doesn't serve the topic, or has stopped serving it."""
    TOPIC_FULL = "topic_full"
    """The topic has `limit` unfinished requests, or is overloaded and can't answer this one in time."""
    LEAVING = "leaving"
    """The member is leaving or shutting down."""
    NO_MEMBER = "no_member"
    """No live member has this name or address."""
    UNSUPPORTED = "unsupported"
    """The member doesn't support requests, for example because it is a Go node."""
    UNREACHABLE = "unreachable"
    """No connection to the member could be opened, or the member died before the request was sent."""
    EXPIRED = "expired"
    """The timeout expired before the call was sent or begun, or the member has declared your node dead."""
    BACKLOG = "backlog"
    """At your own node, the requests to this member and topic have used up their share of memory."""
    DECLINED = "declined"
    """The handler has declined the request."""
    OTHER = "other"
    """The receiver gave a reason that this version doesn't know."""
    OTHER_NAME = "other_name"
    """Another node has the address of the member."""
    NO_SERVER = "no_server"
    """No member served the topic before the timeout of a call by topic expired."""
    # end


class NotTakenError(GossipError, RuntimeError):
    """The other program has not received a reliable message or a request, and never will."""

    reason: Refusal
    """Why it was not taken."""

    def __init__(self, text: str, reason: str | Refusal) -> None:
        super().__init__(text, reason)
        self.reason = Refusal(reason)

    def __str__(self) -> str:
        return str(self.args[0])


class RequestError(GossipError, RuntimeError):
    """The handler of a request has failed, or its server has dropped the request."""

    text: str
    """The reason that the other member gave."""

    def __init__(self, description: str, text: str) -> None:
        super().__init__(description, text)
        self.text = text

    def __str__(self) -> str:
        return str(self.args[0])


class KeyringError(GossipError, ValueError):
    """A key has the wrong size, is unknown or is still the primary key, or the pool has no key to replace."""


class InternalError(GossipError, RuntimeError):
    """A bug in the library. Please report it."""


class Rejected(GossipError):
    """Raise this in `notify_alive` or `notify_merge` to refuse, or in a handler to fail its request."""

    reason: str
    """The reason, which is logged, or sent to the caller of a request."""

    def __init__(self, reason: str = "the application refused") -> None:
        super().__init__(reason)
        self.reason = reason


class Declined(GossipError):
    """Raise this in a handler that hasn't acted on its request. The caller gets `NotTakenError`."""


# The package may be imported twice, or vendored. All copies share one set of classes, so that `except` works.
globals().update(_core.register_errors({name: globals()[name] for name in __all__}))

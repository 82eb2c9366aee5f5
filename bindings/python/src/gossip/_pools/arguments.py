"""Checks the arguments of the pool methods that wait, and converts them for the core."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeAlias, TypeVar

from .._values.address import Endpoint, Seconds, as_bytes, count, joined, seconds, short
from .._values.migration import MigrationKind, MigrationReport, Step
from .._values.types import Buffer, Member, MemberState
from ..errors import MigrationError

__all__ = [
    "check_prefix",
    "check_topic",
    "positive",
    "complete_report",
    "poll_interval",
    "seed_of",
    "seeds_of",
    "timeout_text",
    "migration_request",
    "as_predicate",
]

T = TypeVar("T")

TOPIC_MAX = 255


def seeds_of(seeds: Iterable[Endpoint | Member]) -> list[str]:
    """Formats the seeds of a join for the core."""
    is_address = isinstance(seeds, tuple) and len(seeds) == 2 and isinstance(seeds[1], int)
    if isinstance(seeds, str | bytes | Member) or is_address:
        raise TypeError("seeds must be a list, such as ['10.0.0.1:7946'], not a single seed")
    if not isinstance(seeds, Iterable):
        raise TypeError(f"seeds must be a list, such as ['10.0.0.1:7946'], not {type(seeds).__name__}")
    return [seed_of(seed) for seed in seeds]


def seed_of(seed: Endpoint | Member) -> str:
    """Formats a seed for the core. Text is passed on unchanged, so that `name/host:port` works."""
    if isinstance(seed, Member):
        # The format can't express a name with a slash or with invalid UTF-8.
        return f"{seed.name}/{seed.endpoint}" if _is_plain(seed.name) else seed.endpoint
    if isinstance(seed, str):
        return short(seed, "address")
    return joined(seed)


def _is_plain(name: str) -> bool:
    return "/" not in name and name.encode(errors="replace").decode() == name


def check_topic(topic: str) -> str:
    """Checks the topic of a request."""
    if not isinstance(topic, str):
        raise TypeError(f"topic must be str, not {type(topic).__name__}")
    if not 1 <= (size := len(short(topic, "topic", TOPIC_MAX).encode())) <= TOPIC_MAX:
        raise ValueError(f"topic has {size} bytes, must have 1 to {TOPIC_MAX}")
    return topic


def check_prefix(prefix: bool) -> bool:
    """Checks the argument `prefix` of `subscribe`, which could be mistaken for the prefix itself."""
    if not isinstance(prefix, bool):
        raise TypeError(f"prefix must be bool, not {type(prefix).__name__}; write subscribe('room:', prefix=True)")
    return prefix


def positive(value: int, name: str) -> int:
    """Checks the `limit` or the `threads` of a server."""
    if count(value, name) == 0:
        raise ValueError(f"{name} is 0, must be 1 or more")
    return min(value, 1 << 31)


def poll_interval(condition: object, members: Iterable[Member]) -> float | None:
    """Returns how long `wait_for` may wait for an event. No event reports that a suspect is alive again.

    Call it before the condition, so that a refutation between the two isn't missed.
    """
    return 0.2 if callable(condition) and any(member.state is MemberState.SUSPECT for member in members) else None


def as_predicate(condition: "int | Callable[[T], object]") -> "Callable[[T], object]":
    """Converts the condition of `wait_for` to a function of the pool."""
    if isinstance(condition, int) and not isinstance(condition, bool):
        members = condition
        return lambda pool: len(pool) >= members  # type: ignore[arg-type]
    if not callable(condition):
        raise TypeError(f"condition must be a number of members or a function, not {type(condition).__name__}")
    return condition


def timeout_text(condition: object, members: int, timeout: Seconds | None) -> str:
    """Returns the message for a timeout of `wait_for`."""
    after = f"after {0.0 if timeout is None else seconds(timeout):g} s"
    if isinstance(condition, int):
        return f"timed out {after} with {members} of {condition} members"
    return f"timed out {after}: the condition is still false (members: {members})"


MigrationRequest: TypeAlias = tuple[str, Buffer, str, bool, bool, bool, bool]
"""A migration for the core: kind, key or label, last step, `by_hand`, `without_lost`, `without_crashed`, `send_key`."""


def migration_request(
    key: Buffer | None,
    encryption: Buffer | None,
    label: str | Buffer | None,
    until: Step | str,
    by_hand: bool,
    without_lost: bool,
    without_crashed: bool,
    send_key: bool,
) -> MigrationRequest:
    """Checks and converts the arguments of `migrate`."""
    given = {"key": key, "encryption": encryption, "label": None if label is None else as_bytes(label)}
    named = [(kind, to) for kind, to in given.items() if to is not None]
    if len(named) != 1:
        names = " and ".join(kind for kind, _ in named) or "none"
        raise TypeError(f"exactly one of key, encryption and label must be given, not {names}")
    try:
        last = Step(until)
    except ValueError:
        raise ValueError(f"until is {until!r}, must be one of {', '.join(Step)}") from None
    [(kind, to)] = named
    if not send_key and kind == MigrationKind.LABEL:
        raise TypeError("send_key must not be used with label")
    if without_crashed and kind == MigrationKind.LABEL:
        raise TypeError("without_crashed must not be used with label")
    try:
        memoryview(to).release()
    except TypeError:
        raise TypeError(f"{kind} must be bytes, not {type(to).__name__}") from None
    return kind, to, last.value, bool(by_hand), bool(without_lost), bool(without_crashed), bool(send_key)


def complete_report(fields: Mapping[str, Any]) -> MigrationReport:
    """Returns the report of a complete migration, or raises `MigrationError`."""
    report = MigrationReport._from_core(fields)
    if not report.is_complete:
        raise MigrationError(report)
    return report

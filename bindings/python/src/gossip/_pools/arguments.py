"""Checks and converts the arguments that several methods of a pool have."""

from collections.abc import Callable, Iterable

from .._values.address import Endpoint, Seconds, count, joined, seconds, short
from .._values.types import Member, MemberState

__all__ = [
    "check_prefix",
    "check_topic",
    "positive",
    "poll_interval",
    "seed_of",
    "seeds_of",
    "timeout_text",
    "as_predicate",
]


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
    if type(topic) is str and topic.isascii() and 0 < len(topic) <= TOPIC_MAX:
        # Every request comes here, and its size is then known without encoding it.
        return topic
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


def as_predicate[T](condition: int | Callable[[T], object]) -> Callable[[T], object]:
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

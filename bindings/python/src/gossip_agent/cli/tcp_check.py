"""Finds the hosts that respond to a command's node only over UDP.

A worker notices that from its failed connections. A command ends too soon for that, so it tries one.
"""

from contextlib import suppress

from gossip import Member, MemberState, NotTakenError, Pool, Refusal

from ..binding import topic_reports

__all__ = ["members_without_tcp"]

HOSTS_MAX = 64
"""One member on each of so many hosts is tried."""
TIMEOUT = 2.5
"""Seconds. TCP repeats a lost SYN after one (RFC 6298)."""


def members_without_tcp(pool: Pool) -> list[Member]:
    """At most one member of each other host. In a healthy pool, it takes a few round trips."""
    own_host = pool.local_node.host
    by_host = {it.host: it for it in pool.members() if it.state is MemberState.ALIVE and it.host != own_host}
    members = list(by_host.values())[:HOSTS_MAX]
    answers = topic_reports(pool, members, TIMEOUT)
    silent = [member for member, answer in zip(members, answers, strict=True) if _is_silence(answer)]
    return [member for member in silent if _answers_ping(pool, member)]


def _is_silence(answer: object) -> bool:
    if isinstance(answer, NotTakenError):
        return answer.reason in (Refusal.UNREACHABLE, Refusal.EXPIRED)
    return isinstance(answer, TimeoutError)


def _answers_ping(pool: Pool, member: Member) -> bool:
    with suppress(OSError):
        pool.ping(member)
        return True
    return False

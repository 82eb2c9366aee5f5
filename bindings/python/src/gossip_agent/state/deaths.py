"""Why members have died. Workers forget a dead worker within seconds, and the pool then reports it as left."""

import re
from collections.abc import Iterable
from dataclasses import replace

from gossip import Explanation, Member, MemberState, Pool, UnknownMemberError

__all__ = ["Deaths", "is_worker"]

WORKER_SUFFIX = re.compile(r"-[0-9]+-[0-9a-f]{6}\Z")
"""The process id and the random digits that end a worker's name."""
CONCLUSION = "\nconclusion: "
CRASH = "its process has ended"
"""The words with which the pool's conclusion reports a proved crash."""


def is_worker(name: str) -> bool:
    """Whether the pool forgets this member by itself after its death."""
    return WORKER_SUFFIX.search(name) is not None


class Deaths:
    """The last explanation that the pool gave for each dead member while it still listed it as dead."""

    def __init__(self) -> None:
        self._known: dict[str, Explanation | None] = {}
        self._unexplained: set[str] = set()

    def add(self, name: str) -> None:
        self._known[name] = None
        self._unexplained.add(name)

    def remove(self, name: str) -> None:
        self._known.pop(name, None)
        self._unexplained.discard(name)

    def unexplained(self) -> list[str]:
        """The members that have died since the last call."""
        names, self._unexplained = list(self._unexplained), set()
        return names

    def note(self, why: Explanation) -> None:
        if why.member.state is MemberState.DEAD and why.member.name in self._known:
            self._known[why.member.name] = why

    def are_crashes(self, lost: Iterable[Member]) -> bool:
        """Whether the crash of every dead or lost member is proved, so that the network is not the cause."""
        names = {*self._known, *(member.name for member in lost)}
        return all((why := self._known.get(name)) and CRASH in _conclusion(why) for name in names)

    def explain(self, pool: Pool, name: str) -> Explanation:
        """The pool's explanation, unless that would hide the death of a worker."""
        if not is_worker(name) or name not in self._known:
            return pool.explain(name)
        earlier = self._known.get(name)
        try:
            why = pool.explain(name)
        except UnknownMemberError:
            if earlier is None:
                raise
            return _forgotten(earlier, _conclusion(earlier))
        if why.member.state is not MemberState.LEFT:
            return why
        return _forgotten(why, _conclusion(earlier) if earlier else "it was declared dead")


def _conclusion(why: Explanation) -> str:
    return why.text.rpartition(CONCLUSION)[2]


def _forgotten(why: Explanation, conclusion: str) -> Explanation:
    member = replace(why.member, state=MemberState.DEAD)
    text = f"{member.name} ({member.endpoint}) is dead\nit was a worker, so the pool no longer tries to reconnect to it"
    return replace(why, member=member, text=f"{text}{CONCLUSION}{conclusion}")

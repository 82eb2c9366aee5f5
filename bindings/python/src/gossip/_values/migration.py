"""The values that describe a change of key, encryption or label."""

from collections.abc import Mapping
from enum import StrEnum
from typing import Any, final

from .._base.record import record

__all__ = [
    "MigrationKind",
    "MigrationProgress",
    "MigrationReport",
    "Missing",
    "Step",
    "Trouble",
    "progress_of",
]


class MigrationKind(StrEnum):
    """The setting that a migration changes."""

    KEY = "key"
    """From one key to another."""
    ENCRYPTION = "encryption"
    """From unencrypted to encrypted."""
    LABEL = "label"
    """From one label to another, or none."""


class Step(StrEnum):
    """The steps of a migration, in order. Every member completes a step before the next one starts."""

    ACCEPT = "accept"
    """Members accept the new key or label as well as the old one."""
    SPEAK = "speak"
    """Members send with the new one, and still accept the old one."""
    REQUIRE = "require"
    """Members no longer accept the old one."""


class Trouble(StrEnum):
    """Why a member has not taken a step of a migration."""

    WAITING = "waiting"
    """It wasn't asked, because other members hadn't completed the previous step."""
    UNANSWERED = "unanswered"
    """It did not answer."""
    DRAINING = "draining"
    """It has taken the step, but is still finishing earlier exchanges."""
    DISAGREES = "disagrees"
    """Its member list differs from this node's, so a member could be missed."""
    LOST = "lost"
    """It has failed, and may come back. `without_lost` skips it, and so does `without_crashed` if its crash was proved."""
    MANUAL = "manual"
    """It doesn't support migrations, for example because it is a Go node. `by_hand` skips it."""
    REFUSED = "refused"
    """It refuses; `reason` says why."""


@final
@record()
class Missing:
    """A member that has not taken a step."""

    member: str
    """Its name."""
    trouble: Trouble
    """The cause."""
    reason: str
    """A description of the cause, and what to do."""

    def __str__(self) -> str:
        return f"{self.member} {self.reason}"


@final
@record()
class MigrationProgress:
    """A member has completed a step of a migration, or blocks it."""

    step: Step
    """The step that is being taken."""
    member: str
    """The member's name."""
    trouble: Trouble | None
    """Why it hasn't completed the step, or `None` if it has."""
    reason: str | None
    """A description of `trouble`."""
    done: int
    """How many members have taken the step, this node included."""
    total: int
    """The number of members, without those that are skipped."""

    def __str__(self) -> str:
        return f"{self.step}: {self.member} {self.reason or 'is done'}, {self.done} of {self.total}"


@final
@record(hidden="text")
class MigrationReport:
    """The result of a migration. `str()` gives a summary."""

    kind: MigrationKind
    """The setting that the migration changes."""
    reached: Step | None
    """The last step that every member has completed, or `None`."""
    until: Step
    """The last step that was requested."""
    members: tuple[str, ...]
    """The members that have completed the step `reached`, including this node."""
    by_hand: tuple[str, ...]
    """The members that were skipped because they don't support migrations."""
    lost: tuple[str, ...]
    """The members that were skipped because they are dead. They can't rejoin with their old settings."""
    missing: tuple[Missing, ...]
    """The members that block the next step. Empty if the migration is complete."""
    text: str
    """A readable summary."""

    @property
    def is_complete(self) -> bool:
        """Whether all members have completed the step `until`."""
        return not self.missing and self.reached is self.until

    def __str__(self) -> str:
        return self.text

    @classmethod
    def _from_core(cls, fields: Mapping[str, Any], /) -> MigrationReport:
        reached = fields["reached"]
        return cls(
            **{
                **fields,
                "kind": MigrationKind(fields["kind"]),
                "reached": None if reached is None else Step(reached),
                "until": Step(fields["until"]),
                "members": tuple(fields["members"]),
                "by_hand": tuple(fields["by_hand"]),
                "lost": tuple(fields["lost"]),
                "missing": tuple(_missing(*row) for row in fields["missing"]),
            }
        )


def _missing(member: str, trouble: str, reason: str) -> Missing:
    return Missing(member=member, trouble=Trouble(trouble), reason=reason)


def progress_of(fields: tuple[Any, ...], /) -> MigrationProgress:
    """Converts a progress report of the core."""
    step, member, trouble, reason, done, total = fields
    return MigrationProgress(
        step=Step(step),
        member=member,
        trouble=None if trouble is None else Trouble(trouble),
        reason=reason,
        done=done,
        total=total,
    )

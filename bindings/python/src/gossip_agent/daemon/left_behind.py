"""The members and hosts that a successful rotation has left on the old key."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Self

from gossip import MigrationReport, Pool

from ..binding import absent

__all__ = ["LeftBehind"]


@dataclass(frozen=True)
class LeftBehind:
    """The fields are a part of the command's JSON output."""

    skipped: list[str]
    hosts_missing: list[str]
    seeds_unresolved: int

    @classmethod
    def of(cls, reports: Iterable[tuple[Pool, MigrationReport]]) -> Self:
        """A report lacks the members that were lost before this node started, so the pools add them."""
        skipped: set[str] = set()
        missing: set[str] = set()
        unresolved = 0
        for pool, report in reports:
            hosts, lost = absent(pool)
            skipped.update(report.by_hand, report.lost, (member.name for member in lost))
            # A command names its own host if no worker runs there, but it has saved the key in that host's file.
            missing.update(host for host in hosts if host != pool.local_node.address[0] or not pool.config.key_file)
            unresolved = max(unresolved, pool.stats().counters["seeds_unresolved"])
        return cls(sorted(skipped), sorted(missing), unresolved)

    def lines(self) -> Iterator[str]:
        """Each kind with its remedy."""
        if self.skipped:
            yield f"these members were skipped, and still use the old key: {', '.join(self.skipped)}"
            yield "  give the new key to those that you want to keep, and restart them"
        if self.hosts_missing:
            yield f"no worker runs on these seed hosts, so they lack the new key: {', '.join(self.hosts_missing)}"
            yield "  copy the key file to them before their workers start"
        if self.seeds_unresolved:
            yield f"{self.seeds_unresolved} of the seeds did not resolve, so their hosts may lack the new key"
            yield "  check the names, and copy the key file to any host that was absent"

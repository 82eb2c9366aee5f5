"""Whether entries fit into the shared map, by the rule that the library applies to each write."""

from collections.abc import Sequence
from dataclasses import dataclass

from gossip import Pool

from ..binding import recent_deletion_bytes
from ..dashboard.entries import KEY_MAX, room_of

__all__ = ["Need", "Room"]

DELETION_MAX = room_of("k" * KEY_MAX, 0)


@dataclass(frozen=True)
class Need:
    """What writing some entries would do to the room, in bytes."""

    needed: int = 0
    """The growth of the live entries."""
    reclaimed: int = 0
    """The recent deletions that the entries would replace."""

    @classmethod
    def of(cls, pool: Pool, entries: Sequence[tuple[str, int]]) -> "Need":
        """The need of entries with these keys and sizes of values."""
        needed, absent = 0, set()
        for key, size in entries:
            if (present := pool.map.get(key)) is None:
                needed += room_of(key, size)
                absent.add(key)
            else:
                needed += max(size - len(present), 0)
        return cls(needed, recent_deletion_bytes(pool, list(absent)) if absent else 0)

    def __add__(self, other: "Need") -> "Need":
        return Need(self.needed + other.needed, self.reclaimed + other.reclaimed)


@dataclass(frozen=True)
class Room:
    """What counts towards the `map_size` of a pool, in bytes."""

    pool: int
    map_size: int
    live: int
    deletions: int
    """Recent deletions beyond half of `map_size`."""

    @classmethod
    def of(cls, pool: Pool, map_size: int) -> "Room":
        """The room as it is now."""
        counters = pool.stats().counters
        deletions = max(int(counters["map_recent_deletion_bytes"]) - map_size // 2, 0)
        return cls(pool.id, map_size, int(counters["map_bytes"]), deletions)

    @property
    def free(self) -> int:
        """Negative if other members have filled the map beyond `map_size`."""
        return self.map_size - self.live - self.deletions

    def lack(self, need: Need) -> str | None:
        """Why the entries don't fit and what to do, or `None` if they fit."""
        # A write is checked before it replaces its deletion, so the last deletion doesn't help.
        free = self.free + min(max(need.reclaimed - DELETION_MAX, 0), self.deletions)
        if need.needed <= max(free, 0):
            return None
        if need.needed <= self.map_size - self.live:
            remedy = "recent deletions use the rest for up to three minutes, so try again then or raise map_size"
        else:
            remedy = "delete entries or raise map_size"
        return f"the entries need {need.needed} more bytes, and the map of pool {self.pool} has {max(free, 0)} free; {remedy}"

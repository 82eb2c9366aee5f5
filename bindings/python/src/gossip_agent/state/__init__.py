"""The state that the agent shows: members, former members, round trips and events.

It belongs to one asyncio loop. Hooks run on the pools' threads and pass their events to that loop, so nothing here needs
a lock.
"""

from .bus import BACKLOG, QUIET
from .formats import Event, describe, endpoint, host_in, is_meant, now
from .pool import GONE
from .view import View

__all__ = ["BACKLOG", "GONE", "QUIET", "Event", "View", "describe", "endpoint", "host_in", "is_meant", "now"]

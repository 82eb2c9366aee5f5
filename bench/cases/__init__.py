"""The cases, in the order of the document: each measures, and fills its table."""

from collections.abc import Callable

from harness.case import Options
from harness.tables import Table

from .abuse import abuse
from .accept import accept
from .broadcast import broadcast
from .codec import codec
from .crash import crash
from .datagrams import datagrams
from .flood import flood
from .idle import idle
from .join import join
from .map_join import map_join
from .map_write import map_write
from .memory import memory
from .messages import messages
from .process import process
from .push_pull import push_pull
from .python import python
from .shared_map import shared_map
from .steady import steady
from .stream import stream

CASES: dict[str, tuple[Callable[[Table, Options], None], int]] = {
    "crash": (crash, 145),
    "process": (process, 100),
    "idle": (idle, 20),
    "steady": (steady, 35),
    "memory": (memory, 30),
    "join": (join, 95),
    "pushpull": (push_pull, 20),
    "broadcast": (broadcast, 95),
    "map": (shared_map, 35),
    "mapwrite": (map_write, 75),
    "mapjoin": (map_join, 55),
    "stream": (stream, 8),
    "accept": (accept, 25),
    "abuse": (abuse, 30),
    "datagrams": (datagrams, 17),
    "flood": (flood, 18),
    "codec": (codec, 12),
    "python": (python, 25),
    # Last, because it leaves thousands of sockets in TIME_WAIT.
    "messages": (messages, 16),
}
"""For each name: the case, and about how many seconds it takes on two idle CPUs."""

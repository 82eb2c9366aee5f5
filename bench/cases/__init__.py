"""The cases, in the order of the document: each measures, and fills its table."""

from collections.abc import Callable

from harness.builds import build_plain
from harness.case import Options
from harness.tables import Table

from .broadcast import broadcast
from .channel_layers import build_channels, channels
from .command import build_command, command
from .crash import crash, outage
from .dial import dial
from .headers import headers
from .idle import idle
from .join import join
from .map_join import map_join
from .map_read import map_read
from .map_redis import build_map_redis, map_redis
from .map_write import map_write
from .memory import memory
from .messages import messages
from .nodes import build_nodes, nodes
from .port import build_port, port
from .process import process
from .publish import build_publish, publish
from .push_pull import push_pull
from .python_map import python_map
from .python_requests import build_python_requests, python_requests
from .requests import build_requests, requests
from .rooms import build_rooms, main_chat, rooms
from .shared_map import shared_map
from .stores import build_stores
from .subscriptions import subscriptions
from .workers import workers

CASES: dict[str, tuple[Callable[[Table, Options], None], int]] = {
    "crash": (crash, 38),
    "process": (process, 90),
    "idle": (idle, 60),
    "memory": (memory, 45),
    "join": (join, 80),
    "pushpull": (push_pull, 20),
    "broadcast": (broadcast, 30),
    "map": (shared_map, 45),
    "mapwrite": (map_write, 120),
    "mapread": (map_read, 15),
    "mapjoin": (map_join, 70),
    "mapredis": (map_redis, 300),
    "pymap": (python_map, 120),
    "command": (command, 110),
    "workers": (workers, 20),
    "nodes": (nodes, 90),
    "dial": (dial, 2),
    "port": (port, 30),
    "requests": (requests, 70),
    "headers": (headers, 20),
    "pyrequests": (python_requests, 50),
    "subscriptions": (subscriptions, 120),
    # Late, because these leave thousands of sockets in TIME_WAIT.
    "messages": (messages, 30),
    "publish": (publish, 290),
    "chat": (main_chat, 95),
    "rooms": (rooms, 150),
    "channels": (channels, 150),
    # The longest comes last, so that a run that is stopped early has all others.
    "outage": (outage, 190),
}
"""For each name: the case, and about how many seconds it takes on two idle CPUs."""

HEADLINES = (
    "crash",
    "process",
    "join",
    "broadcast",
    "map",
    "mapwrite",
    "mapread",
    "mapredis",
    "dial",
    "port",
    "requests",
    "messages",
    "publish",
    "chat",
)
"""The cases that have a row in the summary of bench/results.md."""

OWN_BUILDS: dict[str, Callable[[], None]] = {
    "port": build_port,
    "requests": build_requests,
    "subscriptions": build_plain,
    "mapredis": build_map_redis,
    "workers": build_plain,
    "nodes": build_nodes,
    "publish": build_publish,
    "chat": build_rooms,
    "rooms": build_rooms,
    "headers": build_plain,
    "pyrequests": build_python_requests,
    "pymap": build_stores,
    "command": build_command,
    "channels": build_channels,
}
"""The cases that need neither bench/rust nor the other cases' peers, and the function that builds their programs."""

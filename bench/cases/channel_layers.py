"""Workers of Django Channels, beside channels_redis."""

from functools import partial

from harness.builds import MODULE, Build, build_plain, each_build, python_with_library
from harness.case import Options
from harness.programs import BENCH, PYTHON_PEERS, build_available, python_peer
from harness.runs import Figures, in_series
from harness.tables import HEADLINE_SAMPLES, Table

from .chats import ROOMS_PER_MEMBER, SHORT, Chat, Timing, measure
from .rooms import FIGURES

SCRIPT = "channels_peer.py"
DEFAULT_LAYER = f"channels_redis {PYTHON_PEERS['channels'][1]}"
PUBSUB_LAYER = f"{DEFAULT_LAYER}, pub/sub layer"
LAYERS = {DEFAULT_LAYER: "redis", PUBSUB_LAYER: "pubsub"}
SMALL_GROUPS = Chat(24, 2)
LARGE_GROUP = Chat(4, 2.5, has_one_room=True, subscriptions=250)
WARM_UP, WINDOW = 5.0, 2.25
"""Seconds. Two samples cover the time for which this library defers unwanted publications."""


def build_channels() -> None:
    """Builds the plain module unless it is given, and installs Channels."""
    build_plain()
    build_available({DEFAULT_LAYER: partial(python_peer, "channels")})


def channels(table: Table, options: Options) -> None:
    """workers of Django Channels"""
    small = Chat(3, 20) if options.short else SMALL_GROUPS
    large = Chat(2, 20, has_one_room=True, subscriptions=5) if options.short else LARGE_GROUP
    compare(table, options, f"{small.members} Channels workers, groups of 2", small, list(LAYERS))
    # The default layer would saturate a small machine.
    figure = f"{large.members} Channels workers, a group of {large.members * large.subscriptions:,}"
    compare(table, options, figure, large, [PUBSUB_LAYER])
    table.note(
        f"Each worker is a process that calls `group_send` with 100 bytes. With groups of 2, it does so {small.rate:g} "
        f"times a second, for a random one of {ROOMS_PER_MEMBER * small.members} groups, whose channels are in different "
        f"workers. With the large group, it does so {large.rate:g} times a second. A task waits in `receive` for each "
        "channel, and there is no web server. redis-py parses with hiredis. The figures are measured as in the case `rooms`."
    )


def compare(table: Table, options: Options, load: str, chat: Chat, peers: list[str]) -> None:
    """Adds the rows of one load."""
    timing = SHORT if options.short else Timing(WARM_UP, WINDOW, options.rounds(HEADLINE_SAMPLES + 1))

    def own(build: Build) -> list[Figures]:
        return measure(chat, timing, [*python_with_library(SCRIPT, build, python_peer("channels")), "gossip"])

    def other(peer: str) -> list[Figures]:
        return measure(chat, timing, [python_peer("channels"), BENCH / SCRIPT, LAYERS[peer]], "redis")

    samples = in_series(each_build("gossip", own, MODULE) | {peer: partial(other, peer) for peer in peers}, 1)
    for figure, unit, key in FIGURES:
        for peer in peers:
            table.add(f"{load}: {figure}", unit, samples, key, peer)

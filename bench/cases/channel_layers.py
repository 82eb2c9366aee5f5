"""Workers of Django Channels with small groups, beside channels_redis."""

from functools import partial

from harness.builds import MODULE, Build, build_plain, each_build, python_with_library
from harness.case import Options
from harness.programs import BENCH, PYTHON_PEERS, build_available, python_peer
from harness.runs import Figures, in_series
from harness.tables import HEADLINE_SAMPLES, Table

from .chats import ROOMS_PER_MEMBER, SHORT, Chat, Timing, measure
from .rooms import FIGURES

SCRIPT = "channels_peer.py"
PEER = f"channels_redis {PYTHON_PEERS['channels'][1]}"
LAYERS = {PEER: "redis", f"{PEER}, pub/sub layer": "pubsub"}


def build_channels() -> None:
    """Builds the plain module unless it is given, and installs Channels."""
    build_plain()
    build_available({PEER: partial(python_peer, "channels")})


def channels(table: Table, options: Options) -> None:
    """workers of Django Channels with small groups"""
    chat = Chat(3, 20) if options.short else Chat(24, 2)
    timing = SHORT if options.short else Timing(3, 1, options.rounds(HEADLINE_SAMPLES))

    def own(build: Build) -> list[Figures]:
        return measure(chat, timing, [*python_with_library(SCRIPT, build, python_peer("channels")), "gossip"])

    def other(layer: str) -> list[Figures]:
        return measure(chat, timing, [python_peer("channels"), BENCH / SCRIPT, layer], "redis")

    peers = {peer: partial(other, layer) for peer, layer in LAYERS.items()}
    samples = in_series({**each_build("gossip", own, MODULE), **peers}, 1)
    for figure, unit, key in FIGURES:
        for peer in peers:
            table.add(f"{chat.members} Channels workers, groups of 2: {figure}", unit, samples, key, peer)
    table.note(
        f"Each worker is a process that calls `group_send` {chat.rate:g} times a second on average, with 100 bytes for a "
        f"random one of {ROOMS_PER_MEMBER * chat.members} groups. A group has two channels in different workers, and a task "
        "waits in `receive` for each channel. There is no web server. redis-py parses without hiredis, as channels_redis "
        "installs it. The figures are measured as in the case `rooms`."
    )
    table.note(
        "This library's layer hands every message to every worker, whereas Redis sends it only to the workers that have "
        "a channel in the group."
    )

"""Chat rooms at an ordinary rate, beside Redis and NATS."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from harness.brokers import with_version
from harness.builds import Build, build_plain, c_with_library, each_build, each_library
from harness.case import Options
from harness.encryption import OWN_CIPHER, Wire
from harness.peers import FORMER, FORMER_COMMIT
from harness.programs import build_available, c_peer, c_with_former_library
from harness.runs import Figures, in_series
from harness.tables import HEADLINE_SAMPLES, SAMPLES, Table
from harness.units import cost, duration

from .chats import ROOMS_PER_MEMBER, SHORT, Chat, Timing, measure

BROKERS = {"redis": "Redis", "nats": "NATS"}
WARM_UP, WINDOW = 5.0, 4.5
"""Seconds. Unwanted publications are deferred for up to 4.5 s, so a shorter sample could miss their cost."""
BROKER_WARM_UP, BROKER_WINDOW = 0.5, 1.0
HEADLINE = Chat(24, 10)
CHATS = (Chat(8, 20), Chat(48, 3), Chat(24, 5, has_one_room=True), Chat(24, 10, size=16 << 10))
FIGURES = (
    ("CPU time per delivery", cost("µs", 1e6), "cpu"),
    ("packets per delivery", cost(), "packets"),
    ("bytes per delivery", cost(), "bytes"),
    ("one way", duration(), "latency"),
    ("share of a core per member", cost("%", 100), "share"),
)


def build_rooms() -> None:
    """Builds the plain library unless it is given, and only this case's peers."""
    build_plain()
    build_available({title: partial(c_peer, name, f"rooms_{name}") for name, title in BROKERS.items()})


def main_chat(table: Table, options: Options) -> None:
    """a chat of 24 members, with and without encryption, from C"""
    for is_encrypted in (True, False):
        beside_brokers(table, options, HEADLINE, is_encrypted=is_encrypted)
    add_notes(table, [HEADLINE])
    table.note(f"In the encrypted rows, this library uses {OWN_CIPHER}.")


def rooms(table: Table, options: Options) -> None:
    """chats of other sizes, from C"""
    for chat in CHATS:
        beside_brokers(table, options, chat)
    if FORMER_COMMIT:
        for figure, mode in (
            ("prefixes", "prefixes"),
            ("100,000 subjects at one member", f"subjects={options.count(100_000, 100)}"),
            ("1,000 new subscriptions a second", f"new={options.count(1000, 100)}"),
        ):
            beside_former(table, options, figure, mode)
    add_notes(table, CHATS)


def sized(chat: Chat, options: Options) -> Chat:
    """The load, or a tiny one of its kind."""
    return replace(chat, members=3, rate=50) if options.short else chat


def own(chat: Chat, timing: Timing, modes: list[str], wire: Wire, build: Build) -> list[Figures]:
    """The samples of this library."""
    return measure(chat, timing, [c_with_library("rooms", build), *modes], wire=wire)


def beside_brokers(table: Table, options: Options, chat: Chat, *, is_encrypted: bool = False) -> None:
    """The rows of one load."""
    is_headline, chat = chat == HEADLINE, sized(chat, options)
    count = options.rounds(HEADLINE_SAMPLES if is_headline else SAMPLES)
    wires = {name: Wire(is_encrypted) for name in BROKERS}

    def other(name: str) -> list[Figures]:
        timing = SHORT if options.short else Timing(BROKER_WARM_UP, BROKER_WINDOW, count)
        return measure(chat, timing, [c_peer(name, f"rooms_{name}")], name, wire=wires[name])

    peers = {with_version(title, name) + " with TLS" * is_encrypted: name for name, title in BROKERS.items()}
    timing = SHORT if options.short else Timing(WARM_UP, WINDOW, count)
    contenders = each_library("gossip", partial(own, chat, timing, [], Wire(is_encrypted)))
    samples = in_series(contenders | {peer: partial(other, name) for peer, name in peers.items()}, 1)
    load = f"{chat.members} members chat in {'one room' if chat.has_one_room else 'rooms of 2'}"
    if chat.size != HEADLINE.size:
        load += f", with {chat.size >> 10} KiB"
    if is_encrypted:
        load += ", encrypted"
    for figure, unit, key in FIGURES:
        for peer, name in peers.items():
            table.add(f"{load}: {figure}", unit, samples, key, peer, settings=wires[name].cipher())
            if is_headline and key in ("cpu", "bytes", "latency"):
                table.headline()


def beside_former(table: Table, options: Options, figure: str, mode: str) -> None:
    """A load that makes hints expensive. Its row is only printed."""
    chat, timing = sized(HEADLINE, options), SHORT if options.short else Timing(WARM_UP, WINDOW, options.rounds(1))
    contenders = {
        "gossip": each_build("gossip", partial(own, chat, timing, [mode], Wire()))["gossip"],
        # Saturation lowers the former library's CPU time, which only makes the comparison harder for today's.
        FORMER: lambda: measure(chat, timing, [c_with_former_library("rooms", FORMER_COMMIT), mode], may_saturate=True),
    }
    printed = Table(table.case, table.about)
    samples = in_series(contenders, 1)
    printed.add(f"rooms with {figure}: CPU time per delivery", cost("µs", 1e6), samples, "cpu", FORMER)
    table.changes += printed.rows


def add_notes(table: Table, chats: Sequence[Chat]) -> None:
    """The conditions of the rows."""
    rates = ", ".join(f"{chat.rate:g}" for chat in chats)
    table.note(
        "Each member is a process that publishes at random times, to a random room. A publication has 100 bytes, unless "
        "the row says otherwise. "
        f"Each member publishes {rates} times a second{', in the order of the loads' * (len(chats) > 1)}. With rooms of 2, there are {ROOMS_PER_MEMBER} rooms for "
        "each member. The processes use loopback, and encrypt only if the row says so."
    )
    table.note(
        "Only deliveries to a room's subscribers count, and a missing one would leave the row without a figure. CPU time "
        "and the share of a core include the broker, or this library's failure detection. Packets and bytes are all "
        "those on loopback. One way is the median time from the call until another member's program has the data."
    )
    table.note(
        "The contenders run one after the other, and each one's samples are consecutive parts of one run. This library "
        f"defers unwanted publications, so it warms up for {WARM_UP:g} s and its samples last {WINDOW:g} s. "
        f"A broker's samples last {BROKER_WINDOW:g} s. Redis's publishers use `CLIENT REPLY OFF`, and NATS's send at once."
    )

"""Processes that publish to chat rooms at random times. bench/c/rooms.h describes their command line and dialogue."""

import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from statistics import median
from typing import NamedTuple

from harness import brokers
from harness.encryption import Wire
from harness.programs import Missing
from harness.runs import Command, Figures, Server, serving

from .publishers import LEAD, ask_all, check_unsaturated

ROOMS_PER_MEMBER = 10
PATIENCE = 30.0
"""The seconds that the last publications may take."""


@dataclass(frozen=True)
class Chat:
    """Each member publishes `rate` times a second. Two members are in each room, unless there is only one for all."""

    members: int
    rate: float
    has_one_room: bool = False
    size: int = 100
    """The bytes of a publication. Only the programs in C can change it."""
    subscriptions: int = 1
    """How many a member has in each of its rooms. Only the workers of Channels can have several."""

    def rooms(self) -> list[set[int]]:
        """The members of each room. Every member is in the same number of rooms."""
        if self.has_one_room:
            return [set(range(self.members))]
        distances = [1 + each % (self.members - 1) for each in range(ROOMS_PER_MEMBER)]
        return [{first, (first + far) % self.members} for far in distances for first in range(self.members)]


@dataclass(frozen=True)
class Timing:
    """The seconds of the warm-up, and of each of the samples that follow it."""

    warm_up: float
    window: float
    samples: int
    is_trial: bool = False
    """Whether the run only checks that the programs work."""


SHORT = Timing(0.1, 0.5, 1, is_trial=True)


class Reading(NamedTuple):
    """The counters at the border of two samples."""

    at: float
    cpu: float
    packets: int
    traffic: int = 0
    """The bytes of those packets."""


class Delivery(NamedTuple):
    """A publication that has reached a subscriber's program."""

    sent: float
    arrived: float
    is_remote: bool


def measure(
    chat: Chat,
    timing: Timing,
    program: Command,
    broker: str = "",
    *,
    wire: Wire | None = None,
    may_saturate: bool = False,
) -> list[Figures]:
    """Starts the processes of one contender, takes its samples, and ends them. By default they don't encrypt."""
    wire = wire or Wire()
    with ExitStack() as stack:
        servers = [stack.enter_context(brokers.running(broker, with_tls=wire.is_encrypted))] if broker else []
        members = start_members(stack, chat, wire.command(program), servers)
        for member in members:
            wire.check(member.about.get("cipher", ""))
        start = time.monotonic() + LEAD
        borders = [start + timing.warm_up + each * timing.window for each in range(timing.samples + 1)]
        for member in members:
            member.send(f"{start} {borders[-1] - start}")
        readings = [read_at(border, [*members, *servers]) for border in borders]
        sent = sum(int(member.receive()["sent"]) for member in members)
        deliveries = collect(members, sent * len(chat.rooms()[0]) * chat.subscriptions)
    if timing.is_trial:
        # A busy machine may make all deliveries outside the window.
        return [sample_of(chat, readings[0], readings[-1], deliveries)]
    samples = [
        sample_of(chat, first, last, [each for each in deliveries if first.at <= each.sent < last.at])
        for first, last in pairwise(readings)
    ]
    if not may_saturate:
        for sample in samples:
            check_unsaturated(sample)
    return samples


def start_members(stack: ExitStack, chat: Chat, program: Command, servers: Sequence[Server]) -> list[Server]:
    """Returns when all have subscribed."""
    rooms = chat.rooms()
    members: list[Server] = []
    for number in range(chat.members):
        wanted = ",".join([str(room) for room, present in enumerate(rooms) if number in present] * chat.subscriptions)
        address = [first.address for first in [*servers, *members][:1]]
        plan = map(str, (number, chat.members, chat.rate, len(rooms)))
        command: Command = ["env", f"BENCH_SIZE={chat.size}", *program, *plan, wanted, *address]
        members.append(stack.enter_context(serving(command)))
    for member in members:
        stack.callback(member.process.kill)
    ask_all(members, "")
    return members


def read_at(when: float, processes: Sequence[Server]) -> Reading:
    """Waits, and reads the counters from the kernel, which wakes no member."""
    time.sleep(max(0, when - time.monotonic()))
    traffic, packets = map(int, Path("/proc/net/dev").read_text().partition(" lo:")[2].split()[:2])
    return Reading(time.monotonic(), sum(process.cpu() for process in processes), packets, traffic)


def collect(members: Sequence[Server], due: int) -> list[Delivery]:
    """Waits until exactly this many deliveries have been made."""
    deadline = time.monotonic() + PATIENCE
    while True:
        deliveries = [Delivery(*each) for report in ask_all(members, "?") for each in report["deliveries"]]
        if len(deliveries) == due:
            return deliveries
        if len(deliveries) > due or time.monotonic() > deadline:
            raise Missing(f"{len(deliveries)} deliveries were made instead of {due}")
        time.sleep(0.1)


def sample_of(chat: Chat, first: Reading, last: Reading, deliveries: Sequence[Delivery]) -> Figures:
    """The figures, and the bytes on loopback for each delivery."""
    return {**figures_of(chat, first, last, deliveries), "bytes": (last.traffic - first.traffic) / len(deliveries)}


def figures_of(chat: Chat, first: Reading, last: Reading, deliveries: Sequence[Delivery]) -> Figures:
    """The costs of the deliveries between two readings."""
    cores = (last.cpu - first.cpu) / (last.at - first.at)
    return {
        "cpu": (last.cpu - first.cpu) / len(deliveries),
        "packets": (last.packets - first.packets) / len(deliveries),
        "latency": median(each.arrived - each.sent for each in deliveries if each.is_remote),
        "cores": cores,
        "share": cores / chat.members,
    }

"""Messages over a long distance."""

from functools import partial
from random import Random

from harness.builds import c_with_library, each_build
from harness.case import Options
from harness.peers import FORMER, FORMER_COMMIT
from harness.programs import Missing, c, c_with_former_library
from harness.runs import Command, Figures, interleaved, lines
from harness.tables import SAMPLES, Row, Table
from harness.units import rate

from .messages import RANDOM, as_argument, calls

LARGE = 200_000
ONE_WAY_MS = 40


def distance(table: Table, options: Options) -> None:
    """reliable messages at a round trip of 80 ms without loss, from C"""
    delay: Command = [c("delay"), str(ONE_WAY_MS)]
    figures = {len(RANDOM): "messages of 100 bytes at 80 ms", LARGE: "messages of 200 kB at 80 ms"}
    try:
        lines([*delay, "true"])
    except Missing as why:
        table.rows += [
            Row(figure, rate(), [], why=f"the delay needs a TUN device: {why}") for figure in figures.values()
        ]
        return
    senders = {name: link() for name, link in each_build("gossip", partial(c_with_library, "messages")).items()}
    if FORMER_COMMIT:
        senders[FORMER] = c_with_former_library("messages", FORMER_COMMIT)

    def send(name: str, data: str) -> Figures:
        return calls([*delay, senders[name], "delayed"], data, options.count(64, 2), options.of(1, 0.1))

    for size, figure in figures.items():
        with as_argument(Random(0).randbytes(size)) as data:
            samples = interleaved({name: partial(send, name, data) for name in senders}, options.rounds(SAMPLES))
        table.add(figure, rate(), samples, "rate")
    table.note(
        "64 messages of random bytes are in flight. Each packet is delayed by 40 ms in each direction; the MTU is 9000, and "
        "the bandwidth isn't limited."
    )

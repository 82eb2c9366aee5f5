"""Many subscriptions in one process. bench/c/subscriptions.c describes the loads."""

from functools import partial
from itertools import pairwise

from harness.builds import Build, c_with_library, each_build
from harness.case import Options
from harness.runs import Figures, interleaved, lines
from harness.tables import SAMPLES, Table
from harness.units import cost, duration

QUEUES = {"one": "one queue", "many": "a queue each"}
SAME = {"begin": "beginning", "fill": "filling", "overflow": "overflowing", "end": "ending"}
DISTINCT = {key: step for key, step in SAME.items() if key != "overflow"}
SHAPES = (
    ("one subject", "same", "one", SAME),
    ("one subject", "same", "many", SAME),
    ("distinct subjects", "distinct", "one", DISTINCT),
    ("distinct subjects", "distinct", "many", DISTINCT),
    ("one subject, ended together", "freed", "one", {"end": "freeing the queue of"}),
)
"""The name of each shape, its load and queues, and the steps that have rows."""
MEGABYTES = {"large": "10 publications between other subjects", "small": "10,000 single publications"}


def run(load: str, queues: str, count: int, build: Build) -> Figures:
    """One run of the program."""
    return lines([c_with_library("subscriptions", build), load, queues, str(count)])[0]


def growth(load: str, queues: str, counts: tuple[int, ...], build: Build) -> Figures:
    """A run for each number of subscriptions, and the factors between them."""
    runs = {count: run(load, queues, count, build) for count in counts}
    figures = {"ack": max(each.pop("ack") for each in runs.values())}
    for count, steps in runs.items():
        figures |= {f"{key} {count}": seconds for key, seconds in steps.items()}
    for few, many in pairwise(counts):
        figures |= {f"{key} {many} factor": seconds / runs[few][key] for key, seconds in runs[many].items()}
    return figures


def subscriptions(table: Table, options: Options) -> None:
    """many subscriptions in one process, from C"""
    counts, rounds = (10, 100) if options.short else (1000, 10_000, 100_000), options.rounds(SAMPLES)
    for subjects, load, queues, steps in SHAPES:
        shape = f"{subjects}, {QUEUES[queues]}"
        samples = interleaved(each_build("gossip", partial(growth, load, queues, counts)), rounds)
        for key, step in steps.items():
            for count in counts:
                table.add(f"{shape}: {step} {count:,} subscriptions", cost("s"), samples, f"{key} {count}")
            for few, many in pairwise(counts):
                figure = f"{shape}: {step} {many:,} instead of {few:,}"
                table.add(figure, cost("×"), samples, f"{key} {many} factor")
        table.add(f"{shape}: the longest wait for an ack", duration(), samples, "ack")
    # The 10,000 round trips of the other load are too many for a short run.
    for load in ["large"] if options.short else MEGABYTES:
        for queues, name in QUEUES.items():
            samples = interleaved(each_build("gossip", partial(run, load, queues, counts[0])), options.rounds(1))
            figure = f"1 MB to {counts[0]:,} subscriptions, {name}, as {MEGABYTES[load]}: memory"
            table.add(figure, cost("MiB", 2**-20), samples, "memory")
    table.note(
        "A second process publishes, and pings the subscriber every 10 ms. The time of a step is the subscriber's CPU time, "
        "including its acks and the data that it receives. Memory is the growth of its peak resident size while nobody reads."
    )
    table.note(
        "Filling queues four publications of 100 bytes for each subscription. Overflowing adds 6 MB a second later, and "
        "each subscription must then report a loss. That isn't measured with distinct subjects, which would need 4 MiB each. "
        "Subscriptions are filled when they end, and they end in another order than they began."
    )

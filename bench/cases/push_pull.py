"""A node that learns of thousands of members at once, as it does when it joins a large pool."""

from functools import partial
from time import monotonic

from harness.case import Options
from harness.peers import GO
from harness.programs import gossip_bench
from harness.runs import Figures, interleaved, serving
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost, duration

from .clusters import program

MEMBERS, REPEATS = 10_000, 5
MERGE = 0.1
"""The seconds for which a server may still merge a state after it has responded."""


def push_pull(table: Table, options: Options) -> None:
    """push/pulls of 10,000 members"""
    members = options.count(MEMBERS, 100)
    contenders = {name: partial(measure, name, members) for name in ("gossip", GO)}
    samples = interleaved(contenders, options.rounds(HEADLINE_SAMPLES))
    table.add(f"{members:,} new members: until all are listed", duration(), samples, "new", GO)
    table.add(f"{members:,} new members: CPU time", cost("s"), samples, "new cpu", GO)
    table.add(f"push/pull of {members:,} known members: CPU time", cost("s"), samples, "known cpu", GO)
    table.note(
        "Both servers get their state from the same client. This library pings each new member before it lists it, and Go "
        "doesn't. The client answers these pings on the same machine, and its CPU time doesn't count."
    )


def measure(name: str, members: int) -> Figures:
    """Tells a new server of the members, and then again several times."""
    with (
        serving([*program(name), "quiet", "0"]) as server,
        serving([gossip_bench(), "push-pull", server.address, str(members)]) as client,
    ):
        server.send(str(members + 1))
        before, begun = server.cpu(), monotonic()
        client.send(str(MERGE))
        server.receive()
        figures = {"new": monotonic() - begun, "new cpu": server.cpu() - before}
        client.receive()
        before = server.cpu()
        for _ in range(REPEATS):
            client.ask(str(MERGE))
        return figures | {"known cpu": (server.cpu() - before) / REPEATS}

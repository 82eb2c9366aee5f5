"""Exchanges of large states."""

from functools import partial
from statistics import median
from time import monotonic

from harness.case import Options
from harness.peers import GO
from harness.programs import gossip_bench
from harness.runs import Figures, interleaved, serving
from harness.tables import Table, ratio, value
from harness.units import cost, duration

from .clusters import program

MEMBERS, TIMES = 10_000, 5
# The seconds for which a server may still be busy with new members after it has responded.
DIGEST = 1.0


def push_pull(table: Table, options: Options) -> None:
    """push/pulls of 10,000 members, and pings meanwhile"""
    members = options.count(MEMBERS, 100)
    samples = interleaved({name: partial(measure, name, members) for name in ("gossip", GO)}, options.rounds(5))
    table.add(f"{members:,} new members: until all are listed", duration(), samples, "new", GO)
    table.add(f"{members:,} new members: CPU time", cost("s"), samples, "new cpu", GO)
    table.add(f"push/pull of {members:,} known members", duration(), samples, "known", GO, ratio(1 / 4))
    table.add(f"push/pull of {members:,} known members: CPU time", cost("s"), samples, "known cpu", GO)
    table.add("slowest ack during push/pulls", duration("ms"), samples, "ack", GO, value(5))
    table.note(
        "Both servers get the same client, which pings them 1 ms after each ack. This library pings each new member before "
        "it lists it, and Go doesn't; the client answers these pings on the same machine. A push/pull of known members "
        "ends with the last byte of the response."
    )


def measure(name: str, members: int) -> Figures:
    """Tells a new server of the members, and then again several times."""
    with (
        serving([*program(name), "quiet", "0"]) as server,
        serving([gossip_bench(), "push-pull", server.address, str(members)]) as client,
    ):
        server.send(str(members + 1))
        before, begun = server.cpu(), monotonic()
        client.send(str(DIGEST))
        server.receive()
        figures = {"new": monotonic() - begun, "new cpu": server.cpu() - before}
        first = client.receive()
        before = server.cpu()
        # Go merges the state after it has responded.
        known = [client.ask("0.05") for _ in range(TIMES)]
        return figures | {
            "known": median(each["seconds"] for each in known),
            "known cpu": (server.cpu() - before) / TIMES,
            "ack": max(each["ack_ms"] for each in [first, *known]),
        }

"""Memory of members."""

from collections.abc import Sequence
from contextlib import ExitStack
from time import monotonic, sleep

from harness.case import Options
from harness.peers import GO
from harness.programs import Missing, gossip_bench
from harness.runs import Figures, Server, in_series, serving
from harness.tables import SAMPLES, Table
from harness.units import cost

from .clusters import program

FEW, MANY = 1000, 11_000
# Fast, so that the queue of updates empties soon.
GOSSIP = 0.002
PATIENCE = 60.0
# Seconds until a node has forgotten which of its new members have answered.
REST = 16.0


def memory(table: Table, options: Options) -> None:
    """the memory that a node needs for each member"""
    few, many = options.count(FEW, 100), options.count(MANY, 600)

    def measure(name: str, rest: float, samples: int) -> list[Figures]:
        nodes = settled(name, (few, many) * samples, rest)
        return [
            {kind: (large[kind] - small[kind]) / (many - few) for kind in ("held", "resident")}
            for small, large in zip(nodes[::2], nodes[1::2], strict=True)
        ]

    rounds = options.rounds(SAMPLES)
    contenders = {
        # The nodes of all samples rest together, which saves time.
        "gossip": lambda: measure("gossip", options.of(REST, 0), rounds),
        GO: lambda: [measure(GO, 0, 1)[0] for _ in range(rounds)],
    }
    samples = in_series(contenders, 1)
    table.add("memory per member: allocated", cost("bytes"), samples, "held", GO)
    table.add("memory per member: resident", cost("bytes"), samples, "resident", GO)
    table.note(
        f"The difference between nodes with {few:,} and {many:,} members, with names of 12 bytes and metadata of 32 bytes, "
        f"once no update is queued. Go is measured after a garbage collection, and this library after {REST:.0f} s, because "
        "it keeps the answers of new members for some seconds."
    )


def settled(name: str, sizes: Sequence[int], rest: float) -> list[Figures]:
    """The memory of one node for each number of other members, `rest` seconds after the last has learned them."""
    with ExitStack() as stack:
        servers = [stack.enter_context(serving([*program(name), "quiet", str(GOSSIP)])) for _ in sizes]
        for server, members in zip(servers, sizes, strict=True):
            teach(server, members)
        sleep(rest)
        return [server.ask("count") | {"resident": server.resident()} for server in servers]


def teach(server: Server, members: int) -> None:
    """Returns once the server has this many other members and no queued updates."""
    begun = monotonic()
    with serving([gossip_bench(), "push-pull", server.address, str(members)]) as client:
        while (state := server.ask("count"))["members"] <= members or state["queued"]:
            if monotonic() - begun > PATIENCE:
                raise Missing(f"still has {state['members']:.0f} members and {state['queued']:.0f} queued updates")
            if state["members"] <= members:
                # On a busy machine, pings of new members may time out.
                client.ask("1")
            else:
                sleep(0.2)

"""Exchanges of large states."""

from statistics import median

from harness.case import Options
from harness.programs import Peer, ours
from harness.runs import Command, Figures, interleaved, lines, serving
from harness.tables import Table, at_least, value_at_most

GO = "Go memberlist"
MEMBERS, TIMES = 10_000, 5


def push_pull(table: Table, options: Options) -> None:
    """push/pulls of 10,000 members, and pings meanwhile"""
    members = options.count(MEMBERS, 100)

    def measure(command: Command) -> Figures:
        with serving([*command, "0"]) as server:
            cpu = server.cpu()
            told = lines([ours(), "push-pull", f"{server.host}:{server.port}", str(members), str(TIMES)])
            cpu = server.cpu() - cpu
            if (listed := server.ask("count")["members"] - 1) < members:
                table.note(f"In one round, a server listed only {listed:,.0f} of the members.")
            known = [line for line in told if str(line["figure"]) == "known"]
            new = next(line for line in told if str(line["figure"]) == "new")
            return {
                "new": 1 / new["seconds"],
                "known": 1 / median(line["seconds"] for line in known),
                "cpu": cpu / (TIMES + 1),
                "ack": max(line["ack_ms"] for line in [new, *known]),
                "quiet": next(line["ack_ms"] for line in told if str(line["figure"]) == "quiet"),
            }

    samples = interleaved(
        {
            "ours": lambda: measure([ours(), "quiet-pool"]),
            GO: lambda: measure([Peer("memberlist").path(), "quiet"]),
        },
        options.rounds(9),
    )
    table.add(
        f"{members:,} known members in both directions: rate",
        "/s",
        samples,
        "known",
        peer=GO,
        goal=at_least(4),
    )
    table.headline(f"push/pulls of {members:,} members")
    table.add(
        f"{members:,} new members received: rate",
        "/s",
        samples,
        "new",
        peer=GO,
        goal=at_least(4),
    )
    table.add("CPU time per push/pull", "ms", samples, "cpu", peer=GO, scale=1e3)
    table.add("slowest ack during push/pulls", "ms", samples, "ack", peer=GO, goal=value_at_most(5, "ms", noise=7))
    table.add("slowest ack when idle", "ms", samples, "quiet", peer=GO)
    table.note(
        "Both servers get the same client. A push/pull ends with the last byte of the response. This library then "
        "pings new members before it lists them, which is included in its CPU time. The client sends each ping 1 ms "
        "after the previous ack."
    )

"""One pool flooded."""

import json
import subprocess
from functools import partial
from time import sleep

from harness.case import Options
from harness.peers import EUFORIA
from harness.programs import c
from harness.runs import LOAD, SERVER, Command, Figures, interleaved, lines, pinning, serving
from harness.tables import SAMPLES, Table, label, value
from harness.units import share

from .servers import go, port

USER = "08"
"""The type of a message of the application."""
FLOODS = {100_000: 99, 400_000: 85}
"""For each rate: the percentage of the other pool's messages that should arrive."""
BESIDE = 200
"""Messages a second in the other pool."""


def flood(table: Table, options: Options) -> None:
    """two pools on one port, one of them flooded with messages of 200 bytes"""
    seconds = options.of(1, 0.5)
    for flooding, goal in FLOODS.items():
        contenders = {
            name: partial(lambda command, flooding: measure(command(), flooding, seconds), command, flooding)
            for name, command in {"gossip": port, EUFORIA: lambda: go("euforia")}.items()
        }
        samples = interleaved(contenders, options.rounds(SAMPLES))
        where = f"flood of {flooding:,} per second"
        table.add(f"{where}: delivered in the other pool", share(), samples, "beside", EUFORIA, value(goal))
        for name, rounds in samples.rounds.items():
            offered = min((round_["offered"] for round_ in rounds), default=flooding)
            if offered < 0.9 * flooding:
                table.note(f"With {label(name)}, the {where} only reached {offered:,.0f}.")
    table.note("Server and senders are on one CPU each. The senders use `sendmmsg`.")


def measure(command: Command, rate: int, seconds: float) -> Figures:
    """The share of the other pool's messages that arrive."""
    with serving(command, SERVER) as server:

        def load(pool: int, rate: int, seconds: float) -> Command:
            return [c("load"), "udp", server.host, server.port, f"fe0{pool}{USER}", "200", str(rate), str(seconds)]

        lines(load(2, BESIDE, seconds / 4), LOAD)
        before = server.ask("count")
        # The flood begins first and ends last.
        flooding = subprocess.Popen(
            load(1, rate, seconds * 1.4), stdout=subprocess.PIPE, text=True, preexec_fn=pinning(LOAD)
        )
        try:
            sleep(seconds * 0.2)
            sent = lines(load(2, BESIDE, seconds), LOAD)[0]["sent"]
            output, _ = flooding.communicate(timeout=seconds * 2 + 10)
        finally:
            flooding.kill()
            flooding.wait()
        offered = json.loads(output)
        # Lets the server empty its queues.
        sleep(0.5)
        after = server.ask("count")
        return {
            "beside": (after["pool2"] - before["pool2"]) / sent,
            "offered": offered["rate"],
        }

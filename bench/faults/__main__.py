"""make faults: runs clusters of this library and of Go's memberlist on hosts with faults.

Each host is a network namespace with one member of each cluster, in the LAN preset of both libraries. A fault of
a host affects both members at the same moment. Needs root, on Linux; no packet leaves the machine.

A run of all faults writes the table in bench/faults.md, and its main results in the manual. A run of selected faults
only prints, unless it is to publish them.
"""

import argparse
import sys
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, as_completed
from functools import partial
from math import inf
from queue import SimpleQueue

from harness import pages
from harness.machine import Machine
from harness.programs import PROFILE, Broken, Missing, Peer, gossip_bench
from harness.runs import Command
from rig import namespaces
from rig.commands import missing
from rig.network import Host, Network

from . import scenarios, table
from .scenarios import Figures, Run

HOSTS = 20
# The faults mostly wait, so several run at a time, each on hosts of its own.
NETWORKS = 4
# The manual shows the hardest fault of each kind, whatever its result.
HEADLINES = ("none", "loss-30", "suspended-35", "cut-35", "together", "starved")

Faults = dict[str, tuple[str, Callable[[Run], Figures]]]
"""For each name: the title of the row, and the scenario."""


def faults(short: bool) -> Faults:
    """The rows of the table."""
    rows: Faults = {"none": ("none", scenarios.kill)}
    for percent in (20,) if short else (5, 20, 30):
        rows[f"loss-{percent}"] = f"{percent} % of packets lost", partial(scenarios.loss, percent=percent)
    for seconds in (3,) if short else (8, 25, 35):
        rows[f"suspended-{seconds}"] = (
            f"3 hosts suspended for {seconds} s",
            partial(scenarios.suspended, seconds=seconds),
        )
    for seconds in (3,) if short else (8, 25, 35):
        rows[f"cut-{seconds}"] = f"3 hosts cut off for {seconds} s", partial(scenarios.cut_off, seconds=seconds)
    seconds = 3 if short else 25
    together = partial(scenarios.cut_off, seconds=seconds, together=True)
    rows["together"] = f"3 hosts cut off together for {seconds} s", together
    rows["starved"] = "3 hosts stall for 1.6 s of every 2", scenarios.starved
    return rows


def arguments() -> argparse.Namespace:
    """The command line."""
    parser = argparse.ArgumentParser(prog="faults", description=__doc__)
    parser.add_argument("fault", nargs="*", metavar="FAULT", help=f"any of: {', '.join(faults(False))} (default: all)")
    parser.add_argument("--hosts", type=int, default=HOSTS, help=f"from 4 to 250 (default: {HOSTS})")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--short", action="store_true", help="use few hosts and short faults, as a quick check")
    mode.add_argument("--publish", action="store_true", help="store the results of these faults, and write the table")
    mode.add_argument("--pages", action="store_true", help="only write the table from the stored results")
    options = parser.parse_args()
    if not 4 <= options.hosts <= 250:
        parser.error("--hosts must be from 4 to 250")
    if options.publish and options.hosts != HOSTS:
        parser.error(f"the published table is for {HOSTS} hosts")
    if unknown := [name for name in options.fault if name not in faults(options.short)]:
        parser.error(f"unknown fault {', '.join(unknown)}; choose from {', '.join(faults(options.short))}")
    return options


def publish() -> None:
    """Writes the pages from the stored results."""
    titles = {name: title for name, (title, _) in faults(False).items()}
    results = table.load()
    pages.fill(pages.FAULTS, "make faults", table.text(titles, results))
    pages.fill(pages.PERFORMANCE, "make faults", table.text({name: titles[name] for name in HEADLINES}, results))
    print("wrote bench/faults.md and docs/reference/performance.md")


def main(options: argparse.Namespace) -> int:
    if options.pages:
        publish()
        return 0
    if lack := namespaces.lacks() or (missing("nft") and "nft (nftables in Debian)"):
        raise Missing(f"it needs {lack}")
    PROFILE.release = not options.short
    programs: list[Command] = [[gossip_bench(), "member"], [Peer("memberlist").path(), "member"]]
    namespaces.own_processes()
    with namespaces.own_network():
        return run_faults(options, programs)


def run_faults(options: argparse.Namespace, programs: list[Command]) -> int:
    chosen = {name: row for name, row in faults(options.short).items() if name in options.fault or not options.fault}
    is_published = options.publish or not (options.fault or options.short or options.hosts != HOSTS)
    measured = "" if options.short else Machine.look().measured()
    networks: SimpleQueue[list[Host]] = SimpleQueue()
    for network in range(min(NETWORKS, len(chosen))):
        networks.put(Network(network).boot(8 if options.short else options.hosts))

    def measure(scenario: Callable[[Run], Figures]) -> Figures:
        hosts = networks.get()
        run = Run(hosts, programs, length=0.1 if options.short else 1, kills=1 if options.short else 4)
        try:
            run.begin()
            return scenario(run)
        finally:
            try:
                run.end()
            finally:
                networks.put(hosts)

    results: dict[str, table.Result] = {}
    failures = []
    with ThreadPoolExecutor(NETWORKS) as threads:
        names = {threads.submit(measure, scenario): name for name, (_, scenario) in chosen.items()}
        for done in as_completed(names):
            name = names[done]
            if error := done.exception():
                traceback.print_exception(error)
                failures.append(f"{name}: {error}")
            results[name] = {"figures": {} if error else done.result(), "measured": measured}
            if any(figures[0] == inf for figures in results[name]["figures"].values()):
                failures.append(f"{name}: the members of this library did not agree within {scenarios.PATIENCE:.0f} s")
            print(f"{name}: {results[name]['figures']}", flush=True)
            if is_published:
                table.save(name, results[name])
    print("\n" + table.text({name: title for name, (title, _) in chosen.items()}, results))
    if is_published:
        publish()
    for failure in failures:
        print(f"faults: {failure}", file=sys.stderr)
    return 1 if failures else 0


if __name__ == "__main__":
    try:
        sys.exit(main(arguments()))
    except (Missing, Broken) as why:
        sys.exit(f"faults: {why}")

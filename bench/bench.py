#!/usr/bin/env python3
"""Compares this library with others, which run in turns on the same machine.

    make bench [CASE=crash] [PUBLISH=1] [ROUNDS=5] [SHORT=1]
    bench.py MEASUREMENT [ARGUMENT...]

A run of all cases stores its results in bench/results, and writes bench/results.md and the figures in
docs/reference/performance.md and README.md. A run of selected cases only prints its tables, unless it is to publish them.
bench/README.md describes the method.
"""

import argparse
import resource
import signal
import sys
import time
import traceback

from cases import CASES, HEADLINES, OWN_BUILDS
from harness import document, store
from harness.builds import OPTIMISED, PLAIN
from harness.case import Options
from harness.machine import Machine
from harness.peers import FORMER_COMMIT
from harness.programs import PROFILE, Broken, former_library, gossip_bench, peers
from harness.runs import Overdue
from harness.tables import Row, Table
from harness.units import cost
from measurements import MEASUREMENTS, become

WRITTEN = "wrote bench/results.md, docs/reference/performance.md and README.md"


def overdue(*_: object) -> None:
    """Ends a case that hangs."""
    raise Overdue("the case took more than three times as long as usual")


def run(name: str, options: Options, is_limited: bool) -> Table:
    """Runs a case and prints its table. A failure becomes a row, so that the results of the other cases aren't lost."""
    measure, usual = CASES[name]
    table = Table(name, measure.__doc__ or "")
    print(f"\n## {name}: {table.about}\n", flush=True)
    signal.signal(signal.SIGALRM, overdue)
    signal.alarm(3 * usual + 30 if is_limited else 0)
    try:
        measure(table, options)
    except (Exception, Overdue) as error:
        traceback.print_exc()
        table.rows.append(Row("the rest of this case", cost(), [], why=repr(error), failed=True))
    finally:
        signal.alarm(0)
    print(table.markdown(with_leads=True), flush=True)
    return table


def arguments() -> argparse.Namespace:
    """The command line."""
    others = "".join(f"\n  {name:<10} {it.about}" for name, it in MEASUREMENTS.items())
    parser = argparse.ArgumentParser(
        description=__doc__, epilog=f"measurements:{others}", formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "case",
        nargs="*",
        metavar="CASE",
        help=f"any of: {', '.join(CASES)}; or headlines, for the main ones (default: all)",
    )
    parser.add_argument("--rounds", type=int, help="how often each contender runs (the default depends on the case)")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--short", action="store_true", help="use tiny sizes, only to check that the cases run")
    mode.add_argument("--publish", action="store_true", help="store the results of these cases, and write the pages")
    mode.add_argument("--build", action="store_true", help="only build this library and the peers")
    mode.add_argument("--pages", action="store_true", help="only write the pages from the stored results")
    options = parser.parse_args()
    names = [each for name in options.case for each in (HEADLINES if name == "headlines" else [name])]
    options.case = list(dict.fromkeys(names))
    if unknown := [name for name in options.case if name not in CASES]:
        parser.error(f"unknown case {', '.join(unknown)}; choose from {', '.join(CASES)}")
    if options.rounds is not None and options.rounds < 1:
        parser.error(f"--rounds is {options.rounds} and must be at least 1")
    return options


def summarise(tables: list[Table]) -> int:
    """Prints the rows that need attention, and returns the exit status."""
    rows = [
        (f"{table.case}: {row.figure} ({row.peer or 'no peer'})", row)
        for table in tables
        for row in [*table.rows, *table.changes]
    ]
    if names := [name for name, row in rows if row.why]:
        print("\nnot run:\n  " + "\n  ".join(names))
    if failures := [f"{name}: {row.why}" for name, row in rows if row.failed]:
        print("\nfailed:\n  " + "\n  ".join(failures), file=sys.stderr)
    return 1 if failures else 0


def build(cases: list[str], with_peers: bool) -> None:
    """Builds what these cases need, so that none of them waits for it."""
    PLAIN.check()
    if OPTIMISED:
        OPTIMISED.check()
    print("building; the first time takes several minutes", flush=True)
    if FORMER_COMMIT:
        former_library(FORMER_COMMIT)
    if any(name not in OWN_BUILDS for name in cases):
        gossip_bench()
        if with_peers:
            peers()
    for name in cases:
        if name in OWN_BUILDS:
            OWN_BUILDS[name]()


def main(options: argparse.Namespace) -> int:
    if options.pages:
        document.write(store.load(CASES))
        print(WRITTEN, flush=True)
        become("faults", "--pages")
    PROFILE.release = not options.short
    is_published = options.publish or not (options.case or options.short)
    # Each node in a process of its own needs three pipes.
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    build(options.case or list(CASES), with_peers=is_published or options.build)
    if options.build:
        return 0

    machine = Machine.look(0 if options.short else 3)
    tables: list[Table] = []
    for name in options.case or CASES:
        begun = time.monotonic()
        # Other runs may build peers on the way, or repeat rounds at will.
        tables.append(run(name, Options(options.rounds, options.short), is_published and not options.rounds))
        seconds = time.monotonic() - begun
        print(f"\n{seconds:.0f} s", flush=True)
        if is_published:
            store.save(store.Result(tables[-1], machine, seconds))
            # After each case, so that the pages match the results if the run is stopped.
            document.write(store.load(CASES))
    status = summarise(tables)
    if not options.short:
        print(f"\n{machine.measured()}")
    if is_published:
        print(WRITTEN)
    return status


if __name__ == "__main__":
    if sys.argv[1:] and sys.argv[1] in MEASUREMENTS:
        become(*sys.argv[1:])
    try:
        sys.exit(main(arguments()))
    except Broken as why:
        print(why, file=sys.stderr)
        sys.exit(2)

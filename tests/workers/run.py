"""Runs workers in C on hosts that are network namespaces, behind a firewall and with a key. It needs root.

    python3 tests/workers/run.py target/debug [PART_OF_A_NAME ...] [--full]

With --full, every trial has eight workers on each host, more repetitions, and the default `ready_timeout`.
"""

import argparse
import os
import shutil
import sys
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("bench", "tests/compat")]

import mistakes
import operating
import outages
import procedures
import replacing
import saving
import starting
from compiling import compile_program, link_library
from faults import hosts
from history import ROOT
from lab import SCRATCH, Lab, kill, use_own_names
from release_build import released_package

PARTS = (mistakes, outages, procedures, saving, starting, replacing, operating)
TRIALS = [trial for part in PARTS for trial in part.TRIALS]
# The small trials mostly wait.
AT_ONCE = 3


def compile_programs(library: Path) -> None:
    page = (ROOT / "docs/workers.md").read_text()
    (SCRATCH / "shop.c").write_text(page.split("```c\n")[1].split("```")[0])
    link_library(library / "libgossip.so", SCRATCH)
    for source in (ROOT / "tests/workers/worker.c", SCRATCH / "shop.c"):
        compile_program(source, SCRATCH)


def passes(trial: Callable[[Lab], None], lab: Lab) -> bool:
    begun = time.monotonic()
    try:
        trial(lab)
    except Exception:
        states = "".join(f"{each}: {each.latest}\n{each.log()}" for each in lab.processes)
        print(f"FAILED {trial.__name__}\n{traceback.format_exc()}{states}", flush=True)
        return False
    finally:
        kill(lab.processes)
    print("; ".join([f"ok {trial.__name__}: {time.monotonic() - begun:.1f} s", *lab.figures]), flush=True)
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("library", type=Path, help="the folder of libgossip.so")
    parser.add_argument("names", nargs="*", default=[""], help="run only the trials with one of these in their name")
    parser.add_argument("--full", action="store_true")
    options = parser.parse_intermixed_args()
    trials = [trial for trial in TRIALS if any(name in trial.__name__ for name in options.names)]
    if not trials:
        parser.error("no trial has such a name")
    if os.geteuid() != 0 or not all(map(shutil.which, hosts.TOOLS)):
        print(f"SKIPPED workers: needs root, {', '.join(hosts.TOOLS.values())}")
        return 0
    if any("last_release" in trial.__name__ for trial in trials):
        # Its build may need the network.
        released_package()
    hosts.enter()
    use_own_names()
    compile_programs(options.library.resolve())
    # The first namespace mounts /run/netns, which several threads must not do at once.
    hosts.ip(["netns add first"])
    labs = [Lab(network, 8 if options.full else 3, options.full) for network in range(len(trials))]
    with ThreadPoolExecutor(2 if options.full else AT_ONCE) as threads:
        results = list(threads.map(passes, trials, labs))
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())

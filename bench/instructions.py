"""Counts the instructions of a call with callgrind, in all threads of the caller and the server.

The count leaves out the kernel. It includes the library's timers, so it is too high if a busy machine makes few calls.
BENCH_PLAIN, BENCH_OPTIMISED and BENCH_FORMER choose the builds, as in `make bench`. The profiles stay in
target/bench/callgrind, for callgrind_annotate.
"""

import argparse
import re
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

from cases.messages import RANDOM, calls
from harness.builds import Build, c_with_library, each_library
from harness.encryption import Wire
from harness.peers import installed
from harness.programs import OUT, PROFILE, Broken, Missing, c_peer, check_wanted
from harness.runs import Command, Figures, interleaved
from harness.tables import label, markdown
from harness.units import number

PROFILES = OUT / "callgrind"
LOADS = {
    "round trip": (1, False),
    "round trip, encrypted": (1, True),
    "64 in flight": (64, False),
    "64 in flight, encrypted": (64, True),
}
"""For each row: the calls in flight, and whether they are encrypted."""


def count(program: Command, in_flight: int, is_encrypted: bool, seconds: float, profile: Path) -> Figures:
    """Runs a program of bench/c/measure.h, and leaves the profile of its measured calls in `profile`."""
    check_wanted("valgrind", "valgrind")
    callgrind = ["valgrind", "--quiet", "--tool=callgrind", "--fair-sched=yes", f"--callgrind-out-file={profile}"]
    made = calls([*callgrind, *program], RANDOM.hex(), in_flight, seconds, Wire(is_encrypted))["calls"]
    if not (dump := Path(f"{profile}.1")).exists():
        raise Missing("valgrind/callgrind.h is not installed")
    dump.replace(profile)
    return {"instructions": int(re.findall(r"(?m)^totals: (\d+)", profile.read_text())[0]) / made}


def contenders(load: str, seconds: float) -> dict[str, Callable[[], Figures]]:
    """Each build of this library, and ZeroMQ."""
    in_flight, is_encrypted = LOADS[load]

    def of(name: str, program: Command) -> Figures:
        profile = PROFILES / re.sub(r"\W+", "-", f"{name} {load}")
        return count(program, in_flight, is_encrypted, seconds, profile)

    def own(build: Build) -> Figures:
        return of(build.name, [c_with_library("requests", build), "key" if is_encrypted else "default"])

    def zeromq() -> Figures:
        return of("zeromq", [c_peer("zeromq"), "curve" if is_encrypted else "default"])

    return each_library("gossip", own) | {installed("ZeroMQ", "zeromq"): zeromq}


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench.py instructions", description=__doc__)
    parser.add_argument("--short", action="store_true", help="use the debug build, only to check that it runs")
    is_short = parser.parse_args().short
    PROFILE.release = not is_short
    shutil.rmtree(PROFILES, ignore_errors=True)
    PROFILES.mkdir(parents=True)
    columns: dict[str, list[str]] = {}
    has_failed = False
    for load in LOADS:
        samples = interleaved(measures := contenders(load, 0.2 if is_short else 2), 1)
        has_failed |= bool(samples.broken) or "gossip" in samples.missing
        for name in measures:
            cell = "not run" if name in samples.missing else number(samples.of(name, "instructions")[0])
            columns.setdefault(label(name), []).append(cell)
    print(markdown(["instructions per call", *columns], map(list, zip(LOADS, *columns.values(), strict=True))))
    print(f"The profiles are in {PROFILES}.")
    return int(has_failed)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Broken as why:
        sys.exit(str(why))

#!/usr/bin/env python3
"""Writes gossip-order/functions.txt from runs under callgrind: function_order.py [--check] LIBRARY...

Each LIBRARY is a release build of libgossip.so. Any change of the sources or features makes the compiler inline
other functions, so one of the builds should inline as few as possible. Another should have a profile, because
such a build calls some cold functions that all other builds inline.

The functions that every node needs come first, and then those of requests. With --check it writes nothing, and fails if
the list has gone stale.

The hottest functions don't get groups of their own. In the optimised build, seven such groups cost 0.5 MiB of idle
memory, and their saving of CPU time was within the noise of the measurement.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import contents
from toolchain import ROOT, output

# Longer names differ only in their type parameters.
NAME_MAX = 260
# The time in which the nodes gossip, probe each other and open their watches.
SECONDS = 8
# The share of the functions that a list may lack. Some run only by chance, so even a new list lacks about 3 %.
MISSING_MAX = 0.1
LIST = ROOT / "gossip-order/functions.txt"


def command(program: str, library: Path, folder: Path) -> list[str | Path]:
    """Builds a program of bench/c, and returns the command that records its functions in `folder`."""
    folder.mkdir()
    link = folder / f"libgossip.so.{contents.version().rpartition('.')[0]}"
    link.symlink_to(library)
    flags = ["-D_GNU_SOURCE", "-Iinclude", "-pthread", "-Xlinker", f"-rpath={folder}"]
    output(os.environ.get("CC", "cc"), *flags, f"bench/c/{program}.c", link, "-o", folder / program)
    callgrind = ["valgrind", "--quiet", "--tool=callgrind", "--demangle=no", "--compress-strings=no"]
    return [*callgrind, f"--callgrind-out-file={folder}/%p.out", folder / program]


def run_cluster(node: list[str | Path]) -> None:
    with ExitStack() as stack:
        seed = ""
        for name in "abcdefgh":
            process = subprocess.Popen([*node, "node", name], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            stack.enter_context(process)
            assert process.stdout is not None
            print(seed, file=process.stdin, flush=True)
            seed = json.loads(process.stdout.readline())["addr"]
        time.sleep(SECONDS)


def pattern(symbol: str) -> str:
    """The start of a symbol, without the hashes of crates and the offsets of back references, which vary."""
    name = re.sub(r"Cs[0-9A-Za-z]{8,11}_|B[0-9A-Za-z]{0,2}_", "*", symbol.partition(".")[0])
    # The end names the crate that has compiled a generic function.
    return re.sub(r"\*\d+[a-z_]+$", "", name)[:NAME_MAX].rstrip("*")


def recorded(folder: Path, library: Path) -> set[str]:
    """The patterns of the library's functions that have run."""
    names = {name for path in folder.glob("*.out") for name in re.findall(r"(?m)^fn=([^'\n]+)", path.read_text())}
    symbols = [line.split() for line in output("nm", "--defined-only", library).splitlines()]
    # The compiler merges identical functions, and any of their names may be that of the section.
    addresses = {address for address, _, name in symbols if name in names}
    return {pattern(name) for address, _, name in symbols if address in addresses}


def main() -> None:
    groups: list[set[str]] = [set(), set()]
    for library in (Path(name).resolve() for name in sys.argv[1:] if name != "--check"):
        with tempfile.TemporaryDirectory() as work:
            nodes, requests = Path(work, "nodes"), Path(work, "requests")
            run_cluster(command("node", library, nodes))
            caller = command("requests", library, requests)
            for in_flight in ("1", "64"):
                output(*caller, "key", "00" * 100, in_flight, "1")
            groups[0] |= recorded(nodes, library)
            groups[1] |= recorded(requests, library)
    if "--check" in sys.argv:
        ran = groups[0] | groups[1]
        missing = ran - set(LIST.read_text().split())
        print(f"{LIST.name} lacks {len(missing)} of the {len(ran)} functions that have run")
        sys.exit(0 if len(missing) < MISSING_MAX * len(ran) else "the list is stale; run: make function-order")
    text = "\n\n".join("\n".join(sorted(group)) for group in (groups[0], groups[1] - groups[0]))
    LIST.write_text(text + "\n")


if __name__ == "__main__":
    main()

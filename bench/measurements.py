"""The measurements that aren't comparisons of `make bench`. Each is a program of its own, with its own arguments."""

import os
import subprocess
import sys
from typing import NamedTuple, NoReturn

from harness.programs import CARGO, ROOT


class Measurement(NamedTuple):
    about: str
    command: list[str]
    build: list[str] | None = None


def module(name: str) -> list[str]:
    return [sys.executable, "-m", name]


# Timeouts and sleeping handlers decide the figures that use it, so the build of the tests is fast enough.
DEBUG_BUILD = ["sh", "packaging/scripts/build.sh"]
RELEASE_MODULE = [sys.executable, "bindings/python/dev_build.py", "--quiet", "--locked", "--release"]

MEASUREMENTS = {
    "calls": Measurement("real requests beside a bad member, and under overload", module("calls"), DEBUG_BUILD),
    "capacity": Measurement("traffic and memory of large pools; gigabytes, and most of an hour", module("capacity")),
    "core": Measurement("microbenchmarks of the core", [CARGO, "bench", "--locked", "-p", "gossip-bench-core"]),
    "faults": Measurement("real processes on hosts with faults; needs root", module("faults")),
    "fleet": Measurement("starts, leaves and updates of real workers; needs root", module("fleet")),
    "instructions": Measurement("the instructions of a call, counted by callgrind", module("instructions")),
    "lifeguard": Measurement("the experiments of the Lifeguard paper, simulated", module("lifeguard")),
    "overload": Measurement("simulated healthy loads and overloads of one topic", module("overload"), DEBUG_BUILD),
    "python": Measurement("the Python package alone", module("binding"), RELEASE_MODULE),
    "relay": Measurement("simulated broadcasts; [MEMBERS,... [LOSS,...]], of which 3000 take 10 GB", module("relay")),
    "scale": Measurement("a simulated pool of thousands; [MEMBERS]", module("scale")),
    "stacks": Measurement("the stack that threads use", module("stacks")),
    "tunnels": Measurement("simulated pools without UDP", module("tunnels")),
}


def become(name: str, *arguments: str) -> NoReturn:
    """The measurement replaces this process, so that it gets its signals."""
    _, command, build = MEASUREMENTS[name]
    if build and (status := subprocess.call(build, cwd=ROOT)):
        sys.exit(status)
    folders = [str(ROOT / folder) for folder in ("bench", "bindings/python/src")]
    os.chdir(ROOT)
    os.execvpe(command[0], [*command, *arguments], os.environ | {"PYTHONPATH": os.pathsep.join(folders)})

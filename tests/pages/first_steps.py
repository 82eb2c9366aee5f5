#!/usr/bin/env python3
"""Types the README's commands for its programs, after `make demo`. They must not build the library again."""

import os
import subprocess
import sys
from pathlib import Path

from terminal import readme_programs, run_first_program

ROOT = Path(__file__).resolve().parents[2]

# For all commands together. CPU time doesn't depend on what else the machine runs.
CPU_SECONDS = 30


def output_of(command: str) -> str:
    print(f"$ {command}", flush=True)
    ended = subprocess.run(command, shell=True, cwd=ROOT, capture_output=True, text=True, check=False)
    print(ended.stderr + ended.stdout, end="")
    if ended.returncode:
        sys.exit(f"the command ended with status {ended.returncode}")
    if "Compiling" in ended.stderr:
        sys.exit("the command has built the library again")
    return ended.stdout


def main() -> None:
    # A make below another one would print its folder.
    for variable in ("MAKEFLAGS", "MAKELEVEL"):
        os.environ.pop(variable, None)
    for name in readme_programs():
        words = ["make", "run", f"FILE={name}"]
        print("$", *words, flush=True)
        print(output := run_first_program(Path(name).suffix, words, ROOT), end="")
        if "Compiling" in output:
            sys.exit("the command has built the library again")
    if not output_of("make gossip ARGS=--version").startswith("gossip "):
        sys.exit("make gossip printed no version")

    used = os.times().children_user + os.times().children_system
    print(f"the commands needed {used:.1f} s of CPU time")
    if used > CPU_SECONDS:
        sys.exit(f"the limit is {CPU_SECONDS} s")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Runs the C and C++ examples that were built into the folders `c` and `cpp` of a folder: examples.py FOLDER

Each is given what it needs to come to an end by itself; without an entry below it is run alone, with nothing to read.
"""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from rig.commands import missing
from rig.paths import ROOT
from rig.process import Process

# Arguments and standard input.
NEEDS: dict[str, tuple[list[str], str]] = {
    "own_node": (["ada", "0"], "\n"),
    "map": (["ada", "http://ada"], "\n"),
    "publish": (["room:42", "hello"], ""),
    "chat": (["ada", "0"], "hello\n"),
    "pool": (["ada", "0"], "hello\n/quit\n"),
}
# Arguments, and a pattern for the line that says that the program runs.
RUN_UNTIL_SIGTERM: dict[str, tuple[list[str], str]] = {
    "epoll": ([], "ready"),
    "daemon": (["0"], "up: .*"),
    "cpp/service": (["0"], "ready"),
    "http_server": (["0"], "serving HTTP"),
    "connect_members": (["web"], "members: .*"),
    "connect_map": (["follow"], "entries: 0"),
    "connect_calls": (["serve"], "serving"),
    "connect_pubsub": (["subscribe", "room:"], "subscribed"),
}
# The options for the other libraries that examples use, by their headers.
LIBRARIES: dict[str, list[str]] = {"microhttpd.h": ["-lmicrohttpd"], "asio.hpp": []}


def other_headers(source: Path) -> list[str]:
    return [header for header in LIBRARIES if f"#include <{header}>" in source.read_text(encoding="utf-8")]


def sources() -> list[Path]:
    """Every example in C and C++, except those that need a missing library. With CI=true that is a failure."""
    found = []
    for source in sorted([*(ROOT / "examples/c").glob("*.c"), *(ROOT / "examples/cpp").glob("*.cpp")]):
        if absent := missing(*(f"/usr/include/{header}" for header in other_headers(source))):
            assert os.environ.get("CI") != "true", f"{source.name} needs {absent[0]}"
            print(f"SKIPPED: no {absent[0]}, for {source.name}")
        else:
            found.append(source)
    return found


def other_flags(source: Path) -> list[str]:
    """The compiler's options for any other library that the example needs, and for a dialect that its comment names."""
    dialect = re.findall(r"-std=\S+", source.read_text(encoding="utf-8"))
    return [*dialect, *(flag for header in other_headers(source) for flag in LIBRARIES[header])]


def run(program: Path, environment: dict[str, str] | None = None) -> None:
    """Runs an example, which must end well."""
    # The examples that call `connect` must not join the developer's own pool.
    environment = {name: value for name, value in (environment or os.environ).items() if not name.startswith("GOSSIP_")}
    environment["GOSSIP_BIND"] = ":0"
    with_language = f"{program.parent.name}/{program.name}"
    if entry := RUN_UNTIL_SIGTERM.get(with_language) or RUN_UNTIL_SIGTERM.get(program.name):
        return stop_when_ready(program, *entry, environment)
    arguments, text = NEEDS.get(with_language) or NEEDS.get(program.name, ([], ""))
    ended = subprocess.run(
        [str(program), *arguments], input=text, env=environment, capture_output=True, text=True, timeout=60, check=False
    )
    explained = ended.returncode == 2 and "usage" in ended.stderr
    if ended.returncode != 0 and not (explained and program.name not in NEEDS):
        raise AssertionError(f"{program.name} ended with {ended.returncode}\n{ended.stdout}{ended.stderr}")


def stop_when_ready(program: Path, arguments: list[str], sign: str, environment: dict[str, str]) -> None:
    """Runs an example that ends only on SIGTERM."""
    with Process(program, *arguments, env=environment, stderr="lines", deadline=60) as process:
        process.says(sign)
        process.send_signal(signal.SIGTERM)
        assert process.wait() == 0, f"{program.name} has failed to leave\n{process.output()}"


def main(folder: Path) -> None:
    """Runs every example of the folder."""
    for source in sources():
        run(folder / source.parent.name / source.stem)
        print(f"{source.name} ran")


if __name__ == "__main__":
    main(Path(sys.argv[1]))

"""The parts of `make test`, and the programs that each runs."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve()
CARGO = os.environ.get("CARGO", "cargo")
PYTHON = os.environ.get("PYTHON", sys.executable)
LIBRARY = TARGET / "debug" / "libgossip.so"

PARTS = {
    "lint": "formatters and linters; a part of make check, not of make test",
    "core": "the Rust library: protocol, simulator, port, runtime",
    "c": "the C and C++ interface, its programs and examples, also under valgrind and sanitizers",
    "install": "the library as programs find it once it is installed",
    "ffi": "other languages that call the C interface without a binding of ours",
    "python": "the Python package, the command and the agent",
    "types": "type checkers on the Python sources",
    "package": "the Python package as pip installs it",
    "interop": "clusters with Go programs",
    "hosts": "Redis, nginx and PostgreSQL with a node in them",
    "demo": "the demonstration, and the examples of the README",
    "bench": "the tables and pictures of the benchmarks",
}

# The programs that take long by themselves, in seconds.
LONG = {
    "c_programs": 60,
    "valgrind": 120,
    "cpp_programs": 60,
    "sanitizers": 60,
    "doctor": 100,
    "runtime": 70,
    "loops": 20,
    "panics": 20,
    "sim": 300,
    "promises": 150,
    "links": 20,
}

# The programs that run a second time with the code for macOS (`gossip_os::use_linux`), and their filters.
PORTABLE = {
    "gossip_core": ["net::"],
    "gossip_os": [],
    "node": [],
    "port": [],
    "runtime": ["events::", "membership::"],
    "process_inherited_sockets": [],
    "table": [],
}

# Everything but what one part alone needs. Cargo chooses the features of a crate by all packages that one command names.
WORKSPACE = ["--locked", "--workspace", "--exclude", "gossip-header", "--exclude", "gossip-bench-core"]


@dataclass(frozen=True)
class Job:
    """A program that tests something."""

    part: str
    name: str
    command: Sequence[str | Path]
    folder: Path = ROOT
    environment: Mapping[str, str] = field(default_factory=dict)
    # What it takes by itself, roughly: the long ones begin first.
    seconds: float = 1
    # Before all others, which build what it reads anew.
    first: bool = False


@dataclass(frozen=True)
class Program:
    """A test program that cargo has built."""

    name: str
    path: Path
    folder: Path


def build_quick() -> list[Program]:
    """Builds the tests that need no network and no other language."""
    together = ["-p", "gossip-core", "-p", "gossip-ffi", "-p", "gossip-python", "-p", "gossip-examples"]
    tests = [f"--test={name}" for name in ("sim", "protocol", "pair", "layers", "docs", "config_keys")]
    return cargo("test", "--no-run", "--locked", *together, "--lib", *tests)


def quick_jobs(programs: Sequence[Program]) -> Iterator[Job]:
    """The linters, and beside them those tests; `make test` runs the simulator with more seeds."""
    yield Job("lint", "lint", ["make", "--no-print-directory", "lint"], environment={"MAKEFLAGS": ""}, seconds=100)
    for job in rust_jobs(programs):
        yield replace(job, environment={**job.environment, "GOSSIP_SIM_SEEDS_AT_MOST": "1"})


def build_rust() -> list[Program]:
    """Builds the library, all programs and all tests."""
    return cargo("build", *WORKSPACE, "--lib", "--bins", "--tests")


def build() -> list[Program]:
    """Builds those and the Python module, while the tools of the Python tests are installed."""
    tools = threading.Thread(target=subprocess.run, args=(["sh", "tests/python.sh", "tools"],))
    tools.start()
    programs = build_rust()
    subprocess.run(
        [PYTHON, "bindings/python/dev_build.py", "--quiet", "--locked"], stdout=subprocess.DEVNULL, check=True
    )
    tools.join()
    return programs


def cargo(*words: str) -> list[Program]:
    """Has cargo build something, and returns the test programs that it made."""
    command = [CARGO, *words, "--message-format=json-render-diagnostics"]
    built = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if built.returncode:
        sys.exit(built.returncode)
    programs = []
    for message in map(json.loads, built.stdout.splitlines()):
        if message["reason"] == "compiler-artifact" and message["profile"]["test"] and message["executable"]:
            folder = Path(message["manifest_path"]).parent
            programs.append(Program(message["target"]["name"], Path(message["executable"]), folder))
    return programs


def rust_jobs(programs: Sequence[Program]) -> Iterator[Job]:
    """The test programs that cargo has built."""
    parts = {"gossip-ffi": "c", "interop": "interop", "rust": "bench"}
    # Most tests wait for others: more of them at a time than there are cores.
    environment = {"RUST_TEST_THREADS": "4", "CARGO": CARGO}
    for program in programs:
        part = parts.get(program.folder.name, "core")
        job = Job(part, program.name, [program.path], program.folder, environment, LONG.get(program.name, 1))
        yield job
        if part == "core" and program.name in PORTABLE:
            command: list[str | Path] = [program.path, *PORTABLE[program.name]]
            switched = {**environment, "GOSSIP_TEST_PORTABLE": "1"}
            yield replace(job, name=f"{job.name}-portable", command=command, environment=switched, seconds=1)


def jobs(programs: Sequence[Program]) -> Iterator[Job]:
    """All that there is to run, once everything is built."""
    yield from rust_jobs(programs)
    yield Job("core", "documentation", [CARGO, "test", *WORKSPACE, "--doc"], first=True)
    documented = ["-p", "gossip-core", "-p", "gossip-os", "-p", "gossip-ffi"]
    manual = [CARGO, "doc", "--locked", "--no-deps", "--quiet", *documented]
    yield Job("core", "rustdoc", manual, environment={"RUSTDOCFLAGS": "-D warnings"}, seconds=20)
    yield Job("core", "without-sockets", [CARGO, "check", "--locked", "-p", "gossip-core", "--no-default-features"])
    yield Job("core", "crates", ["sh", "tests/crates.sh"], seconds=10)
    yield Job("core", "loom", ["make", "--no-print-directory", "loom"], environment={"MAKEFLAGS": ""}, seconds=30)
    # Nothing here runs long enough to be worth optimising.
    plain = ["--config=profile.dev.opt-level=0", "--config=profile.dev.debug=0"]
    yield Job("c", "gossip.h", [CARGO, "test", "--locked", *plain, "-p", "gossip-header"], seconds=60)
    yield Job("install", "install", ["sh", "tests/install/run.sh"], seconds=50)
    yield Job("ffi", "languages", [PYTHON, "tests/ffi/ffi.py", LIBRARY], seconds=40)
    for part, job_name, seconds in (("python", "tests", 200), ("types", "types", 60), ("package", "package", 50)):
        yield Job(part, job_name, ["sh", "tests/python.sh", job_name], seconds=seconds)
    yield Job("python", "newest", ["sh", "tests/python.sh", "newest"], seconds=100)
    yield Job("types", "reference", ["sh", "tests/python.sh", "reference"], seconds=10)
    yield Job("hosts", "hosts", [PYTHON, "tests/hosts/run.py", TARGET / "debug"], seconds=10)
    yield Job("demo", "demo", ["make", "--no-print-directory", "demo", "readme"], environment={"MAKEFLAGS": ""})
    yield Job("bench", "harness", [PYTHON, "bench/test_harness.py"])

"""Builds the Rust test programs, and finds the tier of each Rust test.

    python3 -m runner.programs quick    the programs of a plain `cargo test`
    python3 -m runner.programs all      also those of the other packages, and those with `test = false`

Both write the list of the programs into a file, which `built` reads.
"""

import json
import os
import re
import subprocess
import sys
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from rig.paths import ROOT, TARGET

CARGO = os.environ.get("CARGO", "cargo")

# The packages of a plain `cargo test`, and the Python module.
QUICK_PACKAGES = [f"--package=gossip-{name}" for name in ("command", "core", "os", "ffi", "examples", "python")]
# The two others ask for features with which the core would be compiled again.
WORKSPACE = ["--workspace", "--exclude=gossip-header", "--exclude=gossip-bench-core"]


@dataclass(frozen=True)
class Program:
    """A test program that cargo has built."""

    name: str
    path: Path
    folder: Path
    # The names of the tests with `#[ignore]`, by tier.
    ignored: Mapping[str, Sequence[str]] = field(default_factory=dict)


def tier_of(reason: str) -> str | None:
    """An ignored test belongs to .ci/run, unless its reason ends with the command that runs it."""
    if reason.endswith("make test-release"):
        return "release"
    return None if re.search(r"(^|: )(make|bench\.py) [\w-]+$", reason) else "ci"


def _with_ignored_tests(program: Program) -> Program:
    listed = subprocess.check_output([program.path, "--list", "--ignored"], text=True)
    names = re.findall(r"(?m)^(\S+): test$", listed)
    # Only a run prints the reasons. It ignores all of these tests.
    output = subprocess.check_output([program.path, "--exact", *names], text=True) if names else ""
    reasons = dict(re.findall(r"(?m)^test (\S+) .*?ignored, (.*)$", output))
    ignored = {tier: [name for name in names if tier_of(reasons.get(name, "")) == tier] for tier in ("ci", "release")}
    return replace(program, ignored=ignored)


def cargo(*words: str) -> list[Program]:
    """Has cargo build something, and returns the test programs that it made."""
    command = [CARGO, *words, "--message-format=json-render-diagnostics"]
    ended = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if ended.returncode:
        sys.exit(ended.returncode)
    programs = []
    for message in map(json.loads, ended.stdout.splitlines()):
        if message["reason"] == "compiler-artifact" and message["profile"]["test"] and message["executable"]:
            folder = Path(message["manifest_path"]).parent
            programs.append(Program(message["target"]["name"], Path(message["executable"]), folder))
    return programs


def _build_quick() -> list[Program]:
    return cargo("build", "--locked", *QUICK_PACKAGES, "--lib", "--bins", "--tests")


def _build_all() -> list[Program]:
    metadata = json.loads(subprocess.check_output([CARGO, "metadata", "--no-deps", "--format-version=1"], cwd=ROOT))
    named = [
        f"--test={target['name']}"
        for package in metadata["packages"]
        for target in package["targets"]
        if target["kind"] == ["test"] and not target["test"]
    ]
    build = ["build", "--locked", *WORKSPACE]
    return cargo(*build, "--lib", "--bins", "--tests") + cargo(*build, *named)


def _list_of(kind: str) -> Path:
    return TARGET / "tests" / f"{kind}-programs.json"


def built(kind: str) -> list[Program]:
    """The programs of the last build of this kind, sorted by name."""
    entries = json.loads(_list_of(kind).read_text(encoding="utf-8"))
    programs = [Program(each["name"], Path(each["path"]), Path(each["folder"]), each["ignored"]) for each in entries]
    return sorted(programs, key=lambda program: program.name)


def main(kind: str) -> None:
    programs = map(_with_ignored_tests, {"quick": _build_quick, "all": _build_all}[kind]())
    # Another run may be reading the file.
    new = _list_of(kind).with_suffix(f".{os.getpid()}")
    new.parent.mkdir(parents=True, exist_ok=True)
    new.write_text(json.dumps([asdict(program) for program in programs], default=str), encoding="utf-8")
    new.replace(_list_of(kind))


if __name__ == "__main__":
    main(*sys.argv[1:])

"""Builds the libraries and the Rust test programs, and finds the tier of each Rust test."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from jobs import ROOT

CARGO = os.environ.get("CARGO", "cargo")
PYTHON = os.environ.get("PYTHON", sys.executable)

# The packages of a plain `cargo test`, and the Python module.
QUICK_PACKAGES = [f"--package=gossip-{name}" for name in ("core", "os", "ffi", "examples", "python")]
# The two others ask for features with which the core would be compiled again.
WORKSPACE = ["--workspace", "--exclude=gossip-header", "--exclude=gossip-bench-core"]


@dataclass(frozen=True)
class Program:
    """A test program that cargo has built."""

    name: str
    path: Path
    folder: Path

    def ignored(self, tier: str) -> list[str]:
        """The names of the tests with `#[ignore]` that belong to a tier."""
        names = re.findall(r"(?m)^(\S+): test$", self._output("--list", "--ignored"))
        # Only a run prints the reasons. It ignores all of these tests.
        output = self._output("--exact", *names) if names else ""
        reasons = dict(re.findall(r"(?m)^test (\S+) .*?ignored, (.*)$", output))
        return [name for name in names if tier_of(reasons.get(name, "")) == tier]

    def _output(self, *arguments: str) -> str:
        return subprocess.check_output([self.path, *arguments], text=True, timeout=300)


def tier_of(reason: str) -> str | None:
    """An ignored test belongs to .ci/run, unless its reason ends with the make target that runs it."""
    if reason.endswith("make test-release"):
        return "release"
    return None if re.search(r"(^|: )make [\w-]+$", reason) else "ci"


def cargo(*words: str) -> list[Program]:
    """Has cargo build something, and returns the test programs that it made."""
    command = [CARGO, *words, "--message-format=json-render-diagnostics"]
    built = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if built.returncode:
        sys.exit(built.returncode)
    programs = []
    for message in map(json.loads, built.stdout.splitlines()):
        if message["reason"] == "compiler-artifact" and message["profile"]["test"] and message["executable"]:
            folder = Path(message["manifest_path"]).parent
            programs.append(Program(message["target"]["name"], Path(message["executable"]), folder))
    return programs


def build_quick() -> list[Program]:
    """Builds the libraries, and the programs of a plain `cargo test`."""
    programs = cargo("build", "--locked", *QUICK_PACKAGES, "--lib", "--bins", "--tests")
    module = [PYTHON, str(ROOT / "bindings/python/dev_build.py"), "--quiet", "--locked"]
    subprocess.run(module, stdout=subprocess.DEVNULL, check=True)
    return programs


def build_all() -> list[Program]:
    """Also builds the programs of the other packages, and those with `test = false`."""
    metadata = json.loads(subprocess.check_output([CARGO, "metadata", "--no-deps", "--format-version=1"], cwd=ROOT))
    named = [
        f"--test={target['name']}"
        for package in metadata["packages"]
        for target in package["targets"]
        if target["kind"] == ["test"] and not target["test"]
    ]
    build = ["build", "--locked", *WORKSPACE]
    return cargo(*build, "--lib", "--bins", "--tests") + cargo(*build, *named)


if __name__ == "__main__":
    build_all()

"""Tests the simulated campaigns: plants one bug at a time in a copy of the sources, and expects seeds to fail.

Each patch in this folder replaces one line. The line is found by its text, so a patch survives other changes to its file.
The campaign in `tests/links` must find the bugs whose names begin with `links-`, and that in `tests/promises` the others.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[3]
COPY = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve() / "planted"
COPIED = [
    "gossip-core/src",
    "gossip-core/tests/promises",
    "gossip-core/tests/links",
    "gossip-core/README.md",
    "gossip-os",
]
PAGE = ROOT / "bench/reliability.md"
MARK = "<!-- written by make planted PUBLISH=1 -->"

# Fewer could be luck, which any change to the random numbers would remove.
CATCHES = 3


@dataclass
class Bug:
    name: str
    title: str
    path: str
    old: str
    new: str

    @classmethod
    def read(cls, patch: Path) -> Bug:
        lines = patch.read_text().splitlines()
        path = next(line for line in lines if line.startswith("+++ b/")).removeprefix("+++ b/")
        return cls(patch.stem, lines[0], path, old=lines[-2][1:], new=lines[-1][1:])

    @property
    def program(self) -> str:
        """The test program that must find it."""
        return "links" if self.name.startswith("links-") else "promises"

    def planted(self) -> str:
        """The text of its file with the bug."""
        lines = (ROOT / self.path).read_text().split("\n")
        places = [index for index, line in enumerate(lines) if line.strip() == self.old.strip()]
        if len(places) != 1:
            sys.exit(f"{self.name}.patch: {self.path} has its line {len(places)} times, not once; update the patch")
        lines[places[0]] = self.new
        return "\n".join(lines)


@dataclass
class Result:
    seeds: int
    caught: int
    promises: list[str]


def write(path: str, content: bytes) -> None:
    """Leaves an unchanged file alone, so that cargo builds only what has changed."""
    target = COPY / path
    if not target.exists() or target.read_bytes() != content:
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(content)


def copy_sources() -> None:
    """Copies the core without its runtime and its other tests, which the campaign doesn't need."""
    for name in COPIED:
        for source in [ROOT / name, *(ROOT / name).rglob("*")]:
            if source.is_file():
                write(str(source.relative_to(ROOT)), source.read_bytes())
        for old in (COPY / name).rglob("*.rs"):
            if not (ROOT / old.relative_to(COPY)).exists():
                old.unlink()
    workspace = re.sub(r"members = \[.*\]", 'members = ["gossip-core"]', (ROOT / "Cargo.toml").read_text())
    write("Cargo.toml", workspace.encode())
    manifest = re.sub(r"\[dev-dependencies\]\n(.+\n)*", "", (ROOT / "gossip-core/Cargo.toml").read_text())
    write("gossip-core/Cargo.toml", manifest.encode())
    write("Cargo.lock", (ROOT / "Cargo.lock").read_bytes())


def build(name: str) -> str:
    """Returns the path of the campaign's program."""
    cargo = os.environ.get("CARGO", "cargo")
    command = [cargo, "test", "--quiet", "--no-run", "--test", name, "--no-default-features", "--features", "sim"]
    settings = {"CARGO_TARGET_DIR": str(COPY / "target"), "CARGO_PROFILE_DEV_DEBUG": "false", "CARGO_INCREMENTAL": "1"}
    done = subprocess.run(
        [*command, "--message-format", "json-render-diagnostics"],
        cwd=COPY,
        env=os.environ | settings,
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode != 0:
        sys.exit(done.stderr)
    programs = [json.loads(line).get("executable") for line in done.stdout.splitlines()]
    return str(next(program for program in programs if program))


def campaign(program: str, first: int, seeds: int) -> Result:
    settings = {"GOSSIP_SIM_FIRST": first, "GOSSIP_SIM_SEEDS": seeds, "GOSSIP_SIM_STOP_AFTER": CATCHES}
    environment = os.environ | {name: str(value) for name, value in settings.items()}
    environment.pop("GOSSIP_SEED", None)
    command = [build(program), "deployments", "--nocapture"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    counts = re.search(r"(\d+) of (\d+) seeds failed(?:, (\d+) of them for an unknown cause)?", done.stdout)
    if counts is None:
        sys.exit(f"the campaign has ended without a result:\n{done.stdout}{done.stderr}")
    caught = int(counts[3] or counts[1])
    return Result(int(counts[2]), caught, re.findall(r"^BROKEN (\w+)", done.stdout, re.MULTILINE))


def publish(table: list[str]) -> None:
    before, rest = PAGE.read_text().split(MARK)
    PAGE.write_text(before + MARK + "\n\n" + "\n".join(table) + "\n\n" + rest[rest.index("<!-- end -->") :])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="parts of the names of patches; by default all")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--seeds", type=int, default=400, help="the most seeds for each bug; by default those of CI")
    parser.add_argument("--publish", action="store_true", help=f"write the table into {PAGE.name}")
    arguments = parser.parse_args()
    bugs = [Bug.read(patch) for patch in sorted(HERE.glob("*.patch"))]
    bugs = [bug for bug in bugs if not arguments.names or any(name in bug.name for name in arguments.names)]
    if not bugs:
        parser.error("no patch has such a name")
    if arguments.publish and arguments.names:
        parser.error("only the table of all bugs can be published")
    texts = [bug.planted() for bug in bugs]

    copy_sources()
    for program in sorted({bug.program for bug in bugs}):
        if campaign(program, arguments.first, arguments.seeds).caught:
            sys.exit(f"these seeds of {program} fail without any planted bug, so their failures would prove nothing")
    table = [f"| bug | seeds until {CATCHES} have failed | broken promises |", "| --- | ---: | --- |"]
    print("\n".join(table), flush=True)
    survivors = []
    for bug, text in zip(bugs, texts, strict=True):
        copy_sources()
        write(bug.path, text.encode())
        result = campaign(bug.program, arguments.first, arguments.seeds)
        seeds = str(result.seeds)
        if result.caught < CATCHES:
            survivors.append(bug.name)
            seeds = f"only {result.caught} of {result.seeds}"
        table.append(f"| {bug.title} | {seeds} | {', '.join(result.promises)} |")
        print(table[-1], flush=True)
    if arguments.publish:
        publish(table)
    if survivors:
        sys.exit(f"not caught by {CATCHES} seeds: {', '.join(survivors)}")


if __name__ == "__main__":
    main()

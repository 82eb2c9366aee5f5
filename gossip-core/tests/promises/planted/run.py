"""Tests the simulated campaigns: plants bugs in a copy of the sources, and expects seeds to fail for each.

Each patch in this folder replaces one line. The line is found by its text, so a patch survives other changes to its file.
The copy is built once, with both versions of each line, and `GOSSIP_PLANTED` switches one bug on.
The campaigns in `tests/links` and `tests/publications` must find the bugs whose names begin like theirs, and that in
`tests/promises` the others. If few deployments can show a bug, a line such as `Seeds: 2000` in its patch gives it more seeds.
"""

import argparse
import functools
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
    "gossip-core/tests/campaign",
    "gossip-core/tests/promises",
    "gossip-core/tests/links",
    "gossip-core/tests/publications",
    "gossip-core/README.md",
    "gossip-os",
    "tests/support",
]
SWITCH = """
#[allow(unused_qualifications)]
fn is_planted(name: &str) -> bool {
    static BUG: std::sync::OnceLock<String> = std::sync::OnceLock::new();
    BUG.get_or_init(|| std::env::var("GOSSIP_PLANTED").unwrap_or_default()) == name
}
"""

# Fewer could be luck, which any change to the random numbers would remove.
CATCHES = 3
USUAL_SEEDS = 400


@dataclass
class Bug:
    name: str
    title: str
    path: str
    old: str
    new: str
    seeds: int

    @classmethod
    def read(cls, patch: Path) -> Bug:
        lines = patch.read_text().splitlines()
        path = next(line for line in lines if line.startswith("+++ b/")).removeprefix("+++ b/")
        seeds = next((int(line.removeprefix("Seeds: ")) for line in lines if line.startswith("Seeds: ")), USUAL_SEEDS)
        return cls(patch.stem, lines[0], path, old=lines[-2][1:], new=lines[-1][1:], seeds=seeds)

    @property
    def program(self) -> str:
        """The test program that must find it."""
        subject = self.name.split("-")[0]
        return subject if subject in ("links", "publications") else "promises"

    def switched(self) -> str:
        """Code that behaves like the new line if the bug is on, and otherwise like the old one."""
        is_on = f'crate::is_planted("{self.name}")'

        def both(pattern: str) -> tuple[re.Match[str], re.Match[str]] | None:
            old, new = (re.fullmatch(pattern, line.strip()) for line in (self.old, self.new))
            return (old, new) if old and new else None

        if arms := both(r"(.+?)(?: if (.+))? (=> .+[,}])"):
            old, new = arms
            guard = f"if !{is_on} && ({old[2]})" if old[2] else ""
            return f"{new[1]} if {is_on} && ({new[2] or 'true'}) {new[3]} {old[1]} {guard} {old[3]}"
        if values := both(r"((?:\} else )?if )(.+)( \{)") or both(r"(let .+? = (?:\|\| )?)(.+)(;)"):
            old, new = values
            return f"{old[1]}(if {is_on} {{ {new[2]} }} else {{ {old[2]} }}){old[3]}"
        return f"if {is_on} {{ {self.new} }} else {{ {self.old} }}"

    def plant(self, text: str) -> str:
        """Adds the bug to the text of its file."""
        lines = text.split("\n")
        places = [index for index, line in enumerate(lines) if line.strip() == self.old.strip()]
        if len(places) != 1:
            sys.exit(f"{self.name}.patch: {self.path} has its line {len(places)} times, not once; update the patch")
        lines[places[0]] = self.switched()
        return "\n".join(lines)


@dataclass
class Result:
    seeds: int
    failed: set[int]
    promises: list[str]


def write(path: str, content: bytes) -> None:
    """Leaves an unchanged file alone, so that cargo builds only what has changed."""
    target = COPY / path
    if not target.exists() or target.read_bytes() != content:
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(content)


def copy_sources(bugs: list[Bug]) -> None:
    """Copies the core without the tests that the campaigns don't need."""
    changed = {"gossip-core/src/lib.rs": (ROOT / "gossip-core/src/lib.rs").read_text() + SWITCH}
    for bug in bugs:
        changed[bug.path] = bug.plant(changed.get(bug.path) or (ROOT / bug.path).read_text())
    for name in COPIED:
        for source in [ROOT / name, *(ROOT / name).rglob("*")]:
            if source.is_file():
                path = str(source.relative_to(ROOT))
                write(path, changed[path].encode() if path in changed else source.read_bytes())
        for old in (COPY / name).rglob("*.rs"):
            if not (ROOT / old.relative_to(COPY)).exists():
                old.unlink()
    workspace = re.sub(r"members = \[.*\]", 'members = ["gossip-core"]', (ROOT / "Cargo.toml").read_text())
    write("Cargo.toml", workspace.encode())
    manifest = re.sub(r"\[dev-dependencies\]\n(.+\n)*", "", (ROOT / "gossip-core/Cargo.toml").read_text())
    write("gossip-core/Cargo.toml", manifest.encode())
    write("Cargo.lock", (ROOT / "Cargo.lock").read_bytes())


@functools.cache
def build(name: str) -> str:
    """Returns the path of the campaign's program."""
    cargo = os.environ.get("CARGO", "cargo")
    command = [cargo, "test", "--quiet", "--no-run", "--test", name, "--features", "sim"]
    settings = {
        "CARGO_TARGET_DIR": str(COPY / "target"),
        "CARGO_PROFILE_DEV_DEBUG": "false",
        "CARGO_INCREMENTAL": os.environ.get("CARGO_INCREMENTAL", "1"),
    }
    done = subprocess.run(
        [*command, "--message-format", "json-render-diagnostics,json-diagnostic-short"],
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


@functools.cache
def campaign(program: str, bug: str, first: int, seeds: int, enough: int = 1) -> Result:
    settings = {
        "GOSSIP_PLANTED": bug,
        "GOSSIP_SIM_FIRST": first,
        "GOSSIP_SIM_SEEDS": seeds,
        "GOSSIP_SIM_STOP_AFTER": enough,
        "RUST_BACKTRACE": 0,
    }
    environment = os.environ | {name: str(value) for name, value in settings.items()}
    environment.pop("GOSSIP_SEED", None)
    command = [build(program), "deployments", "--nocapture"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    counts = re.search(r"\d+ of (\d+) seeds failed", done.stdout)
    if counts is None:
        sys.exit(f"the campaign has ended without a result:\n{done.stdout}{done.stderr}")
    promises = list(dict.fromkeys(re.findall(r"^BROKEN (\w+)", done.stdout, re.MULTILINE)))
    failed = {int(seed) for seed in re.findall(r"^ +seed (\d+),", done.stdout, re.MULTILINE)}
    return Result(int(counts[1]), failed, promises)


def catch(bug: Bug, seeds: range) -> tuple[list[int], list[str]]:
    """Returns seeds that fail only with the bug, and the promises that they break. Those of the last run come first."""
    caught: dict[int, list[str]] = {}

    def attempt(first: int, count: int) -> int:
        result = campaign(bug.program, bug.name, first, count, CATCHES - len(caught))
        for seed in result.failed:
            if not campaign(bug.program, "", seed, 1).failed:
                caught[seed] = result.promises
        return result.seeds

    memory = COPY / f"{bug.name}.seeds"
    for seed in map(int, memory.read_text().split() if memory.exists() else []):
        if seed in seeds and len(caught) < CATCHES:
            attempt(seed, 1)
    first = seeds.start
    while first < seeds.stop and len(caught) < CATCHES:
        first += attempt(first, seeds.stop - first)
    memory.write_text(" ".join(map(str, caught)))
    return sorted(caught), sorted({promise for promises in caught.values() for promise in promises})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="parts of the names of patches; by default all")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--seeds", type=int, help=f"the most seeds for each bug; usually {USUAL_SEEDS}")
    arguments = parser.parse_args()
    all_bugs = [Bug.read(patch) for patch in sorted(HERE.glob("*.patch"))]
    bugs = [bug for bug in all_bugs if not arguments.names or any(name in bug.name for name in arguments.names)]
    if not bugs:
        parser.error("no patch has such a name")

    # With all of them, another selection needs no new build.
    copy_sources(all_bugs)
    print("| bug | seeds that catch it | broken promises |\n| --- | --- | --- |", flush=True)
    survivors = []
    for bug in bugs:
        seeds, promises = catch(bug, range(arguments.first, arguments.first + (arguments.seeds or bug.seeds)))
        if len(seeds) < CATCHES:
            survivors.append(bug.name)
        print(f"| {bug.title} | {', '.join(map(str, seeds))} | {', '.join(promises)} |", flush=True)
    if survivors:
        sys.exit(f"not caught by {CATCHES} seeds: {', '.join(survivors)}")


if __name__ == "__main__":
    main()

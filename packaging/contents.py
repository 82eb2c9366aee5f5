"""What the packages say of their contents: the version, the crates inside, and the licences."""

import functools
import json
import os
import re
import subprocess
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
LICENCES = re.compile(r"(licen[cs]e|copying|notice|copyright)", re.IGNORECASE)


@dataclass(frozen=True, order=True)
class Crate:
    """A crate that is linked into a package of ours."""

    name: str
    version: str
    licence: str
    home: str
    folder: Path


def version() -> str:
    """The version of everything here: the workspace's."""
    found = re.search(r'^version = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)
    if not found:
        raise SystemExit("Cargo.toml has no version")
    return found[1]


def cargo(*words: str) -> str:
    """What cargo says."""
    command = [os.environ.get("CARGO", "cargo"), *words]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout


@functools.cache
def linked(package: str, target: str) -> list[Crate]:
    """The crates of others that are linked into a package for a target."""
    words = ["--locked", "--edges", "normal,no-proc-macro", "--prefix", "none", "--format", "{p}"]
    tree = cargo("tree", "-p", package, "--target", target, *words)
    wanted = {tuple(line.split()[:2]) for line in tree.splitlines() if line}
    known = json.loads(cargo("metadata", "--locked", "--format-version", "1"))["packages"]
    return sorted(
        # Some crates have the old form, with a slash for OR.
        Crate(
            entry["name"],
            entry["version"],
            (entry["license"] or "").replace("/", " OR "),
            entry["repository"] or "",
            Path(entry["manifest_path"]).parent,
        )
        for entry in known
        if entry["source"] and (entry["name"], f"v{entry['version']}") in wanted
    )


def linked_into_any(target: str, packages: tuple[str, ...]) -> list[Crate]:
    """The same for several packages."""
    return sorted({crate for package in packages for crate in linked(package, target)})


def write_licences(file: Path, target: str, *packages: str, others: Mapping[str, Path] | None = None) -> None:
    """Our licences, and those of the crates inside, in full. A text that several have stands there once.

    `others` has the headings and the licence files of parts that aren't crates.
    """
    whose: dict[str, list[str]] = {}
    for name in ("LICENSE-MIT", "LICENSE-APACHE"):
        whose[(ROOT / name).read_text(encoding="utf-8")] = [
            f"gossip {version()}: MIT OR Apache-2.0",
            "Rust's standard library: MIT OR Apache-2.0, https://github.com/rust-lang/rust",
        ]
    known = {" ".join(text.split()): text for text in whose}
    for crate in linked_into_any(target, packages):
        heading = f"{crate.name} {crate.version}: {crate.licence}, {crate.home}"
        texts = [path for path in sorted(crate.folder.iterdir()) if path.is_file() and LICENCES.match(path.name)]
        if not texts:
            whose.setdefault("Its package has no text besides the name of the licence.", []).append(heading)
        for path in texts:
            text = path.read_text(encoding="utf-8", errors="replace")
            whose.setdefault(known.setdefault(" ".join(text.split()), text), []).append(heading)
    for heading, path in (others or {}).items():
        whose.setdefault(path.read_text(encoding="utf-8"), []).append(heading)
    parts = ["\n".join(headings) + "\n\n" + text.strip("\n") + "\n" for text, headings in whose.items()]
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(f"\n{'-' * 80}\n\n".join(parts), encoding="utf-8")


def bill_of_materials(target: str, *packages: str) -> str:
    """The crates inside, as CycloneDX 1.5 has it: https://cyclonedx.org/docs/1.5/json/"""
    crates = linked_into_any(target, packages)
    components = [
        {
            "type": "library",
            "name": crate.name,
            "version": crate.version,
            "purl": f"pkg:cargo/{crate.name}@{crate.version}",
            "licenses": [{"expression": crate.licence}],
            "externalReferences": [{"type": "vcs", "url": crate.home}] if crate.home else [],
        }
        for crate in crates
    ]
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "serialNumber": f"urn:uuid:{uuid.uuid5(uuid.NAMESPACE_URL, json.dumps(components))}",
        "version": 1,
        "metadata": {"component": {"type": "library", "name": "gossip", "version": version()}},
        "components": components,
    }
    return json.dumps(document, indent=1) + "\n"


@contextmanager
def licences_in(folder: Path, package: str, target: str) -> Iterator[None]:
    """The licences, where the build of the Python package looks for them."""
    file = folder / "LICENCES.txt"
    write_licences(file, target, package)
    try:
        yield
    finally:
        file.unlink()

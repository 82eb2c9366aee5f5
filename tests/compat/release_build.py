#!/usr/bin/env python3
"""Builds the Python package and the C library of the last release, with as little CPU time as possible."""

import os
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

from history import RELEASE, ROOT, TARGET, extract, git, require

SOURCES = "bindings/python/src"
MODULE = f"{SOURCES}/gossip/_core.abi3.so"
# Only the project's own crates get these settings, so that today's build of the dependencies still fits.
SETTINGS = [
    f"--config=profile.dev.package.{crate}.{setting}"
    for crate in ("gossip-core", "gossip-python")
    for setting in ("opt-level=0", "debug-assertions=false", "overflow-checks=false")
]


def copy_dependencies(build: Path) -> None:
    """Leaves out the project's own crates. Cargo judges them by their dates, and would use today's for the release."""
    for source in (TARGET / "debug/build").iterdir():
        if "gossip" in source.name:
            continue
        # Another build may be replacing its files in these folders. Cargo builds whatever the copy lacks.
        with suppress(FileNotFoundError, shutil.Error):
            shutil.copytree(source, build / source.relative_to(TARGET))


def built_release() -> Path:
    """Returns the folder of the release's sources and builds. A release is built only once."""
    require(RELEASE)
    name = "package-" + git("rev-parse", f"{RELEASE}^{{commit}}").decode()[:12]
    tree = TARGET / "former" / name
    if (tree / MODULE).exists():
        return tree

    build = extract(RELEASE, tree) / "target"
    copy_dependencies(build)
    # gossip-testing asks for the features with which the dependencies were built.
    packages = ["--lib", "--package=gossip-python", "--package=gossip-ffi", "--package=gossip-testing"]
    command = [os.environ.get("CARGO", "cargo"), "build", "--locked", f"--target-dir={build}", *packages, *SETTINGS]
    # Cargo reuses the copies only with the wrapper that has built them.
    variables = {"RUSTC_WRAPPER": str(ROOT / ".cargo/rustc"), **os.environ, "CARGO_INCREMENTAL": "0"}
    subprocess.run(command, cwd=tree, env=variables, check=True)
    (build / "debug/libgossip.so").rename(tree / "libgossip.so")
    (build / "debug/lib_core.so").rename(tree / MODULE)
    shutil.rmtree(build)
    return tree


def released_package() -> Path:
    """Returns the folder for PYTHONPATH."""
    return built_release() / SOURCES


def released_library() -> Path:
    return built_release() / "libgossip.so"


if __name__ == "__main__":
    print(released_package())

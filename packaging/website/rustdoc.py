"""The reference for Rust."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from .paths import ROOT, TARGET
from .search import Item

FOLDER = "reference/rust"


def build(site: Path) -> list[Item]:
    # rustdoc would also list the other crates that are in its folder.
    shutil.rmtree(TARGET / "doc", ignore_errors=True)
    cargo = os.environ.get("CARGO", "cargo")
    command = [cargo, "doc", "--locked", "--no-deps", "--quiet", "--package=gossip-core", "--features=sim"]
    subprocess.run(command, cwd=ROOT, env=os.environ | {"RUSTDOCFLAGS": "-D warnings"}, check=True)
    shutil.copytree(TARGET / "doc", site / FOLDER, ignore=shutil.ignore_patterns(".lock"))
    listing = (site / FOLDER / "gossip_core/all.html").read_text("utf-8")
    found = re.findall(r'<li><a href="([\w./]+)">([\w:]+)</a>', listing)
    return [Item("Rust", f"gossip_core::{name}", f"{FOLDER}/gossip_core/{page}") for page, name in found]

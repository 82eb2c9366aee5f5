"""Compiles the C programs of the trials and of the campaign."""

import os
import shlex
import subprocess
import tomllib
from pathlib import Path

from history import ROOT

VERSION: str = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
SONAME = f"libgossip.so.{VERSION.rpartition('.')[0]}"


def link_library(library: Path, folder: Path) -> None:
    """Lets the loader find this library in `folder`."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / SONAME).symlink_to(library)


def compile_program(source: Path, folder: Path) -> Path:
    """Writes the program into `folder`. It uses the library there, unless LD_LIBRARY_PATH names another."""
    program = folder / source.stem
    compiler = [*shlex.split(os.environ.get("CC", "cc")), "-Wall", "-Wextra", "-Werror", f"-I{ROOT}/include"]
    # Unlike DT_RPATH, the newer DT_RUNPATH is searched after LD_LIBRARY_PATH (ld.so(8)).
    linking = [str(folder / SONAME), f"-Wl,--enable-new-dtags,-rpath,{folder}", "-pthread"]
    subprocess.run([*compiler, source, "-o", program, *linking], check=True)
    return program

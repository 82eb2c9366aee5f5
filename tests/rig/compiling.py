"""Compiles programs in C and C++, and links them to the library."""

import os
import re
import shlex
from pathlib import Path

from .commands import Failed, run
from .paths import LIBRARY, ROOT


def compiler(suffix: str) -> list[str]:
    return shlex.split(os.environ.get("CXX", "c++") if suffix == ".cpp" else os.environ.get("CC", "cc"))


def compile_c(source: Path, result: Path, *flags: str | Path, is_strict: bool = True) -> Path:
    """Compiles C or C++, depending on the suffix. It finds today's headers, unless the flags name others."""
    warnings = ["-Wall", "-Wextra", "-Werror"] if is_strict else []
    run(*compiler(source.suffix), *warnings, source, "-o", result, *flags, f"-I{ROOT}/include", seconds=None)
    return result


def soname(library: Path = LIBRARY) -> str:
    """The name by which programs load the library."""
    if not library.exists():
        raise Failed(f"{library} is missing; first run: make built")
    if not (found := re.search(r"SONAME.*\[(.*)\]", run("readelf", "--dynamic", library))):
        raise Failed(f"{library} has no soname")
    return found[1]


def link_flags(folder: Path, library: Path = LIBRARY) -> list[str]:
    """Makes the library available in `folder`. Programs load it from there, unless LD_LIBRARY_PATH names another."""
    link = folder / soname(library)
    if link != library:
        folder.mkdir(parents=True, exist_ok=True)
        link.unlink(missing_ok=True)
        link.symlink_to(library)
    # Unlike DT_RPATH, the newer DT_RUNPATH is searched after LD_LIBRARY_PATH (ld.so(8)).
    return [str(link), f"-Wl,--enable-new-dtags,-rpath,{folder}", "-pthread"]

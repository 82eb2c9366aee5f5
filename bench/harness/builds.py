"""The builds of the libraries and the command that are measured. Other Rust programs always use the plain one."""

import compileall
import os
import shutil
import sys
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path

from .peers import FORMER_COMMIT, former_of
from .programs import BENCH, OUT, ROOT, Broken, Missing, former_library, gossip_bench, gossip_command, link_c
from .runs import Command

LIBRARY, MODULE, COMMAND = "libgossip.so", "_core.abi3.so", "gossip"


@dataclass(frozen=True)
class Build:
    """A build, and the folder that has its files. Without a folder, the harness builds it."""

    name: str
    folder: Path | None = None

    def has(self, name: str) -> bool:
        """Whether its `LIBRARY`, `MODULE` or `COMMAND` is there, or can be built."""
        return not self.folder or (self.folder / name).is_file()

    def file(self, name: str) -> Path:
        """Its `LIBRARY`, `MODULE` or `COMMAND`; raises `Missing` if its folder lacks that file."""
        if not self.has(name):
            raise Missing(f"BENCH_{self.name.upper()} has no {name}")
        if self.folder:
            return self.folder / name
        if name == COMMAND:
            return gossip_command()
        return gossip_bench().with_name("lib_core.so" if name == MODULE else name)

    def check(self) -> None:
        """Raises `Broken` if it has neither the library nor the module."""
        if not (self.has(LIBRARY) or self.has(MODULE)):
            raise Broken(f"BENCH_{self.name.upper()} names {self.folder}, which has neither {LIBRARY} nor {MODULE}")


def given(name: str, folder: str) -> Build | None:
    """The build that a value of BENCH_PLAIN or BENCH_OPTIMISED names."""
    return Build(name, Path(folder.strip()).expanduser().resolve()) if folder.strip() else None


PLAIN = given("plain", os.environ.get("BENCH_PLAIN", "")) or Build("plain")
OPTIMISED = given("optimised", os.environ.get("BENCH_OPTIMISED", ""))


def build_plain() -> None:
    """Builds the plain library and module, unless they are given."""
    if not PLAIN.folder:
        gossip_bench()


def plain_of(own: str) -> str:
    """The name of a contender of this library when its plain build runs beside the optimised one."""
    return f"{own}, plain build"


def each_build[T](own: str, measure: Callable[[Build], T], file: str = LIBRARY) -> dict[str, Callable[[], T]]:
    """A contender that needs this file. If the optimised build has it, the plain build takes the next turn."""
    builds = {own: OPTIMISED, plain_of(own): PLAIN} if OPTIMISED and OPTIMISED.has(file) else {own: PLAIN}
    return {name: partial(measure, build) for name, build in builds.items()}


def each_library[T](own: str, measure: Callable[[Build], T]) -> dict[str, Callable[[], T]]:
    """Like `each_build` for a program in C. The library of BENCH_FORMER takes the last turn."""
    contenders = each_build(own, measure)
    if FORMER_COMMIT:
        contenders[former_of(own)] = partial(measure, Build("former", former_library(FORMER_COMMIT).parent))
    return contenders


@cache
def c_with_library(name: str, build: Build) -> Path:
    """A program of bench/c against the library."""
    return link_c(name, build.file(LIBRARY), OUT / build.name)


def python_with_library(script: str, build: Build, python: str | Path = sys.executable) -> Command:
    """The command that runs a script of bench with the Python package."""
    return ["env", f"BENCH_PACKAGE={package(build)}", python, BENCH / script]


@cache
def package(build: Build) -> Path:
    """A folder with a copy of the Python package and its command, and the module of this build in it."""
    copy = OUT / build.name / "python"
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(ROOT / "bindings/python/src", copy, ignore=shutil.ignore_patterns("*.so", "__pycache__"))
    shutil.copy2(build.file(MODULE), copy / "gossip" / MODULE)
    # As in an installed package. A node that has to compile it needs more memory.
    compileall.compile_dir(copy, quiet=1)
    return copy

"""Programs that several folders of tests start."""

import json
import shutil
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
from rig.compiling import compile_c
from rig.process import Process


class Evaluator:
    """A program that evaluates each line of its input, and prints the result as JSON."""

    def __init__(self, *command: str | Path, env: Mapping[str, str]) -> None:
        self.process = Process(*command, env=env)
        self.log = self.process.log

    def answer(self) -> Any:
        return json.loads(self.process.line())

    def __call__(self, expression: str) -> Any:
        self.process.send(expression)
        return self.answer()

    def counter(self, name: str) -> Any:
        return self(f"pool.stats().counters[{name!r}]")


def preloading(source: Path, folder: Path, *variables: str) -> tuple[str, ...]:
    """Compiles a library into the folder. Returns the start of a command that runs with it, and with the variables."""
    if sys.platform != "linux" or not shutil.which("cc"):
        pytest.skip("needs Linux and a C compiler")
    library = compile_c(source, folder / f"{source.stem}.so", "-shared", "-fPIC", "-ldl", is_strict=False)
    # LD_PRELOAD can't hold a path with a space.
    return "env", f"LD_LIBRARY_PATH={folder}", f"LD_PRELOAD={library.name}", *variables

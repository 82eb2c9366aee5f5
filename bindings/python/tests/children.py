"""Libraries that several folders of tests preload into their programs."""

import shutil
import sys
from pathlib import Path

import pytest
from rig.compiling import compile_c


def preloading(source: Path, folder: Path, *variables: str) -> tuple[str, ...]:
    """Compiles a library into the folder. Returns the start of a command that runs with it, and with the variables."""
    if sys.platform != "linux" or not shutil.which("cc"):
        pytest.skip("needs Linux and a C compiler")
    library = compile_c(source, folder / f"{source.stem}.so", "-shared", "-fPIC", "-ldl", is_strict=False)
    # LD_PRELOAD can't hold a path with a space.
    return "env", f"LD_LIBRARY_PATH={folder}", f"LD_PRELOAD={library.name}", *variables

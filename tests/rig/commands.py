"""Finds programs, and runs those that end by themselves."""

import glob
import shlex
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path


class Failed(AssertionError):
    """A command has ended with an error. The message has all that it has printed."""


def missing(*needs: str) -> list[str]:
    """Those that aren't installed. Each is the name of a program, or an absolute path that may have wildcards."""
    return [it for it in needs if not (glob.glob(it) if it.startswith("/") else shutil.which(it))]


def run(
    *command: str | Path,
    stdin: str = "",
    cwd: str | Path | None = None,
    env: Mapping[str, str] | None = None,
    seconds: float | None = 300,
    check: bool = True,
    with_errors: bool = False,
) -> str:
    """Returns the standard output, followed by standard error if `with_errors` is set."""
    words = list(map(str, command))
    done = subprocess.run(words, input=stdin, cwd=cwd, env=env, timeout=seconds, capture_output=True, errors="replace")
    if check and done.returncode != 0:
        raise Failed(f"{shlex.join(words)} has ended with {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout + done.stderr if with_errors else done.stdout

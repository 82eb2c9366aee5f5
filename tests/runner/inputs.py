"""Computes one digest of everything that can affect a job's result."""

import hashlib
import os
import re
import subprocess
from collections.abc import Sequence
from fnmatch import fnmatchcase
from pathlib import Path

from runner.environment import for_tests
from runner.jobs import Job

# The variables of the compilers, the tests and the benchmarks. Those that the Makefile reads are added.
_VARIABLE = re.compile(r"(CARGO|RUST|MIRI|GO|CGO|PYTHON|PYO3|PROPTEST|BENCH|LD|UPDATE_).*|.*SAN_OPTIONS|CI|.*FLAGS")
# These only choose the jobs.
_CHOICES = ("JOBS", "AGAIN", "MAKEFLAGS", "MFLAGS", "TIERS")
_VERSIONS = (
    *([program, "--version"] for program in ("rustc", "cc", "c++", "clang", "python3")),
    ["rustup", "run", "nightly", "rustc", "--version"],
    ["go", "version"],
)


def _output(command: Sequence[str], folder: Path) -> str:
    try:
        return os.fsdecode(subprocess.check_output(command, cwd=folder, stderr=subprocess.DEVNULL))
    except OSError, subprocess.CalledProcessError:
        return ""


def _files(root: Path) -> dict[str, tuple[int, int]]:
    """The files that git tracks or would add, with their modes and the times of their last changes."""
    listed = _output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], root).split("\0")
    found = {name: (root / name).lstat() for name in sorted(listed) if name and os.path.lexists(root / name)}
    return {name: (status.st_mode, status.st_mtime_ns) for name, status in found.items()}


def _digest_of(file: Path) -> str:
    if file.is_symlink():
        return os.readlink(file)
    return hashlib.sha256(file.read_bytes()).hexdigest() if file.is_file() else ""


def _is_input(name: str, job: Job) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in job.reads)


class Inputs:
    """The checkout, the compilers and the variables, as they are when a run begins."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._files = _files(root)
        self._digests = {name: (mode & 0o100, _digest_of(root / name)) for name, (mode, _) in self._files.items()}
        makefile = root / "Makefile"
        of_make = re.findall(r"\$\((\w+)[:)]", makefile.read_text(encoding="utf-8")) if makefile.exists() else []
        variables = {
            name: value
            for name, value in sorted(for_tests(os.environ).items())
            if (_VARIABLE.fullmatch(name) or name in of_make) and name not in _CHOICES
        }
        self._machine = (variables, [_output(command, root) for command in _VERSIONS])

    def digest(self, job: Job) -> str:
        """It is empty without git, because the files are then unknown."""
        if not self._files:
            return ""
        files = [entry for entry in self._digests.items() if _is_input(entry[0], job)]
        command = (list(map(str, job.command)), str(job.folder), sorted(job.environment.items()))
        definition = (*command, job.has_pauses, job.may_skip)
        return hashlib.sha256(ascii((files, definition, self._machine)).encode()).hexdigest()[:20]

    def changed(self, job: Job) -> list[str]:
        """The job's files that were added, removed or written since the run began."""
        return sorted({name for name, _ in self._files.items() ^ _files(self._root).items() if _is_input(name, job)})

"""Finds the processes of a job in /proc, whose files proc(5) describes. A system without /proc shows none."""

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

PROC = Path("/proc")
_TICKS = os.sysconf("SC_CLK_TCK")
_COMPILERS = r"cargo|rustc|rustdoc|clippy-driver|cc1(plus)?|clang.*|(rust-)?lld|ld(\..+)?|go|compile|link"
# apt downloads with the program `http`, and debootstrap with `wget`.
_INSTALLERS = r"pip[\d.]*|npm.*|micromamba|rustup|apt-get|https?|wget|dpkg.*"
_BUILD_TOOL = re.compile(f"{_COMPILERS}|{_INSTALLERS}")


@dataclass(frozen=True)
class Task:
    """A process, or one of its threads."""

    folder: Path
    name: str
    # R: running, or waiting for a CPU. D: waiting for a disk. S: sleeping. T: stopped. Z: ended.
    state: str
    parent: int
    group: int
    # Including that of its children that have ended.
    cpu_seconds: float
    thread_count: int

    @property
    def id(self) -> int:
        return int(self.folder.name)

    @property
    def is_build_tool(self) -> bool:
        return bool(_BUILD_TOOL.fullmatch(self.name))

    def read(self, file: str) -> str:
        """The text of one of its files in /proc, which is empty once the task has ended."""
        return _read(self.folder / file)

    def threads(self) -> list[Task]:
        return _tasks_in(self.folder / "task")


def _read(file: Path) -> str:
    try:
        return file.read_bytes().decode(errors="replace")
    except OSError:
        return ""


def task_at(folder: Path) -> Task | None:
    # The name may contain spaces and parentheses.
    before, found, after = _read(folder / "stat").rpartition(") ")
    if not found:
        return None
    fields = after.split()
    ticks = sum(map(int, fields[11:15]))
    name = before.partition("(")[2]
    return Task(folder, name, fields[0], int(fields[1]), int(fields[2]), ticks / _TICKS, int(fields[17]))


def _tasks_in(folder: Path) -> list[Task]:
    try:
        names = os.listdir(folder)
    except OSError:
        return []
    return [task for name in names if name.isdigit() and (task := task_at(folder / name))]


def family(group: int) -> list[Task]:
    """The living processes of a process group, and their descendants in other groups."""
    everyone = _tasks_in(PROC)
    found = [process for process in everyone if process.group == group]
    for parent in found:
        found.extend(each for each in everyone if each.parent == parent.id and each.group != group)
    return [process for process in found if process.state != "Z" or process.thread_count > 1]


def childless(processes: list[Task]) -> list[Task]:
    """The processes that do the work. Their parents usually only wait for them."""
    parents = {process.parent for process in processes}
    return [process for process in processes if process.id not in parents]


def send(number: int, processes: Iterable[Task]) -> None:
    for process in processes:
        with suppress(ProcessLookupError, PermissionError):
            os.kill(process.id, number)


def signal_family(group: int, number: int) -> None:
    send(number, [process for process in family(group) if process.group != group])
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(group, number)

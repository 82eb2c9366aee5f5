"""The machine on which figures are measured."""

import os
import platform
import shutil
import time
from dataclasses import dataclass
from pathlib import Path

from . import programs


@dataclass(frozen=True)
class Machine:
    """Where and when a run takes place."""

    load: float
    cpus: int
    hardware: str
    tools: str
    date: str

    @classmethod
    def look(cls, seconds: float = 3.0) -> "Machine":
        """The machine as it is now. Call it before anything is measured."""
        cpus = os.cpu_count() or 1
        info = Path("/proc/cpuinfo").read_text()
        model = info.partition("model name")[2].partition("\n")[0].strip("\t :") or platform.machine()
        hardware = f"{cpus} × {model}, {platform.system()} {platform.release().partition('-')[0]}"
        tools = ", ".join(filter(None, [version("rustc", "--version"), version("go", "version")]))
        return cls(busy_cpus(seconds), cpus, hardware, tools, time.strftime("%Y-%m-%d", time.gmtime()))

    def measured(self) -> str:
        """A sentence for the end of a table."""
        text = f"Measured on {self.date} on {self.hardware}."
        if self.load > 0.25 * self.cpus:
            text += " **The machine was not idle**, so the figures are unreliable."
        return text


def busy_cpus(seconds: float) -> float:
    """How many CPUs are busy during this time. The load average would still include the build."""

    def busy() -> tuple[float, float]:
        fields = [float(field) for field in Path("/proc/stat").read_text().split("\n")[0].split()[1:9]]
        return sum(fields) - fields[3] - fields[4], sum(fields)

    before = busy()
    time.sleep(seconds)
    after = busy()
    return (after[0] - before[0]) / max(after[1] - before[1], 1) * (os.cpu_count() or 1)


def version(*command: str) -> str:
    """What a tool calls itself; nothing if it is not there."""
    return programs.run(list(command), programs.ROOT).stdout.strip() if shutil.which(command[0]) else ""

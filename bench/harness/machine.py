"""The machine on which figures are measured."""

import os
import platform
import shutil
import time
from dataclasses import dataclass
from pathlib import Path

from . import programs

NOT_IDLE = "**The machine was not idle**, so the figures are unreliable."


@dataclass(frozen=True)
class Machine:
    """Where and when a run takes place."""

    load: float
    cpus: int
    hardware: str
    tools: str
    date: str
    commit: str

    @classmethod
    def look(cls, seconds: float = 3.0) -> Machine:
        """The machine as it is now. Call it before anything is measured."""
        cpus = os.cpu_count() or 1
        info = Path("/proc/cpuinfo").read_text()
        model = info.partition("model name")[2].partition("\n")[0].strip("\t :") or platform.machine()
        kind = "virtual CPUs" if "hypervisor" in info.split() else "CPUs"
        hardware = f"{cpus} {kind} ({model}), {platform.system()} {platform.release().partition('-')[0]}"
        tools = ", ".join(filter(None, [output("rustc", "--version"), output("go", "version")]))
        return cls(busy_cpus(seconds), cpus, hardware, tools, time.strftime("%Y-%m-%d", time.gmtime()), commit())

    def measured(self) -> str:
        """A sentence for the end of a table."""
        text = f"Measured on {self.date} with commit {self.commit}, on {self.hardware}."
        return f"{text} {NOT_IDLE}" if self.is_busy() else text

    def is_busy(self) -> bool:
        """Whether other programs used so much CPU time that they distort the figures."""
        return self.load > 0.25 * self.cpus


def busy_cpus(seconds: float) -> float:
    """How many CPUs are busy during this time. The load average would still include the build."""

    def busy() -> tuple[float, float]:
        fields = [float(field) for field in Path("/proc/stat").read_text().split("\n")[0].split()[1:9]]
        return sum(fields) - fields[3] - fields[4], sum(fields)

    before = busy()
    time.sleep(seconds)
    after = busy()
    return (after[0] - before[0]) / max(after[1] - before[1], 1) * (os.cpu_count() or 1)


def commit() -> str:
    """The commit of the library. Results and pages don't count as changes, because a run writes them."""
    if former := os.environ.get("BENCH_COMMIT"):
        return former
    head = output("git", "rev-parse", "--short=7", "HEAD")
    if not head:
        return "unknown"
    written = (":!bench/results", ":!docs", ":!*.md")
    return f"{head} and uncommitted changes" if output("git", "diff", "--name-only", "HEAD", "--", *written) else head


def output(*command: str) -> str:
    """What a tool prints; nothing if it is not there."""
    return programs.run(list(command), programs.ROOT).stdout.strip() if shutil.which(command[0]) else ""

"""Runs the contenders in turns, each with the machine to itself."""

import json
import os
import select
import subprocess
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

from .programs import Broken, Missing

Command = list[str | Path]
Figures = dict[str, float]

# Seconds that a program may take to finish, or to answer.
TIMEOUT = 90.0
# Seconds that a program which has fallen behind gets to finish its work.
CATCH_UP = 20.0
CPUS = sorted(os.sched_getaffinity(0))


class Overdue(BaseException):
    """A case has run out of time. It is no `Exception`, so that it isn't taken for the failure of one contender."""


def lines(command: Command, seconds: float = TIMEOUT) -> list[dict[str, float]]:
    """What a program prints: a line of JSON for each thing it measured."""
    try:
        ended = subprocess.run(
            command,
            capture_output=True,
            text=True,
            check=False,
            timeout=seconds,
            env={**os.environ, "RUST_BACKTRACE": "0"},
        )
    except subprocess.TimeoutExpired:
        raise Missing(f"did not finish within {seconds:.0f} s") from None
    if ended.returncode != 0:
        raise Missing(f"exit status {ended.returncode}: {gist(ended.stderr)}")
    return [json.loads(line) for line in ended.stdout.splitlines() if line.startswith("{")]


def gist(errors: str) -> str:
    """What a program said when it failed, on one line."""
    said = [
        line.strip() for line in errors.splitlines() if line.strip() and not line.startswith(("note:", "goroutine"))
    ]
    return " / ".join(said[-3:])[:300] or "no error message"


class Server:
    """A program that prints where it serves, `{"addr": "HOST:PORT"}`, and does so until its input ends."""

    def __init__(self, process: subprocess.Popen[str], about: dict[str, str]) -> None:
        self.process, self.about = process, about
        self.address = about["addr"]
        self.host, _, self.port = self.address.rpartition(":")

    def cpu(self) -> float:
        """Its CPU time in seconds, including that of threads that have ended."""
        # Python lacks clock_getcpuclockid(3). This is the id that it returns on Linux.
        return time.clock_gettime(~self.process.pid << 3 | 2)

    def wake_ups(self) -> Counter[str]:
        """The voluntary context switches of each thread."""
        counts: Counter[str] = Counter()
        for task in Path(f"/proc/{self.process.pid}/task").iterdir():
            with suppress(FileNotFoundError, ProcessLookupError):
                counts[task.name] = self.field(f"task/{task.name}/status", "voluntary_ctxt_switches")
        return counts

    def resident(self) -> float:
        """Its resident memory in bytes."""
        return self.field("status", "VmRSS") * 1024

    def private(self) -> float:
        """The bytes of resident memory that it shares with no other process."""
        return sum(self.field("smaps_rollup", name) for name in ("Private_Clean", "Private_Dirty")) * 1024

    def proportional(self) -> float:
        """Its resident memory in bytes, where a shared page is divided among the processes that map it."""
        return self.field("smaps_rollup", "Pss") * 1024

    def field(self, file: str, name: str) -> int:
        """A number from one of its files in /proc."""
        return int(Path(f"/proc/{self.process.pid}/{file}").read_text().partition(f"\n{name}:")[2].split()[0])

    def ask(self, question: str) -> dict[str, float]:
        """Sends it a line and reads its answer."""
        self.send(question)
        return self.receive()

    def ask_until(self, question: str, is_done: Callable[[Figures], bool]) -> Figures:
        """Repeats a question until the answer is the expected one, or for `CATCH_UP` seconds. Returns the last answer."""
        deadline = time.monotonic() + CATCH_UP
        while not is_done(figures := self.ask(question)) and time.monotonic() < deadline:
            time.sleep(0.01)
        return figures

    def send(self, question: str) -> None:
        """Sends it a line."""
        assert self.process.stdin
        with suppress(BrokenPipeError):
            self.process.stdin.write(question + "\n")
            self.process.stdin.flush()

    def receive(self) -> dict[str, float]:
        """Reads an answer, a line of JSON."""
        return dict(json.loads(answer(self.process)))


def answer(process: subprocess.Popen[str]) -> str:
    """The next line of JSON from a program that prints one line at a time."""
    assert process.stdout and process.stderr
    if not select.select([process.stdout], [], [], TIMEOUT)[0]:
        process.kill()
        raise Missing(f"did not answer within {TIMEOUT:.0f} s")
    line: str = process.stdout.readline()
    if not line.startswith("{"):
        process.kill()
        raise Missing(f"failed: {gist(process.stderr.read())}")
    return line


@contextmanager
def serving(command: Command) -> Iterator[Server]:
    """A server for as long as the block lasts."""
    process = subprocess.Popen(
        command,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert process.stdin and process.stdout and process.stderr
    try:
        yield Server(process, json.loads(answer(process)))
    except BaseException:
        process.kill()
        raise
    finally:
        try:
            process.stdin.close()
            process.wait(timeout=20)
        except BrokenPipeError, subprocess.TimeoutExpired:
            process.kill()
            process.wait()
        process.stdout.close()
        process.stderr.close()


class Samples:
    """What contenders did in each round, and why some did not take part."""

    def __init__(self) -> None:
        self.missing: dict[str, str] = {}
        self.broken: set[str] = set()
        """The contenders that are missing because of a fault in this repository."""
        self.rounds: dict[str, list[Figures]] = defaultdict(list)

    def has(self, contender: str) -> bool:
        """Whether it was run, even if it failed."""
        return contender in self.rounds or contender in self.missing

    def of(self, contender: str, figure: str) -> list[float]:
        """A figure of each round; raises `Missing` if the contender did not take part."""
        if contender in self.missing:
            raise Missing(self.missing[contender])
        values = [figures[figure] for figures in self.rounds[contender] if figure in figures]
        if not values:
            raise Missing(f"did not report {figure}")
        return values


def interleaved(contenders: Mapping[str, Callable[[], Figures]], rounds: int) -> Samples:
    """Like `in_series`, for contenders that return one sample per round."""

    def single(measure: Callable[[], Figures]) -> Callable[[], list[Figures]]:
        return lambda: [measure()]

    return in_series({name: single(measure) for name, measure in contenders.items()}, rounds)


def in_series(contenders: Mapping[str, Callable[[], list[Figures]]], rounds: int) -> Samples:
    """Runs each contender once per round, until it fails."""
    samples = Samples()
    for number in range(rounds):
        for name, measure in contenders.items():
            note(f"round {number + 1} of {rounds}: {name}")
            attempt(samples, name, measure)
    note("")
    return samples


def with_best(
    contenders: Mapping[str, Callable[[], Figures]],
    candidates: Mapping[str, Callable[[], Figures]],
    key: str,
    rounds: int,
) -> tuple[Samples, str]:
    """Tries each candidate once, and then runs the one with the highest `key` in turns with the contenders.

    Returns its name too. Its trial is not a sample, because the best of several runs is partly luck.
    """
    trials = interleaved(candidates, 1)
    best = max(candidates, key=lambda name: max((figures[key] for figures in trials.rounds[name]), default=0))
    return interleaved({**contenders, best: candidates[best]}, rounds), best


def attempt(samples: Samples, name: str, measure: Callable[[], list[Figures]]) -> None:
    """Adds the samples of a contender, or why it has failed. After a failure it isn't run again."""
    if name in samples.missing:
        return
    try:
        figures = measure()
    except Exception as why:
        samples.missing[name] = str(why) if isinstance(why, Missing | Broken) else repr(why)
        if not isinstance(why, Missing):
            samples.broken.add(name)
        note(f"{name}: {samples.missing[name]}", lasting=True)
    else:
        samples.rounds[name].extend(figures)


def note(text: str, lasting: bool = False) -> None:
    """Shows progress on a terminal. A `lasting` text is also written to files and pipes."""
    if sys.stderr.isatty():
        print(f"\r\033[K{text}"[:110], end="\n" if lasting else "", file=sys.stderr, flush=True)
    elif lasting:
        print(text, file=sys.stderr, flush=True)

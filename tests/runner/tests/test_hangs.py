"""A job that makes no progress ends with a report. A job that is only slow goes on."""

import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from runner import watchdog
from runner.counts import Count
from runner.jobs import Job, Outcome
from runner.launch import Launcher
from runner.watchdog import Output, Sample, Watchdog, own_time

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")

DEADLOCK = """
import threading
def take_twice(lock):
    with lock, lock: pass
print("about to lock", flush=True)
take_twice(threading.Lock())
"""
SPIN = """
def never_ends():
    while True: pass
print("about to spin", flush=True)
never_ends()
"""
RETRIES = """
import itertools, time
def try_for_ever():
    for attempt in itertools.count():
        print(time.time(), f"attempt {attempt} at {id(object()) + attempt:#x} has failed", flush=True)
        time.sleep(0.01)
try_for_ever()
"""


@pytest.fixture(autouse=True)
def without_gdb(monkeypatch: pytest.MonkeyPatch) -> None:
    """It needs seconds for each process."""
    monkeypatch.setattr("runner.stacks.native_stacks", lambda _: "")


@pytest.fixture
def log(tmp_path: Path) -> Path:
    (tmp_path / "log").touch()
    return tmp_path / "log"


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack


def start(stack: ExitStack, *command: str) -> int:
    process = stack.enter_context(subprocess.Popen(command, process_group=0))
    stack.callback(process.kill)
    return process.pid


@pytest.mark.parametrize(
    ("program", "function", "verdict"),
    [
        (DEADLOCK, "take_twice", "was still waiting. Its last new line was: about to lock"),
        (SPIN, "never_ends", "was still running. Its last new line was: about to spin"),
        (RETRIES, "try_for_ever", "attempt 0 at"),
    ],
    ids=["deadlock", "endless loop", "endless loop that prints"],
)
def test_the_report_says_where_a_job_hangs(launcher: Launcher, program: str, function: str, verdict: str) -> None:
    launcher.patience = 1.5
    result = launcher.run(Job("core", "stuck", [sys.executable, "-X", "faulthandler", "-c", program]))
    assert (result.count, result.outcome) == (Count(0, 1, 0), Outcome.FAILED)
    assert f" in {function}\n" in result.text
    assert result.text.splitlines()[-1].startswith("stuck hangs: it has printed no new line for 1.5 s of its own time")
    assert verdict in result.text.splitlines()[-1]


@pytest.mark.parametrize("script", ["trap '' TERM; sleep 600; true", "kill -STOP $$", "while sleep 0.05; do :; done"])
def test_a_script_that_hangs_ends_with_its_processes_in_the_report(launcher: Launcher, script: str) -> None:
    launcher.patience = 0.2
    result = launcher.run(Job("core", "sleeper", ["sh", "-c", script]))
    assert result.outcome == Outcome.FAILED
    assert f": sh -c {script}" in result.text
    assert "sleeper hangs" in result.text


def test_a_job_that_floods_its_log_ends(launcher: Launcher, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watchdog, "LOG_BYTES_MAX", 1000)
    launcher.patience = 1
    result = launcher.run(
        Job("core", "flood", ["sh", "-c", 'while sleep 0.01; do echo "${line=x}"; line=x$line; done'])
    )
    assert "flood hangs: it has printed more than" in result.text


@pytest.mark.skipif(not shutil.which("chrt"), reason="needs chrt")
def test_a_job_that_gets_no_cpu_time_does_not_hang(stack: ExitStack, log: Path) -> None:
    assert sys.platform == "linux"
    on_one_core = ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0)))]
    spin = ["sh", "-c", "while :; do :; done"]
    start(stack, *on_one_core, *spin)
    dog = Watchdog(start(stack, *on_one_core, "chrt", "--idle", "0", *spin), log, patience=0.5)
    # These checks cover three times its patience.
    for _ in range(30):
        time.sleep(dog.interval)
        assert dog.check() is None


def test_a_job_that_sleeps_between_its_steps_does_not_hang(stack: ExitStack, log: Path) -> None:
    dog = Watchdog(start(stack, "sleep", "600"), log, patience=10)
    for step in range(5):
        with log.open("a") as file:
            print(f"{step} of 5 seeds", file=file)
        assert [dog.check() for _ in range(8)] == [None] * 8


@pytest.mark.parametrize(
    ("first", "second", "is_new"),
    [
        ("test a ... ok", "test b ... ok", True),
        ("17 of 400 seeds", "18 of 400 seeds", True),
        ("..... [ 12%]", "..... [ 14%]", True),
        ("12:00:01 no ack", "12:00:31 no ack", False),
        ("member 3fa9c1 is lost", "member 77b2e0 is lost", False),
        ("waiting", "", False),
    ],
)
def test_which_lines_are_progress(log: Path, first: str, second: str, is_new: bool) -> None:
    output = Output(log)
    log.write_text(f"{first}\n{second}")
    assert output.has_new_line()
    assert not output.has_new_line()
    log.write_text(f"{first}\n{second}\n")
    assert output.has_new_line() == is_new


def test_a_compiler_gets_ten_times_as_long() -> None:
    assert own_time(5, Sample(1), Sample(9, wants_cpu=True)) == 5
    assert own_time(5, Sample(1), Sample(9, wants_cpu=True, does_slow_work=True)) == 0.5

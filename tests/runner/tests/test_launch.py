"""How a job ends, and what becomes of its log and its processes."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from parts import with_prefix
from rig.paths import ROOT
from rig.waiting import eventually

from runner import processes
from runner.counts import Count
from runner.jobs import Job, Outcome
from runner.launch import Launcher

# Its job ignores SIGTERM, and has a child in another session. It prints the ids of both.
RUNNER = """
import sys
from pathlib import Path
from runner.jobs import Job
from runner.keeper import Keeper
from runner.launch import Launcher

class Announcing(Keeper):
    def add(self, group):
        super().add(group)
        print(flush=True)

script = "trap '' TERM; setsid sh -c 'echo $0 $$; exec sleep 600' $$ & wait"
Launcher(Path(sys.argv[1]), Announcing()).run(Job("core", "stubborn", ["sh", "-c", script]))
"""


def test_a_job_that_cannot_start_fails(launcher: Launcher) -> None:
    assert launcher.run(Job("core", "absent", ["/absent"])).outcome == Outcome.FAILED


def test_a_missing_tool_is_a_skip_that_fails_only_in_ci(launcher: Launcher, monkeypatch: pytest.MonkeyPatch) -> None:
    for value, outcome in (("", Outcome.PASSED), ("true", Outcome.INCOMPLETE)):
        monkeypatch.setenv("CI", value)
        result = launcher.run(Job("core", "needy", ["true"], needs=["/absent"]))
        assert (result.count, result.outcome) == (Count(0, 0, 1), outcome)


def test_an_expected_skip_is_counted_but_passes_in_ci(launcher: Launcher, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CI", "true")
    result = launcher.run(Job("compat", "optional", ["echo", "SKIPPED"], may_skip=True))
    assert (result.count, result.outcome) == (Count(0, 0, 1), Outcome.PASSED)


def test_a_prefix_sets_the_conditions_of_a_job(launcher: Launcher, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GOSSIP_TEST_QUICK_PREFIX", "env 'http_proxy=a b'")
    assert launcher.run(with_prefix(Job("core", "login", ["sh", "-c", 'echo "$http_proxy"']))).text == "a b\n"


def test_a_job_checks_assertions_that_the_user_has_turned_off(
    launcher: Launcher, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONOPTIMIZE", "1")
    assert launcher.run(Job("python", "false", [sys.executable, "-c", "assert False"])).outcome == Outcome.FAILED


def test_the_log_of_every_failure_stays_after_the_job_has_passed(launcher: Launcher) -> None:
    usual = launcher.logs / "core-flaky.log"
    for text, status in (("first", 1), ("second", 1), ("third", 0)):
        launcher.run(Job("core", "flaky", ["sh", "-c", f"echo {text}; exit {status}"]))
        assert usual.read_text() == f"{text}\n"
    assert sorted(log.read_text() for log in (launcher.logs / "failed").iterdir()) == ["first\n", "second\n"]


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
def test_a_killed_runner_leaves_the_log_of_its_job_but_no_process(tmp_path: Path) -> None:
    command = [sys.executable, "-c", RUNNER, str(tmp_path)]
    with subprocess.Popen(command, cwd=ROOT / "tests", stdout=subprocess.PIPE, process_group=0) as runner:
        assert runner.stdout and runner.stdout.readline()
        (log,) = (tmp_path / "failed").iterdir()
        eventually(lambda: log.read_text().endswith("\n"), "the job has started its child")
        groups = list(map(int, log.read_text().split()))
        assert all(map(processes.family, groups))

        os.killpg(runner.pid, signal.SIGKILL)

    eventually(lambda: not any(map(processes.family, groups)), "the job has ended")
    assert log.exists()

"""The runner pauses processes with threads, and doesn't interfere with a test that stops one itself."""

import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator

import pytest
from rig.waiting import eventually

from runner import processes
from runner.jobs import Job, Outcome
from runner.launch import Launcher
from runner.pauses import pause
from runner.processes import Task

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")

# It ends when it is continued after a stop.
AWAITS_A_PAUSE = """
import signal, threading
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCONT])
threading.Thread(target=threading.Event().wait, daemon=True).start()
assert signal.sigtimedwait([signal.SIGCONT], 120)
"""


class During(threading.Event):
    """Calls a function instead of waiting."""

    def __init__(self, function: Callable[[], object]) -> None:
        super().__init__()
        self._function = function

    def wait(self, timeout: float | None = None) -> bool:
        self._function()
        return False


@pytest.fixture
def process() -> Iterator[Task]:
    with subprocess.Popen(["sleep", "600"], process_group=0) as sleeper:
        yield processes.family(sleeper.pid)[0]
        sleeper.kill()


def is_stopped(process: Task) -> bool:
    return process.threads()[0].state == "T"


def test_a_descendant_of_the_job_is_paused_and_continued(launcher: Launcher) -> None:
    command = ["sh", "-c", '"$0" -c "$1"; exit', sys.executable, AWAITS_A_PAUSE]
    result = launcher.run(Job("core", "paused", command, has_pauses=True))
    assert result.outcome == Outcome.PASSED and result.pauses > 0


def test_a_process_runs_again_after_its_pause(process: Task) -> None:
    assert pause(process, During(lambda: eventually(lambda: is_stopped(process), "it has stopped")))
    assert not is_stopped(process)


def test_a_process_that_its_test_has_stopped_stays_so(process: Task) -> None:
    processes.send(signal.SIGSTOP, [process])
    eventually(lambda: is_stopped(process), "it has stopped")
    assert not pause(process, During(lambda: None))
    assert is_stopped(process)


def test_a_process_that_its_test_stops_during_the_pause_stays_so(process: Task) -> None:
    def stop_again() -> None:
        eventually(lambda: is_stopped(process), "it has stopped")
        processes.send(signal.SIGSTOP, [process])

    assert pause(process, During(stop_again))
    assert is_stopped(process)

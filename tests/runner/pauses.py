"""Pauses random processes of a job, as a busy machine would. A test with a race then fails."""

import random
import re
import signal
import threading

from runner import processes
from runner.processes import Task

# It is longer than the default `probe_timeout`, and far shorter than the deadline of a test.
SECONDS = 0.7


def pause_until(ended: threading.Event, group: int) -> int:
    """Pauses one process at a time until the job has ended, and returns the number of pauses."""
    count = 0
    while not ended.wait(random.uniform(0, SECONDS)):
        # A process with a node has threads.
        found = [each for each in processes.family(group) if each.thread_count > 1 and not each.is_build_tool]
        # A tracer such as strace holds signals back, so a pause would look like a stop by the test.
        found = [each for each in found if "\nTracerPid:\t0\n" in each.read("status")]
        if found and pause(random.choice(found), ended):
            count += 1
    return count


def pause(process: Task, ended: threading.Event) -> bool:
    """A process that its test has stopped stays stopped, whether the test does that before or during the pause."""
    if _has_pending_stop(process) or _is_stopped(process):
        return False
    processes.send(signal.SIGSTOP, [process])
    ended.wait(SECONDS)
    # A second SIGSTOP stays pending while the process is stopped, and SIGCONT would discard it (signal(7)). Before the
    # process has stopped, the pending signal is the first one.
    if not (_is_stopped(process) and _has_pending_stop(process)):
        processes.send(signal.SIGCONT, [process])
    return True


def _is_stopped(process: Task) -> bool:
    return any(thread.state == "T" for thread in process.threads())


def _has_pending_stop(process: Task) -> bool:
    masks = re.findall(r"(?m)^(?:Sig|Shd)Pnd:\s*(\w+)", process.read("status"))
    return any(int(mask, 16) >> (signal.SIGSTOP - 1) & 1 for mask in masks)

"""Finds file descriptors and threads that a test has left behind."""

import os
import threading
import time
from collections.abc import Callable

from .._base.wait import monotonic
from ..errors import GossipError

__all__ = ["LeakError", "check_leaks", "resources", "wait_until"]

LOG_THREAD = "gossip-log"
"""This thread runs until the process exits."""

SETTLE = 5.0
"""Seconds that threads may take to end after a shutdown."""


class LeakError(GossipError, AssertionError):
    """File descriptors or threads outlived the cluster that they belonged to."""


def check_leaks(before: set[str]) -> None:
    wait_until(lambda: not resources() - before, SETTLE)
    if leaked := sorted(resources() - before):
        raise LeakError(f"left behind {SETTLE} s after the end of the cluster: {', '.join(leaked)}")


def resources() -> set[str]:
    """Lists the open sockets and pipes, and the library's threads."""
    found = {
        f"thread {thread.name} ({thread.native_id})"
        for thread in threading.enumerate()
        if thread.name.startswith("gossip") and thread.name != LOG_THREAD
    }
    for entry in _listed("/proc/self/fd"):
        try:
            target = os.readlink(f"/proc/self/fd/{entry}")
        except OSError:
            continue
        # A subscription keeps its eventfd for as long as a variable of the test refers to it.
        if target.startswith(("socket:", "anon_inode:", "pipe:")) and "eventfd" not in target:
            found.add(f"descriptor {entry} ({target})")
    for entry in _listed("/proc/self/task"):
        try:
            with open(f"/proc/self/task/{entry}/comm", encoding="utf-8", errors="replace") as file:
                name = file.read().strip()
        except OSError:
            continue
        if name.startswith("gossip") and name != LOG_THREAD:
            found.add(f"thread {name} ({entry})")
    return found


def _listed(folder: str) -> list[str]:
    try:
        return os.listdir(folder)
    except OSError:
        return []


def wait_until(condition: Callable[[], bool], timeout: float) -> None:
    """Waits until the condition is true, or the timeout expires."""
    end = monotonic() + timeout
    while not condition() and monotonic() < end:
        time.sleep(0.005)

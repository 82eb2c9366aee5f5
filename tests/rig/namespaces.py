"""Keeps processes, addresses and files from the rest of the machine. It needs root, on Linux."""

import ctypes
import os
import shutil
import signal
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import NoReturn

from .commands import Failed, run

# In `own_network`, this is an empty tmpfs. So a busy disk doesn't change when a process saves a file.
SCRATCH = Path("/run")

_PR_SET_PDEATHSIG = 1
_ENDING = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)


@cache
def lacks() -> str | None:
    """What the machine lacks for namespaces."""
    if os.geteuid() != 0:
        return "root"
    for tool, package in {"unshare": "util-linux", "nsenter": "util-linux", "ip": "iproute2"}.items():
        if not shutil.which(tool):
            return f"{tool} ({package} in Debian)"
    try:
        run("unshare", "--net", "--ipc", "--mount", "--pid", "--fork", "--mount-proc", "true")
    except Failed as why:
        return f"the right to create namespaces ({str(why).splitlines()[-1]})"
    return None


def own_processes() -> None:
    """Returns in a child that is the first process of a PID namespace. Call it before any thread is started.

    The kernel ends all processes of the namespace with this child, and the child with its parent, even after `kill -9`.
    """
    sys.stdout.flush()
    sys.stderr.flush()
    os.unshare(os.CLONE_NEWPID | os.CLONE_NEWIPC)
    if child := os.fork():
        _end_with(child)
    _end_with_parent()
    _own_mounts()
    run("mount", "-t", "proc", "proc", "/proc")
    # The first process gets only the signals that it handles (pid_namespaces(7)). Without this, `timeout` and Ctrl-C
    # would end only its children, and that would look like their fault. It ends at once, so that no result is stored.
    for number in _heeded_signals():
        signal.signal(number, lambda number, _: os._exit(128 + number))


@contextmanager
def own_network() -> Iterator[None]:
    """Gives this thread, and all that it starts during the block, a network with only loopback, and `SCRATCH`."""
    with ExitStack() as stack:
        # The block may change the user, which clears the signal for the parent's death (prctl(2)).
        stack.callback(_end_with_parent)
        former = stack.enter_context(open("/proc/thread-self/ns/net"))
        os.unshare(os.CLONE_NEWNET)
        stack.callback(os.setns, former.fileno(), os.CLONE_NEWNET)
        _own_mounts()
        # `ip netns` keeps the names of hosts there, so they end with it.
        stack.enter_context(mounted(SCRATCH, "-t", "tmpfs", "tmpfs"))
        run("ip", "link", "set", "lo", "up")
        yield


@contextmanager
def mounted(place: str | Path, *source: str | Path) -> Iterator[None]:
    """Use it only inside `own_network`."""
    run("mount", "--no-mtab", *source, place)
    try:
        yield
    finally:
        run("umount", "--no-mtab", "--lazy", place)


def _end_with_parent() -> None:
    if os.getpid() == 1:
        _call("prctl", _PR_SET_PDEATHSIG, signal.SIGKILL)


def _own_mounts() -> None:
    os.unshare(os.CLONE_NEWNS)
    run("mount", "--make-rprivate", "/")


def _heeded_signals() -> list[signal.Signals]:
    """Under nohup, for example, the children ignore a signal too."""
    return [number for number in _ENDING if signal.getsignal(number) != signal.SIG_IGN]


def _end_with(child: int) -> NoReturn:
    def pass_on(number: int, _: object) -> None:
        with suppress(ProcessLookupError):
            os.kill(child, number)

    for number in _heeded_signals():
        signal.signal(number, pass_on)
    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    status = 128 - status if status < 0 else status
    if status - 128 in _ENDING:
        with suppress(OSError):
            os.write(2, f"stopped by {signal.Signals(status - 128).name}\n".encode())
    os._exit(status)


def _call(function: str, *arguments: int) -> None:
    """For a system call that the module `os` lacks."""
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), function)

"""Nodes at the end of their process, and in forked children.

`opened` keeps no node alive. Importing this module starts no thread and opens no file descriptor.
"""

import atexit
import contextlib
import os
import sys
import threading
from collections.abc import Callable
from typing import Any, Protocol

from .. import _core
from .._base.wait import monotonic
from .._base.weakset import SafeWeakSet
from . import loop_ending
lazy from .node_logs import flush

__all__ = [
    "begin_exit",
    "call_before_leave",
    "cancel_before_leave",
    "has_node",
    "has_succeeded",
    "is_exiting",
    "opened",
    "register_exit",
]


class OpenNode(Protocol):
    """The methods of `Gossip` that this module needs."""

    @property
    def closed(self) -> bool: ...
    @property
    def node_name(self) -> str: ...
    @property
    def state(self) -> str: ...
    def shutdown(self, timeout: float) -> None: ...
    def _leave_gracefully(self, timeout: float) -> None: ...
    def _close_in_child(self) -> None: ...


_open: SafeWeakSet[OpenNode] = SafeWeakSet()

_before_leave: dict[Callable[[], None], None] = {}

_is_exiting = False
_is_registered = False

_prepared = False
"""Whether the end of this process will close its nodes."""


def opened(node: OpenNode) -> None:
    """Registers a node, so that it is closed when the process exits."""
    _open.add(node)
    _prepare()


def has_node(name: str | None) -> bool:
    """Whether a node of this process has this name."""
    return any(node.state != "forked" and node.node_name == name for node in _open)


def has_succeeded(error: BaseException | None) -> bool:
    """Whether a block that has ended with `error` would let its program report a success."""
    return error is None or isinstance(error, SystemExit) and not error.code


def begin_exit() -> None:
    """Notes that the process is closing its nodes for the last time."""
    global _is_exiting
    _is_exiting = True


def is_exiting() -> bool:
    """Whether nothing would close a new node."""
    return _is_exiting


def call_before_leave(close: Callable[[], None], *, is_last: bool = False) -> None:
    """Like `atexit.register`, but also for workers that skip `atexit`. Call it after a node has opened.

    With `is_last`, it runs just before the other nodes leave, when waiting threads end without a traceback.
    """
    _before_leave[close] = None
    if not is_last:
        atexit.register(close)


def cancel_before_leave(close: Callable[[], None]) -> None:
    """Undoes `call_before_leave`."""
    _before_leave.pop(close, None)
    atexit.unregister(close)


def register_exit() -> None:
    """Takes the nodes' place among the functions of `atexit`, once in each process."""
    global _is_registered
    if not _is_registered:
        _is_registered = True
        # A forked child may have the registration of its parent.
        atexit.unregister(_at_exit)
        atexit.register(_at_exit)


def _prepare() -> None:
    """Registers the exit handlers, once in each process."""
    global _prepared
    if _prepared:
        return
    _prepared = True
    register_exit()
    # billiard, Celery's copy of multiprocessing, ends its workers by `os._exit`. It runs its finalizers, but not `atexit`.
    billiard: Any = sys.modules.get("billiard.util")
    if billiard is not None:
        billiard.Finalize(None, _at_worker_end, exitpriority=-1000)
    # Workers of Celery's prefork pool skip these, too, and send a signal instead.
    celery: Any = sys.modules.get("celery.signals")
    if celery is not None:
        celery.worker_process_shutdown.connect(_at_celery_end, weak=False)


def _at_exit() -> None:
    _core.before_exit()
    _leave_gracefully()


def _at_worker_end() -> None:
    try:
        # The worker would wait for its other threads next. They may need the node until then.
        threading._shutdown()  # type: ignore[attr-defined]
    finally:
        _leave_gracefully()


def _at_celery_end(**_: Any) -> None:
    _leave_gracefully()


def _leave_gracefully() -> None:
    """Closes all open nodes. Each gets a second to leave, and all their hooks together get another second."""
    begin_exit()
    if any(not node.closed for node in _open):
        loop_ending.exit_closes_nodes = True
    for close in reversed(_before_leave.copy()):
        with contextlib.suppress(Exception):
            close()
    for node in _open:
        if node.state == "forked":
            # The fork has skipped Python's hooks.
            node._close_in_child()
        if not node.closed:
            with contextlib.suppress(Exception):
                node._leave_gracefully(timeout=1.0)
    deadline = monotonic() + 1.0
    for node in _open:
        with contextlib.suppress(Exception):
            node.shutdown(timeout=max(0.1, deadline - monotonic()))
    flush()


def _in_child() -> None:
    global _prepared, _is_exiting, _is_registered
    for node in _open:
        node._close_in_child()
    _open.clear()
    _before_leave.clear()
    _prepared = _is_registered = _is_exiting = loop_ending.exit_closes_nodes = False


os.register_at_fork(after_in_child=_in_child)

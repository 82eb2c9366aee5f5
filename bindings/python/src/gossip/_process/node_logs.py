"""Passes the log records of nodes to `logging`.

The core writes to a bounded queue and never waits. One daemon thread, started with the first node, reads it. The thread
checks the loggers' levels once a second, so the core doesn't format records that no logger accepts. This module is imported
with the first node, because `logging` would be a fifth of the package's import time.
"""

import logging
import os
import sys
import threading
from contextvars import Context
from typing import Any

from .. import _core
from .._base.log_records import get_logger, log, log_safely
from .._base.weakset import SafeWeakSet
from ..errors import ClosedError
from .base_node import BaseNode
from .signal_mask import with_signals_blocked

__all__ = [
    "TRACE",
    "delegates",
    "flush",
    "follow",
    "log_safely",
    "nodes",
    "print_warnings",
    "warn_of_failed_leave",
    "warn_of_lost_writes",
]

nodes = get_logger("gossip")
delegates = get_logger("gossip.delegate")
get_logger("gossip.relay")

_loud_loggers: set[str] = set()
_loud_nodes: set[str] = set()


class _LastResort(logging.NullHandler):
    """Keeps the package silent until the program configures a handler, except as `print_warnings` has asked."""

    def handle(self, record: logging.LogRecord) -> bool:
        family = str(getattr(record, "node", "")).rpartition("-")[0]
        is_loud = record.name in _loud_loggers or family in _loud_nodes
        if not is_loud or record.levelno < logging.WARNING or self._has_other_handler(record.name):
            return False
        # A new handler, because servers replace `sys.stderr`.
        handler = logging.StreamHandler(sys.stderr)
        handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
        handler.emit(record)
        return True

    def _has_other_handler(self, name: str) -> bool:
        logger: logging.Logger | None = logging.getLogger(name)
        while logger is not None:
            if any(handler is not self for handler in logger.handlers):
                return True
            logger = logger.parent if logger.propagate else None
        return False


nodes.addHandler(_LastResort())

TRACE = 5
"""The level of `logging` for each packet, below `DEBUG`."""

_LEVELS = (logging.CRITICAL + 1, logging.ERROR, logging.WARNING, logging.INFO, logging.DEBUG, TRACE)
_NAMES = ("OFF", "ERROR", "WARNING", "INFO", "DEBUG", "TRACE")

_FLUSH_WAIT = 1.0
"""Seconds that `flush` waits for the thread, whose current handler may never return."""

_lock = threading.Lock()
_bridge: _Bridge | None = None


class _Bridge:
    """The thread that reads the records, and the nodes whose log level it sets."""

    def __init__(self) -> None:
        self.log = _core.Log()
        self.process = os.getpid()
        self.level = 0
        self.nodes: SafeWeakSet[BaseNode] = SafeWeakSet()
        # Held from taking records until the handlers have them, so that `flush` can wait for those records.
        self.forwarding = threading.Lock()
        self.thread = threading.Thread(target=self._run, name="gossip-log", daemon=True)
        # In a free-threaded build, it would inherit the context variables of the first node's creator, and keep them.
        Context().run(self.thread.start)

    def add(self, node: BaseNode, level: int) -> None:
        self.nodes.add(node)
        if level != self.level:
            self._set_level(level)
        else:
            _set(node, level, self.log)

    def _run(self) -> None:
        while True:
            # With a limit of 0, this call only waits for a record.
            _, lost = with_signals_blocked(self.log.take, 0, 1.0)
            with self.forwarding:
                self.forward(lost)
            level = _configured_level()
            # Locked, or `add` could give a new node the previous level afterwards.
            with _lock:
                if level != self.level:
                    self._set_level(level)

    def _set_level(self, level: int) -> None:
        self.level = level
        for node in self.nodes:
            _set(node, level, self.log)

    def forward(self, lost_before: int = 0) -> bool:
        """Passes queued records to `logging`, and warns of dropped ones. Returns whether any were queued."""
        rows, lost = self.log.take(256, 0.0)
        lost += lost_before
        for row in rows:
            log_safely(_emit, row)
        if lost:
            text = f"{lost} log records were dropped because the handlers are too slow; log less"
            log(nodes, logging.WARNING, "records dropped", text, count=lost)
        return bool(rows)


def print_warnings(logger: logging.Logger, family: str | None = None) -> None:
    """Prints the warnings of a logger, and of the nodes named `FAMILY-SUFFIX`, while they have no handler."""
    _loud_loggers.add(logger.name)
    if family is not None:
        _loud_nodes.add(family)


def warn_of_failed_leave(node: str, failure: Exception) -> None:
    """Logs that a node could not leave at the end of its `with` block."""
    text = f"{node} could not leave its pools: {failure}"
    log(nodes, logging.WARNING, "could not leave its pools", text, node=node, reason=str(failure))


def warn_of_lost_writes(node: str, loss: str) -> None:
    """Logs the loss that a block cannot raise."""
    log(nodes, logging.WARNING, "writes may be lost", loss, node=node)


def follow(node: BaseNode) -> None:
    """Starts forwarding the records of a node."""
    global _bridge
    _notice_fork()
    level = _configured_level()
    with _lock:
        if _bridge is None:
            _bridge = _Bridge()
        _bridge.add(node, level)


def flush() -> None:
    """Waits for the records that the thread has taken, and forwards the remaining ones."""
    _notice_fork()
    bridge = _bridge
    if bridge is None:
        return
    is_locked = bridge.forwarding.acquire(timeout=_FLUSH_WAIT)
    try:
        # Bounded: a node that logs all the time must not delay the exit.
        for _ in range(64):
            if not bridge.forward():
                return
    finally:
        if is_locked:
            bridge.forwarding.release()


def _notice_fork() -> None:
    """uWSGI forks without Python's hooks. Its workers can still open nodes if the master has closed its own."""
    if (bridge := _bridge) is not None and bridge.process != os.getpid():
        _in_child()


def _in_child() -> None:
    """Makes a forked child start its own thread."""
    global _bridge, _lock
    _bridge, _lock = None, threading.Lock()


os.register_at_fork(after_in_child=_in_child)


def _set(node: BaseNode, level: int, queue: _core.Log) -> None:
    try:
        with_signals_blocked(node._core.set_log, level, queue)
    # The node has been shut down meanwhile.
    except ClosedError:
        pass
    except Exception as error:
        text = f"{node.node_name} could not set its log level: {error}"
        log(nodes, logging.WARNING, "could not set its log level", text, node=node.node_name, reason=str(error))


def _configured_level() -> int:
    """Returns the most verbose level of the package's loggers, as a level of the core.

    Don't call it with `_lock`. It takes the lock of `logging`, which `dictConfig` holds while a handler creates a node.
    """
    manager = logging.root.manager
    names = [name for name in list(manager.loggerDict) if name == "gossip" or name.startswith("gossip.")]
    effective = min(logging.getLogger(name).getEffectiveLevel() for name in ["gossip", *names])
    effective = max(effective, manager.disable + 1)
    return max(level for level, number in enumerate(_LEVELS) if level == 0 or number >= effective)


def _logger(target: str, pool: int | None) -> logging.Logger:
    if pool is not None:
        return get_logger(f"gossip.pool.{pool}")
    parts = target.split("::")
    return get_logger(f"gossip.{parts[1]}" if len(parts) > 1 else "gossip")


def _emit(row: tuple[Any, ...]) -> None:
    node, level, target, message, fields, pool, time = row
    logger, number = _logger(target, pool), _LEVELS[level]
    if not logger.isEnabledFor(number):
        return
    text = f"{node}: {message} {fields}" if fields else f"{node}: {message}"
    record = logger.makeRecord(logger.name, number, target, 0, text, (), None)
    record.created, record.msecs = time, time % 1 * 1000
    record.levelname, record.threadName = _NAMES[level], "gossip"
    record.node, record.pool_id, record.event, record.fields = node, pool, message, fields
    logger.handle(record)

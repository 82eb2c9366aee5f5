"""The node that `connect` opens, from its opening to its leave."""

import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from copy import copy
from typing import Any

from .. import _core
from .._base.log_records import log
from .._base.wait import SLICE, deadline_of, monotonic
from .._base.wakeups import Wakeups
from .._base.weakset import SafeWeakSet
from .._node import Gossip
from .._pools.dispatcher import HOOKS_END, current_hook_runner
from .._pools.map_watch import MapChanges
from .._pools.pool import Pool
from .._process import lifecycle, loop_ending
from .._process.node_logs import print_warnings
from .._process.signal_mask import with_signals_blocked
from .._values.address import seconds
from .._values.config import Config, PoolConfig
from .._values.types import MemberState
from ..errors import ClosedError, NotJoinedError, NotReadyError, WritesLostError
from .app_settings import isolated_folder, logger

__all__ = ["Worker"]

GRACE = 3.0
"""Seconds after the opening until which methods without a timeout wait. Celery gives a worker 4 s to start."""

RETRY = 0.05
"""Seconds between two waits for readiness."""

WARN_AFTER = 15.0
"""Seconds after which the core says why the node isn't ready. The first host of a healthy pool needs 11."""


class Worker:
    """One application's node in one process."""

    def __init__(self, app: str, config: Config, pool_config: PoolConfig, *, is_quiet: bool = False) -> None:
        self.app: str = app
        self.grace_end: float = monotonic() + GRACE
        self.is_ready: bool = False
        self.failure: Exception | None = None
        """Why it will never be ready."""
        self.settled: Wakeups = Wakeups()
        """Woken when it is ready, or never will be."""
        self.ended: Wakeups = Wakeups()
        self.at_end: ExitStack[bool | None] = ExitStack()
        self.loop_calls: dict[int, Any] = {}
        """For `gossip.aio`: a weak reference to the calls of each event loop, by the id of the loop."""
        self.has_had_loop: bool = False
        self.blocks: int = 0
        self.outside_threads: set[int] = set()
        """The threads that have opened or watched it while it had no block."""
        self.closing_thread: int | None = None
        self.may_be_alone: bool = bool(pool_config.map_file or isolated_folder())
        """Whether it is of use without other processes. So is a server or a subscriber, which they may join later."""
        self._has_lost_last_block = False
        self._blocks_lock = threading.RLock()
        self._closing = threading.Lock()
        self._followed: SafeWeakSet[MapChanges] = SafeWeakSet()
        self._thread: threading.Thread | None = None
        self.node: Gossip = Gossip(config)
        try:
            if not is_quiet:
                print_warnings(logger, self.node.node_name.rpartition("-")[0])
            self.pool: Pool = self.node.register_pool(pool_config)
            self.node.start()
        except BaseException:
            self.node.close()
            raise

    def start(self, on_ready: Callable[[], None]) -> None:
        """Begins to wait for readiness. `on_ready` is never called after the callbacks of `at_end`."""
        lifecycle.call_before_leave(self.finish, is_last=True)
        self.at_end.callback(lifecycle.cancel_before_leave, self.finish)
        thread = threading.Thread(target=self._await_readiness, args=(on_ready,), name="gossip-ready", daemon=True)
        with_signals_blocked(thread.start)
        self._thread = thread

    def ready_core(self, deadline: float | None) -> _core.Pool:
        """Waits for readiness until the deadline, or raises `NotReadyError`."""
        self.settled.wait(0, deadline)
        cause = None if self.settled.count else self.pool._core.why_not_ready()
        if cause is None:
            # A handler can get its first request before the thread has noticed the readiness.
            self.settled.wait(0, deadline_of(1.0))
        self.raise_failure()
        if self.is_ready:
            return self.pool._core
        if self.settled.count:
            raise ClosedError(f"{self.app!r} was closed before it was ready")
        text = f"{self.app!r} is not ready: {cause or 'it is still joining'}"
        seeds = ", ".join(map(str, self.pool.config.seeds))
        raise NotReadyError(text if seeds in text else f"{text} (seeds: {seeds})")

    def raise_failure(self) -> None:
        """Raises the reason why the node can never be ready, if there is one."""
        if self.failure is not None:
            # A shared exception would collect the tracebacks of all callers.
            raise copy(self.failure)

    @contextmanager
    def explaining_closure(self) -> Iterator[None]:
        """A worker that can never be ready closes its node. A call that this interrupts raises the reason instead."""
        try:
            yield
        except ClosedError:
            self.raise_failure()
            raise

    def raise_if_forked(self) -> None:
        """Raises `ForkedError` in a child whose fork has skipped Python's hooks."""
        self.node._core.is_running()

    def follow_map(self) -> MapChanges:
        """Returns changes whose watches begin when the node is ready."""
        self.raise_failure()
        changes = MapChanges(self.pool._core, self._may_watch, self.raise_failure)
        self._followed.add(changes)
        return changes

    def hold(self) -> bool:
        """Begins a block. Returns false if the node is leaving, except in a handler, for which the leave waits."""
        with self._blocks_lock:
            self.raise_failure()
            if (self._has_lost_last_block or self._closing.locked()) and current_hook_runner.get() is None:
                return False
            self.blocks += 1
            return True

    def end_block(self, *, ends_program: bool = False) -> bool:
        """Returns whether the caller must call `close`. A short block must not end the work of other threads."""
        # The block of a parent process doesn't count in its child.
        if self.node.state == "forked":
            return False
        with self._blocks_lock:
            self.blocks -= 1
            is_needed = not ends_program and self.outside_threads - {threading.get_ident()}
            is_last = self.blocks == 0 and not is_needed and not self._has_lost_last_block
            self._has_lost_last_block |= is_last
            return is_last

    def release(self) -> str | None:
        """Ends a block, and calls `close` after the last one."""
        return self.close() if self.end_block() else None

    def close(self, stop: Callable[[], None] | None = None) -> str | None:
        """Leaves and shuts down, or calls `stop` instead. The first call returns why shared writes may be lost."""
        if self.node.state == "forked" or not self._closing.acquire(blocking=False):
            return None
        try:
            self.closing_thread = threading.get_ident()
            is_lonely = False
            loss = None
            with self.at_end:
                self.at_end.callback(self._join_thread)
                try:
                    is_lonely = self.is_ready and not self.may_be_alone and self._has_met_nobody()
                finally:
                    if stop is None:
                        loss = self.node._end()
                    else:
                        stop()
            if cause := self.pool._core.why_writes_may_be_lost():
                loss = f"writes to the map of {self.app!r} may be lost: {cause}"
            if is_lonely and not loss and not loop_ending.has_begun:
                self._warn_of_empty_pool()
            if not lifecycle.is_exiting():
                return loss
            # After SIGTERM, the process ends before the caller could report it.
            self.warn(loss)
            return None
        finally:
            self.closing_thread = None
            self.ended.wake()

    def warn(self, loss: str | None) -> None:
        """Logs the result of `close`."""
        if loss is not None:
            log(logger, logging.WARNING, "writes may be lost", loss, node=self.node.node_name, pool_id=self.pool.id)

    def report(self, loss: str | None, error: BaseException | None) -> None:
        """Raises the result of `close` at the end of a block, or logs it if the block has its own `error`."""
        if loss and lifecycle.has_succeeded(error):
            raise WritesLostError(loss)
        self.warn(loss)

    def finish(self) -> None:
        """Closes the node despite its blocks, or waits for the thread that is closing it."""
        self.warn(self.close())
        if self.node.state != "forked":
            self.ended.wait(0, deadline_of(self.stop_timeout))

    @property
    def stop_timeout(self) -> float:
        """Seconds that the leave and the shutdown need at most."""
        return seconds(self.node.config.leave_timeout) + HOOKS_END + SLICE

    def _may_watch(self) -> bool:
        # The leave after SIGTERM removes this node's own entries, but first waits for handlers, which may need a watch.
        return self.is_ready and not (loop_ending.has_begun and current_hook_runner.get() is None and self._has_left())

    def _has_left(self) -> bool:
        try:
            return self.pool.local_node.state is MemberState.LEFT
        except ClosedError:
            return True

    def _has_met_nobody(self) -> bool:
        try:
            # The first `PoolStats` would call `exec`, after which Python forgets that Ctrl-C has ended the program.
            stats = self.pool._core.stats()
        except ClosedError:
            return False
        members: int = sum(stats[f"members_{state}"] for state in ("alive", "suspect", "dead", "left"))
        # Former members are forgotten after a while, but their packets still count.
        return members <= 1 and not stats["packets_received"]

    def _warn_of_empty_pool(self) -> None:
        text = (
            f"no other process of {self.app!r} was found and there is no map_file, so this process has used an empty "
            "pool; check that the servers run, and that it has their settings and GOSSIP_ variables"
        )
        log(logger, logging.WARNING, "no other process was found", text, node=self.node.node_name, pool_id=self.pool.id)

    def _await_readiness(self, on_ready: Callable[[], None]) -> None:
        try:
            while not self._becomes_ready():
                time.sleep(RETRY)
            on_ready()
            self.is_ready = True
        except Exception as error:
            if not self._closing.locked():
                self.failure = error.with_traceback(None)
                self.close(self.node.close)
        finally:
            self.settled.wake()
            for changes in self._followed:
                changes.wake_all()

    def _becomes_ready(self) -> bool:
        # A leave ends the wait, but the program may join again. After a shutdown, the second call fails too.
        with suppress(ClosedError, NotJoinedError):
            self.pool.wait_ready(WARN_AFTER)
        return self.pool._core.why_not_ready() is None

    def _join_thread(self) -> None:
        if self._thread is not None and self._thread is not threading.current_thread():
            self._thread.join(HOOKS_END)

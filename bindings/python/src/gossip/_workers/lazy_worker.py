"""Opens one node for each application and process, at its first use."""

import os
import threading
from collections.abc import Callable, Mapping
from typing import Any

from .. import _core
from .._base.wait import deadline_of, seconds_until
from .._pools.hook_caller import HookCaller
from .._process import lifecycle
from ..errors import ClosedError, ConfigError, NotStartedError
from .app_settings import as_given_now, as_texts, resolve
from .worker import Worker

__all__ = ["LazyWorker", "close_all", "lazy_worker_of", "open_workers", "ready_deadline", "time_left"]

READY_TIMEOUT = 10.0
"""Seconds that a call without a timeout waits for readiness."""

_METHODS = [name for name in vars(_core.Pool) if not name.startswith("_")]
_NEED_READINESS = {
    "broadcast",
    "is_map_complete",
    "map",
    "members",
    "num_members",
    "put",
    "put_many",
    "remove",
    "remove_many",
    "servers",
}
_ABOUT_THE_LEAVE = {"leave_confirmed", "leave_kept_map"}

_lazy_workers: list[LazyWorker] = []
# Held to open a node. Reentrant, because a signal handler may use a pool.
_lock = threading.RLock()


class LazyWorker:
    """An application's settings, and its current node. It survives forks, and the end of a node."""

    def __init__(self, app: str, settings: Mapping[str, Any]) -> None:
        self.app: str = app
        self.settings: Mapping[str, Any] = settings
        self.identity: object = app, sorted(as_texts(settings)), settings.get("meta"), settings.get("leave_timeout")
        self.core: LazyCore = LazyCore(self)
        self.caller: HookCaller = HookCaller(1, None, [], "")
        self.latest: Worker | None = None
        self.ready: Worker | None = None
        """The same while it is ready."""

    def __reduce__(self) -> tuple[object, ...]:
        """Another process gets the name and the settings, and opens a node of its own."""
        return lazy_worker_of, (self.app, dict(self.settings))

    def current(self) -> Worker | None:
        """The open node. A failed one stays until its blocks end, because a new one wouldn't serve their topics."""
        worker = self.latest
        if worker is None or worker.ended.count and not (worker.failure and worker.blocks):
            return None
        return worker

    def worker(self) -> Worker:
        """The node for a call of the program."""
        if (worker := self.opened()).blocks == 0:
            worker.outside_threads.add(threading.get_ident())
        return worker

    def opened(self) -> Worker:
        """Opens the node if necessary, and doesn't wait for the network."""
        if worker := self.current():
            worker.raise_if_forked()
            return worker
        with _lock:
            return self.current() or self._open()

    def hold(self, *, is_script: bool = False) -> Worker:
        """Begins a block, which `Worker.release` ends."""
        while not (worker := self.opened()).hold():
            worker.ended.wait(0, None)
        if not is_script:
            worker.may_be_alone = True
        return worker

    def held(self) -> Worker:
        """The node for `serve`. At import, a master process or a reloader would serve in place of its workers."""
        if (worker := self.current()) is None or worker.blocks == 0:
            raise NotStartedError(
                "serve needs a started pool; call it in `with pool:` or `async with pool:`, "
                "or after `pool.start()` in the hook that starts a worker process"
            )
        worker.raise_failure()
        worker.may_be_alone = True
        return worker

    def _open(self) -> Worker:
        if lifecycle.is_exiting():
            if threading.current_thread().daemon:
                # It ends without a traceback, as in the calls of other pools.
                raise SystemExit
            raise ClosedError(f"{self.app!r} has left its pool, because the process is ending")
        _refuse_other_settings(self)
        worker = Worker(self.app, *resolve(self.app, self.settings))
        try:
            self.latest, self.caller._node = worker, worker.node.node_name
            worker.at_end.callback(self._set_ready, None)
            worker.start(lambda: self._set_ready(worker))
        except BaseException:
            worker.close()
            raise
        return worker

    def _set_ready(self, worker: Worker | None) -> None:
        self.ready = worker
        for name in _METHODS:
            setattr(self.core, name, getattr(worker.pool._core, name) if worker else self.core.waiting(name))


class LazyCore:
    """Stands in for the compiled pool. While the node is ready it has that pool's own methods, so it costs nothing."""

    __slots__ = ("_lazy", *_METHODS)

    def __init__(self, lazy: LazyWorker) -> None:
        self._lazy = lazy
        for name in _METHODS:
            setattr(self, name, self.waiting(name))

    def waiting(self, name: str) -> Callable[..., Any]:
        """Returns a method for the time in which no node is ready."""
        return self._run if name == "run" else lambda *args: self._call(name, args)

    def _run(self, operation: _core.Operation, timeout: float | None, progress: Any = None) -> Any:
        deadline = ready_deadline(timeout)
        core = self._lazy.worker().ready_core(deadline)
        return core.run(operation, time_left(timeout, deadline), progress)

    def _call(self, name: str, args: tuple[Any, ...]) -> Any:
        if name.endswith("_at_once"):
            # The caller then runs an operation, which can wait.
            return False
        if name in _ABOUT_THE_LEAVE:
            latest = self._lazy.latest
            return latest is not None and getattr(latest.pool._core, name)()
        worker = self._lazy.worker()
        worker.raise_failure()
        core = worker.ready_core(worker.grace_end) if name in _NEED_READINESS else worker.pool._core
        return getattr(core, name)(*args)


def ready_deadline(timeout: float | None) -> float | None:
    """The time until which a call waits for readiness."""
    return deadline_of(READY_TIMEOUT if timeout is None else timeout)


def time_left(timeout: float | None, deadline: float | None) -> float | None:
    """The rest of a call's timeout after that wait."""
    return None if timeout is None else seconds_until(deadline)


def lazy_worker_of(app: str, settings: Mapping[str, Any]) -> LazyWorker:
    """Returns the same object for the same arguments."""
    if not isinstance(app, str):
        raise TypeError(f"the name of the application must be str, not {type(app).__name__}")
    new = LazyWorker(app, as_given_now(settings))
    # The program's later `atexit` functions then run before the leave.
    lifecycle.register_exit()
    with _lock:
        for lazy in _lazy_workers:
            if lazy.identity == new.identity:
                return lazy
        _refuse_other_settings(new)
        _lazy_workers.append(new)
    return new


def open_workers() -> list[Worker]:
    """The nodes of this process."""
    return [worker for lazy in _lazy_workers.copy() if (worker := lazy.current())]


def close_all() -> None:
    """Closes and forgets the nodes of this process, despite their blocks."""
    for lazy in _lazy_workers.copy():
        if worker := lazy.current():
            worker.finish()
            worker.failure = None


def _refuse_other_settings(lazy: LazyWorker) -> None:
    if any(worker.app == lazy.app for worker in open_workers()):
        advice = "call connect in one module, and import its result"
        raise ConfigError(None, None, f"this process already uses {lazy.app!r} with other settings; {advice}")


def _in_child() -> None:
    global _lock
    _lock = threading.RLock()
    for lazy in _lazy_workers:
        lazy.latest = None
        lazy._set_ready(None)


os.register_at_fork(after_in_child=_in_child)

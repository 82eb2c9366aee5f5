"""Runs gunicorn on the gossip port.

The node runs in the arbiter, which passes connections to the workers. Workers are forked, so using the node in one
raises `ForkedError`.
"""

import mmap
import os
import signal
from collections.abc import Callable, Collection
from math import inf
from threading import Event, Lock
from time import sleep
from typing import Any

from gunicorn.app.base import BaseApplication
from gunicorn.arbiter import Arbiter
from gunicorn.util import load_class
from gunicorn.workers.gthread import ThreadWorker
from gunicorn.workers.sync import SyncWorker

from .._base.wait import monotonic
from .._port.listener import Listener, check_plain
from .._port.shared_listener import SharedListener
from ._wind_down import PROBE_PATHS, Probes, Requests, WindDown

__all__ = ["run"]


class _Shared:
    """Gives a shared listener the interface of gunicorn's sockets."""

    def __init__(self, shared: SharedListener) -> None:
        self.sock = shared

    def get_backlog(self) -> int:
        """Returns -1, which means unknown."""
        return -1

    def __getattr__(self, name: str) -> Any:
        return getattr(self.sock, name)

    def __str__(self) -> str:
        host, port = self.sock.address
        return f"gossip://[{host}]:{port}" if ":" in host else f"gossip://{host}:{port}"


class _WorkerRequests:
    """The requests of a worker, whose times the arbiter reads from shared memory."""

    def __init__(self, probes: Probes) -> None:
        self._probes = probes
        self._requests = Requests()
        self._lock = Lock()
        self.times = memoryview(mmap.mmap(-1, 16)).cast("d")
        self.is_stopping = mmap.mmap(-1, 1)
        self._publish()

    def begin(self, request: Any) -> None:
        """Records the start of a request."""
        if self.is_stopping[0]:
            # The client then asks its load balancer for another server.
            request.must_close = True
        if self._probes.include(request.method, request.path, dict(request.headers).get("USER-AGENT", "")):
            return
        with self._lock:
            self._requests.begin(id(request))
            self._publish()

    def end(self, request: object) -> None:
        """Records the end of a request."""
        with self._lock:
            self._requests.end(id(request))
            self._publish()

    def _publish(self) -> None:
        self.times[0], self.times[1] = self._requests.oldest, self._requests.latest


def _record_requests(cfg: Any, probes: Probes) -> None:
    """Gives each worker the attribute `gossip_requests`. The program's own hooks still run."""
    at_fork, at_begin, at_end = cfg.pre_fork, cfg.pre_request, cfg.post_request

    def pre_fork(arbiter: Any, worker: Any) -> None:
        worker.gossip_requests = _WorkerRequests(probes)
        at_fork(arbiter, worker)

    def pre_request(worker: Any, request: Any) -> None:
        worker.gossip_requests.begin(request)
        at_begin(worker, request)

    def post_request(worker: Any, request: Any, environ: Any, response: Any) -> None:
        worker.gossip_requests.end(request)
        at_end(worker, request, environ, response)

    for hook in (pre_fork, pre_request, post_request):
        cfg.set(hook.__name__, hook)


class _Application(BaseApplication):  # type: ignore[misc,unused-ignore]
    def __init__(self, app: Callable[..., Any], options: dict[str, Any], probes: Probes) -> None:
        self._probes = probes
        self._app = app
        self._options = options
        super().__init__()

    def load_config(self) -> None:
        for name, value in self._options.items():
            self.cfg.set(name, value)
        # With this, each worker would bind a socket of its own instead of using the listener.
        self.cfg.set("reuse_port", False)
        _record_requests(self.cfg, self._probes)

    def load(self) -> Callable[..., Any]:
        return self._app


class _Arbiter(Arbiter):  # type: ignore[misc,unused-ignore]
    """An arbiter that waits for its clients to go, and hands over their connections, before it stops its workers."""

    def __init__(self, app: BaseApplication, listener: Listener) -> None:
        super().__init__(app)
        self._listener = listener
        self._process = os.getpid()
        self._wind_down: WindDown | None = None
        self._passed_on = Event()
        self._ended = Event()
        self._shared = listener._share(self._end)
        # With a timeout from `socket.setdefaulttimeout`, `_is_empty` would wait, and then raise.
        self._shared.settimeout(None)
        self.__dict__["LISTENERS"] = [_Shared(self._shared)]

    def _end(self) -> None:
        """The listener is closed, and its connections are on their way to the workers."""
        if not self._passed_on.is_set() and not self._ended.is_set():
            self._passed_on.set()
            os.kill(self._process, signal.SIGTERM)
        # Workers log errors if they notice the end before the arbiter stops them.
        self._ended.wait()

    def handle_term(self) -> None:
        """Begins the wind-down. Until it is over, the arbiter replaces workers, which systemd signals too."""
        if self._wind_down is None:
            self._wind_down = WindDown(self._listener, self.cfg.graceful_timeout)

    def manage_workers(self) -> None:
        """Called after each signal, and every second. `StopIteration` ends gunicorn's loop."""
        if self._wind_down is not None:
            times = []
            workers: list[Any] = list(self.WORKERS.values())
            for worker in workers:
                worker.gossip_requests.is_stopping[0] = True
                times.append(worker.gossip_requests.times)
            oldest = min((each[0] for each in times), default=inf)
            latest = max((each[1] for each in times), default=-inf)
            has_queued = not self._shared._is_empty()
            if self._passed_on.is_set() or self._wind_down.is_over(oldest, latest, has_queued=has_queued):
                raise StopIteration
        super().manage_workers()

    def stop(self, graceful: bool = True) -> None:
        """Ends the workers."""
        if graceful and self.LISTENERS:
            wind_down = self._wind_down
            if wind_down is None or self._passed_on.is_set() or not wind_down.refuse_clients():
                self._listener.close()
            limit = self.cfg.graceful_timeout if wind_down is None else max(1.0, wind_down.left())
            deadline = monotonic() + limit
            while self.WORKERS and monotonic() < deadline:
                if self._passed_on.is_set() and self._shared._is_empty():
                    break
                sleep(0.02)
            # gunicorn waits for the workers next, and has one time limit for all.
            self.cfg.set("graceful_timeout", max(1, round(deadline - monotonic())))
        super().stop(graceful)

    def run(self) -> None:
        """Runs until a signal or the end of the listener."""
        try:
            super().run()
        finally:
            self._ended.set()


def run(
    app: Callable[..., Any], listener: Listener, *, probe_paths: Collection[str] = PROBE_PATHS, **options: Any
) -> None:
    """Serves a WSGI application with worker processes, until a signal arrives or the listener or its node is closed.

    `options` are gunicorn's settings, such as `workers=4`, or `certfile` and `keyfile` for TLS. `bind` and `reuse_port`
    have no effect. Raises `ValueError` for worker classes other than `sync` and `gthread`. Call it in the main thread.

    The workers are forked, so views can't use the listener's node or its pools: that raises `ForkedError`.

    After SIGTERM it goes on until its clients have gone, at most for `graceful_timeout`, while the node stays a
    reachable member. Like gunicorn, it ends with `SystemExit`, also in each worker.

    Health checks don't count as clients. They are known by `probe_paths`, or by user agents such as the kubelet's.
    """
    check_plain(listener, "certfile and keyfile")
    application = _Application(app, options, Probes(probe_paths))
    for name in ("ssl_context", "cert_reqs", "ca_certs"):
        if options.get(name) and not application.cfg.is_ssl:
            raise ValueError(f"{name} is set, but without certfile gunicorn would serve without TLS; set certfile")
    _check_worker_class(options.get("worker_class", "sync"))
    _Arbiter(application, listener).run()


def _check_worker_class(name: object) -> None:
    """Other workers accept from the file descriptor, which never has a connection."""
    refusal = ValueError(
        f"worker_class {name!r} cannot serve a listener; use sync or gthread, or gossip.contrib.uvicorn for ASGI"
    )
    try:
        worker_class = load_class(name)
    except Exception as error:
        raise refusal from error
    if not (isinstance(worker_class, type) and issubclass(worker_class, SyncWorker | ThreadWorker)):
        raise refusal

"""Runs gunicorn on the gossip port.

The node runs in the arbiter, which passes connections to the workers. Workers are forked, so using the node in one
raises `ForkedError`.
"""

import os
import signal
from collections.abc import Callable
from contextlib import suppress
from threading import Event
from time import sleep
from typing import Any

from gunicorn.app.base import BaseApplication
from gunicorn.arbiter import Arbiter

from .._listener import Listener, check_plain
from .._share import SharedListener
from .._wait import monotonic
from ..errors import GossipError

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


class _Application(BaseApplication):  # type: ignore[misc,unused-ignore]
    def __init__(self, app: Callable[..., Any], options: dict[str, Any]) -> None:
        self._app = app
        self._options = options
        super().__init__()

    def load_config(self) -> None:
        for name, value in self._options.items():
            self.cfg.set(name, value)
        # With this, each worker would bind a socket of its own instead of using the listener.
        self.cfg.set("reuse_port", False)

    def load(self) -> Callable[..., Any]:
        return self._app


class _Arbiter(Arbiter):  # type: ignore[misc,unused-ignore]
    """An arbiter that stops accepting, and hands over the accepted connections, before it stops its workers."""

    def __init__(self, app: BaseApplication, listener: Listener) -> None:
        super().__init__(app)
        self._listener = listener
        self._process = os.getpid()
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

    def stop(self, graceful: bool = True) -> None:
        """Ends the workers."""
        if graceful and self.LISTENERS:
            # The program ends with the workers, so the node may refuse new clients.
            with suppress(GossipError):
                (self._listener._stop_accepting() or self._listener.close)()
            deadline = monotonic() + self.cfg.graceful_timeout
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


def run(app: Callable[..., Any], listener: Listener, **options: Any) -> None:
    """Serves a WSGI application with worker processes, until a signal arrives or the listener or its node is closed.

    `options` are gunicorn's settings, such as `workers=4`, or `certfile` and `keyfile` for TLS. `bind` and `reuse_port`
    have no effect. The worker classes `sync` and `gthread` are supported. Call it in the main thread. Like gunicorn, it
    ends with `SystemExit`, also in each worker.
    """
    check_plain(listener, "certfile and keyfile")
    application = _Application(app, options)
    for name in ("ssl_context", "cert_reqs", "ca_certs"):
        if options.get(name) and not application.cfg.is_ssl:
            raise ValueError(f"{name} is set, but without certfile gunicorn would serve without TLS; set certfile")
    _Arbiter(application, listener).run()

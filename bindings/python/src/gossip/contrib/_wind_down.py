"""When a server that has been told to stop closes its listener.

Members and clients connect to the same port, so the port can't refuse clients and stay reachable. A server therefore
keeps serving until its clients have gone, and closes only its listener. If they keep coming, their load balancer is
waiting for a refused connection, and the port has to close before the last requests have ended.

Health checks go on for as long as the process runs, so they don't count as clients. A WebSocket or an event stream
may never end either, so it counts only until the load balancers have noticed. Its client then reconnects elsewhere.
"""

from collections.abc import Collection, Hashable
from contextlib import suppress
from math import inf

from .._base.wait import monotonic
from .._port.listener import Listener
from ..errors import GossipError

__all__ = ["PROBE_PATHS", "Probes", "Requests", "WindDown"]

QUIET = 1.0
"""Seconds without a new request after which the clients count as gone."""

PATIENCE = 3.0
"""Seconds that load balancers get to notice the stop. Requests that begin later don't keep the port open."""

EARLIER_REQUESTS = 10.0
"""The most seconds for which a long request, such as a download, keeps the port open while clients arrive."""

PROBE_PATHS = ("/healthz", "/livez", "/readyz", "/health", "/health/live", "/health/ready", "/ready")

PROBE_AGENTS = ("kube-probe/", "ELB-HealthChecker/", "GoogleHC/", "Envoy/HC", "Consul Health Check", "Prometheus/")


class Probes:
    """Recognises the requests of health checks and of monitoring."""

    def __init__(self, paths: Collection[str]) -> None:
        if isinstance(paths, str) or not all(isinstance(path, str) and path.startswith("/") for path in paths):
            raise ValueError(f"probe_paths is {paths!r}, must be a list of paths such as ['/readyz']")
        self._paths = frozenset(paths)

    def include(self, method: str, path: str, user_agent: str) -> bool:
        """Whether a request is one of them."""
        # HAProxy's default check.
        if (method, path, user_agent) == ("OPTIONS", "/", ""):
            return True
        return method in ("GET", "HEAD", "OPTIONS") and (path in self._paths or user_agent.startswith(PROBE_AGENTS))


class Requests:
    """The times of a server's requests, without probes."""

    def __init__(self) -> None:
        self._running: dict[Hashable, float] = {}
        self.latest = -inf

    @property
    def oldest(self) -> float:
        """The start of the oldest running request, or infinity."""
        return next(iter(self._running.values()), inf)

    def begin(self, request: Hashable) -> None:
        """Records the start of a request."""
        self._running[request] = self.latest = monotonic()

    def end(self, request: Hashable) -> None:
        """Records the end of a request."""
        self._running.pop(request, None)


class WindDown:
    """The time from the order to stop until the listener is closed. `limit` is for the whole stop, in seconds."""

    def __init__(self, listener: Listener, limit: float | None) -> None:
        now = monotonic()
        self._listener = listener
        self._deadline = inf if limit is None else now + limit
        self._noticed = now + min(PATIENCE, (self._deadline - now) / 2)
        # The other half of the limit is for the requests that begin meanwhile.
        self._closing = now + min(EARLIER_REQUESTS, (self._deadline - now) / 2)
        self._is_quiet = False

    def is_over(self, oldest: float, latest: float, *, has_queued: bool = False, has_streams: bool = False) -> bool:
        """Whether to close the listener now. The times are those of `Requests`; a queued connection may be a probe."""
        now = monotonic()
        has_clients = now - latest < QUIET
        self._is_quiet = not (has_clients or has_queued or self._listener.pending)
        if now >= self._deadline:
            return True
        if self._is_quiet:
            return oldest == inf and not (has_streams and now < self._noticed)
        return has_clients and min(now, oldest) > self._noticed or now > self._closing

    def left(self) -> float:
        """The seconds that remain of the limit."""
        return max(0.0, self._deadline - monotonic())

    def refuse_clients(self) -> bool:
        """Closes the port if clients are still coming. Returns false if the server has to close its listener."""
        # On inherited sockets, new connections then wait for the next process.
        if (not self._is_quiet or self._listener._is_inherited) and (stop := self._listener._stop_accepting()):
            with suppress(GossipError):
                stop()
                return True
        return False

"""When a server that has been told to stop closes its listener.

Members and clients connect to the same port, so the port can't refuse clients and stay reachable. A server therefore
keeps serving until its clients have gone, and closes only its listener. If they keep coming, their load balancer is
waiting for a refused connection, and the port has to close before the last requests have ended.

Health checks go on for as long as the process runs, so they don't count as clients.
"""

from collections.abc import Hashable
from contextlib import suppress
from math import inf

from .._listener import Listener
from .._wait import monotonic
from ..errors import GossipError

__all__ = ["Requests", "WindDown", "is_probe"]

QUIET = 1.0
"""Seconds without a new request after which the clients count as gone."""

PATIENCE = 3.0
"""Seconds that load balancers get to notice the stop. Requests that begin later don't keep the port open."""

WITHOUT_LIMIT = 10.0
"""If the stop has no limit: the most seconds for which a long request keeps the port open while clients arrive."""

MARGIN = 2.0
"""Seconds before the limit at which the port closes at the latest, even if all requests are short."""

PROBE_PATHS = frozenset(("/healthz", "/livez", "/readyz", "/health", "/ready", "/metrics"))

PROBE_AGENTS = ("kube-probe/", "ELB-HealthChecker/", "GoogleHC/", "Envoy/HC", "Consul Health Check", "Prometheus/")


def is_probe(path: str, user_agent: str) -> bool:
    """Whether a request comes from a health check or from monitoring."""
    return path in PROBE_PATHS or user_agent.startswith(PROBE_AGENTS)


class Requests:
    """The times of a server's requests, without probes."""

    def __init__(self) -> None:
        self._running: dict[Hashable, float] = {}
        self.latest = -inf
        self.longest = 0.0

    @property
    def oldest(self) -> float:
        """The start of the oldest running request, or infinity."""
        return next(iter(self._running.values()), inf)

    def begin(self, request: Hashable) -> None:
        """Records the start of a request."""
        self._running[request] = self.latest = monotonic()

    def end(self, request: Hashable) -> None:
        """Records the end of a request."""
        self.longest = max(self.longest, monotonic() - self._running.pop(request, inf))


class WindDown:
    """The time from the order to stop until the listener is closed. `limit` is for the whole stop, in seconds."""

    def __init__(self, listener: Listener, limit: float | None) -> None:
        now = monotonic()
        self._listener = listener
        self._deadline = inf if limit is None else now + limit
        self._noticed = now + min(PATIENCE, (self._deadline - now) / 2)
        self._began = now
        self._is_quiet = False

    def is_over(self, oldest: float, latest: float, longest: float, *, has_queued: bool = False) -> bool:
        """Whether to close the listener now. The times are those of `Requests`; a queued connection may be a probe."""
        now = monotonic()
        has_clients = now - latest < QUIET
        self._is_quiet = not (has_clients or has_queued or self._listener.pending)
        if now >= self._deadline:
            return True
        if self._is_quiet:
            return oldest == inf
        return has_clients and min(now, oldest) > self._noticed or now > self._last_admission(longest)

    def _last_admission(self, longest: float) -> float:
        """The latest time at which a new request can still be expected to end within the limit."""
        if self._deadline == inf:
            return self._began + WITHOUT_LIMIT
        return self._deadline - min(MARGIN + 2 * longest, (self._deadline - self._began) / 2)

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

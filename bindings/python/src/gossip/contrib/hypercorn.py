"""Runs hypercorn on the gossip port, with asyncio's own loop."""

import socket

import hypercorn.config

from ..aio import AnyListener
from ..aio._queues import socket_without_tls

__all__ = ["Config"]


class Config(hypercorn.config.Config):  # type: ignore[misc,unused-ignore]
    """A configuration for `hypercorn.asyncio.serve` that uses a listener instead of `bind`.

    `settings` are hypercorn's attributes. With `certfile` and `keyfile`, it serves only TLS, and offers HTTP/2.
    """

    def __init__(self, listener: AnyListener, **settings: object) -> None:
        super().__init__()
        self._listener: socket.socket = socket_without_tls(listener, "certfile and keyfile")
        for name, value in settings.items():
            # hypercorn would ignore it, and a misspelt `certfile` would turn TLS off.
            if not hasattr(hypercorn.config.Config, name):
                raise TypeError(f"hypercorn has no setting {name!r}; check its spelling")
            setattr(self, name, value)

    def create_sockets(self) -> hypercorn.config.Sockets:
        """Returns the listener. Raises `ValueError` if the settings for TLS are incomplete."""
        if self.ssl_enabled:
            return hypercorn.config.Sockets([self._listener], [], [])
        if self.certfile or self.keyfile or self.ca_certs or self.verify_mode:
            raise ValueError("hypercorn would serve without TLS; set both certfile and keyfile")
        return hypercorn.config.Sockets([], [self._listener], [])

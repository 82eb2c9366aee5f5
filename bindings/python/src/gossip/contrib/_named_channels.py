"""Named channels, such as those of `manage.py runworker`. Each message goes to one of the processes that receive.

A publication would reach all of them, so a named channel is a topic, and a message is a call.
"""

import logging
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from threading import RLock

from .._base.wait import monotonic
from .._pools.request_server import RequestServer
from .._values.types import Message
from ..errors import Declined, NotTakenError, Refusal, RegistrationError, RequestError
from ._mailboxes import Mailboxes, is_named
from ._worker_node import WorkerNode

__all__ = ["NamedChannels"]

CALL_TIMEOUT = 3.0
"""Seconds that a message waits for a worker, and for its confirmation."""

IDLE = 10.0
"""Seconds after its last `receive` at which a process counts as busy, and leaves a channel to its other workers."""

ANNOUNCED = 32
"""The most topics that a node announces. It serves further ones without an error, but no sender finds them."""

_FULL = (Refusal.DECLINED, Refusal.TOPIC_FULL, Refusal.QUEUE_FULL, Refusal.BACKLOG)
"""The refusals of workers that have no room. The others mean that there is no worker at the moment."""


class NamedChannels:
    """Serves the channels from which this process receives, and holds messages for channels that have no worker."""

    def __init__(self, node: WorkerNode, boxes: Mailboxes, prefix: str, log: logging.Logger) -> None:
        self._node, self._boxes, self._prefix, self._log = node, boxes, prefix, log
        # Reentrant, because the garbage collector can end an abandoned `receiving` in a thread that holds the lock.
        self._lock = RLock()
        self._servers: dict[str, RequestServer] = {}
        self._receivers: Counter[str] = Counter()
        self._received_at: dict[str, float] = {}
        self._forwarding: str | None = None

    @contextmanager
    def receiving(self, channel: str) -> Iterator[None]:
        """Makes this process a worker of the channel."""
        with self._lock:
            # Already at half of the limit, because the application may serve topics in the same pool.
            if channel not in self._receivers and len(self._receivers) >= ANNOUNCED // 2:
                for idle in self._idle_for(IDLE):
                    self._forget(idle)
            self._serve(channel)
            self._receivers[channel] += 1
        try:
            yield
        finally:
            with self._lock:
                self._receivers[channel] -= 1
                self._received_at[channel] = monotonic()

    def send(self, channel: str, data: bytes) -> bool:
        """Passes a message to a worker, or holds it if there is none. Returns false if there is no room. It blocks."""
        # A message must not overtake those that are held.
        is_held = channel not in self._servers and (self._boxes.count(channel) or self._forwarding == channel)
        if not is_held:
            try:
                self._call(channel, data)
            except NotTakenError as error:
                if error.reason in _FULL:
                    return False
            else:
                return True
        return self._boxes.offer(channel, data)

    def tend(self) -> None:
        """Stops serving idle channels, and passes held messages to the workers that have appeared."""
        with self._lock:
            is_crowded = len(self._receivers) > ANNOUNCED
            for channel in self._idle_for(IDLE if is_crowded else max(IDLE, self._boxes.limits.expiry)):
                self._forget(channel)
            for channel in self._idle_for(IDLE):
                self._serve_if_last(channel)
        self._forward_held()

    def close(self) -> None:
        """Stops serving, and passes the queued messages to other workers."""
        with self._lock:
            servers, self._servers = self._servers, {}
        for server in servers.values():
            server.close()
        try:
            self._forward_held()
        finally:
            for channel in filter(is_named, self._boxes.channels()):
                text = "dropped %d messages for the channel %r, because no worker took them; check that one runs"
                self._log.warning(text, self._boxes.count(channel), channel)

    def _idle_for(self, seconds: float) -> list[str]:
        since = monotonic() - seconds
        return [name for name, at in self._received_at.copy().items() if at < since and not self._receivers[name]]

    def _serve(self, channel: str) -> None:
        def accept(request: Message) -> bytes:
            if not self._boxes.offer(channel, request.data):
                raise Declined("the channel is full")
            return b""

        if channel not in self._servers:
            self._servers[channel] = self._node.pool().serve(self._prefix + channel, accept)

    def _serve_if_last(self, channel: str) -> None:
        """If all workers are busy, one of them must queue the messages, because their senders may exit."""
        pool = self._node.pool()
        if any(member.name != pool.local_node.name for member in pool.servers(self._prefix + channel)):
            return self._stop_serving(channel)
        with suppress(RegistrationError):
            self._serve(channel)

    def _stop_serving(self, channel: str) -> None:
        if (server := self._servers.pop(channel, None)) is not None:
            server.close()

    def _forget(self, channel: str) -> None:
        del self._received_at[channel], self._receivers[channel]
        self._stop_serving(channel)

    def _forward_held(self) -> None:
        for channel in filter(is_named, self._boxes.channels()):
            if channel not in self._servers and self._node.pool().servers(self._prefix + channel):
                self._forwarding = channel
                try:
                    self._forward(channel)
                finally:
                    self._forwarding = None

    def _forward(self, channel: str) -> None:
        while (message := self._boxes.take(channel)) is not None:
            try:
                self._call(channel, message[1])
            except NotTakenError:
                return self._boxes.put_back(channel, message)
            except (OSError, RequestError) as error:
                # It isn't repeated, because Channels promises that a message arrives at most once.
                text = "a message for the channel %r may have been lost: %s; check its workers"
                return self._log.warning(text, channel, error)

    def _call(self, channel: str, data: bytes) -> None:
        self._node.sending_pool().call(self._prefix + channel, data, timeout=CALL_TIMEOUT)

"""A channel layer's part in one process: its publications, and the threads that handle those of other processes."""

import logging
import os
from collections import Counter
from threading import Event, Lock, Thread

from .._lifecycle import call_before_leave, cancel_before_leave
from .._publications import Publication
from .._signal_mask import with_signals_blocked
from .._wait import monotonic
from ..errors import ClosedError
from ._mailboxes import Mailboxes
from ._named_channels import NamedChannels
from ._worker_node import Publications, WorkerNode

__all__ = ["LayerProcess"]

SWEEP = 1.0
"""Seconds between the removals of expired messages."""

QUIET = 60.0
"""Seconds between warnings about dropped messages. A consumer that has crashed stays in its groups for a day."""

_LOST = (
    "messages from other processes may have been lost; "
    "look for one that was killed, frozen or cut off, or has another key"
)


class LayerProcess:
    """Only the process that has created a channel knows its groups, so no state outlives a process.

    A subject is `PREFIX:ORIGIN:ACTION:NAME`. The origin identifies the sender, which has already applied the action.

    | action | name | data |
    | --- | --- | --- |
    | `send` | channel | message |
    | `group` | group | message |
    | `add`, `discard` | channel | group |
    | `flush` | | |
    """

    def __init__(self, node: WorkerNode, boxes: Mailboxes, prefix: str, log: logging.Logger) -> None:
        self.node, self.boxes = node, boxes
        self.origin = os.urandom(8).hex()
        self.named = NamedChannels(node, boxes, f"{prefix}:", log)
        self.is_listening = False
        self._prefix, self._log = f"{prefix}:", log
        self._process = os.getpid()
        self._lock = Lock()
        self._closing = Event()
        self._sweeper: Thread | None = None
        self._dropped: Counter[str] = Counter()

    def owns(self, channel: str) -> bool:
        """Whether this process has created the channel."""
        return f".{self.origin}!" in channel

    async def publish(self, action: str, name: str = "", data: bytes = b"") -> None:
        """Makes the other processes apply an action."""
        await self.node.publish_async(f"{self._prefix}{self.origin}:{action}:{name}", data)

    def listen(self) -> None:
        """Subscribes to the other processes. It blocks."""
        with self._lock:
            if not self.is_listening:
                subscription = self.node.subscribe(self._prefix, prefix=True)
                reader = Thread(target=self._read, args=(subscription,), name="gossip-channels", daemon=True)
                with_signals_blocked(reader.start)
                self.is_listening = True
        self.start_sweeping()

    def start_sweeping(self) -> None:
        """Must be called before a message is queued. It blocks."""
        self.node.pool()
        with self._lock:
            if self._sweeper is None:
                self._sweeper = Thread(target=self._sweep, name="gossip-expiry", daemon=True)
                with_signals_blocked(self._sweeper.start)
                # After the node has opened, so that this runs before the node closes.
                call_before_leave(self.close)

    def close(self) -> None:
        """Passes on or reports the messages for workers, delivers the publications, and leaves."""
        # A forked child inherits the registration with `atexit`.
        if os.getpid() != self._process:
            return
        cancel_before_leave(self.close)
        self._closing.set()
        try:
            if self._sweeper is not None:
                self._sweeper.join()
                self.named.close()
        except ClosedError:
            pass  # The application has shut its pool down first.
        finally:
            self.node.close()
            self.boxes.close()
            self._dropped += self.boxes.sweep()
            self._report_drops()

    def _read(self, subscription: Publications) -> None:
        for event in subscription:
            if not isinstance(event, Publication):
                self._log.warning(_LOST)
                self.boxes.report_loss()
                continue
            try:
                self._apply(event)
            except ValueError:
                text = "dropped an invalid publication from %r; check that only Channels uses the prefix %r"
                self._log.warning(text, event.sender, self._prefix)
        self._closing.set()
        self.boxes.close()

    def _apply(self, publication: Publication) -> None:
        origin, action, name = publication.subject.removeprefix(self._prefix).split(":")
        if origin == self.origin:
            return
        match action:
            case "group":
                self.boxes.put_group(name, publication.data)
            case "send" if self.owns(name):
                self.boxes.put(name, publication.data)
            case "add" if self.owns(name):
                self.boxes.add(publication.data.decode(), name)
            case "discard":
                self.boxes.discard(publication.data.decode(), name)
            case "flush":
                self.boxes.clear()
            case _:
                pass

    def _sweep(self) -> None:
        quiet_until = monotonic()
        while not self._closing.wait(SWEEP):
            self._dropped += self.boxes.sweep()
            if abandoned := self._dropped.pop("abandoned", 0):
                self._log.debug("dropped %d messages for consumers that had ended", abandoned)
            if self._dropped and monotonic() >= quiet_until:
                quiet_until = monotonic() + QUIET
                self._report_drops()
            try:
                self.named.tend()
                if self.named.is_holding():
                    self.node.replace_missing_seed()
            except ClosedError:
                return

    def _report_drops(self) -> None:
        dropped, self._dropped = self._dropped, Counter()
        if dropped["full"]:
            text = "dropped %d messages because their channels were full; raise capacity, or make the consumers faster"
            self._log.warning(text, dropped["full"])
        if dropped["expired"]:
            text = "dropped %d messages that had expired; check that workers run, and consumers leave their groups"
            self._log.warning(text, dropped["expired"])

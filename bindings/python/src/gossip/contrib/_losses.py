"""Tells the operator and the consumers of a channel layer that messages from other processes may be missing."""

import logging
from threading import Lock, Timer

from .._process.signal_mask import with_signals_blocked
from ._mailboxes import Mailboxes

__all__ = ["Losses"]

GATHER = 0.1
"""Seconds for which reports of a gap count as one. The subscription of each group makes its own."""

_GAP = (
    "messages from other processes may have been lost; "
    "look for one that was killed, frozen or cut off, or has another key"
)


class Losses:
    """The thread that reads the publications reports to it."""

    def __init__(self, boxes: Mailboxes, log: logging.Logger) -> None:
        self._boxes, self._log = boxes, log
        self._lock = Lock()
        self._timer: Timer | None = None
        self._is_closed = False

    def on_gap(self) -> None:
        """A subscription has missed publications."""
        with self._lock:
            if self._timer is None and not self._is_closed:
                timer = Timer(GATHER, self._report_gap)
                timer.name, timer.daemon = "gossip-losses", True
                with_signals_blocked(timer.start)
                self._timer = timer

    def on_late_add(self, channel: str) -> None:
        """Another process has stopped waiting for its `group_add`, so the channel may have missed messages."""
        text = "added the channel %r to a group late, so it may have missed messages; check why this process was slow"
        self._log.warning(text, channel)
        self._boxes.report_loss(channel)

    def close(self) -> None:
        """Waits for the last report."""
        with self._lock:
            self._is_closed, timer = True, self._timer
        if timer is not None:
            timer.join()

    def _report_gap(self) -> None:
        with self._lock:
            self._timer = None
        self._log.warning(_GAP)
        self._boxes.report_loss()

"""The subscriptions of a process to the groups in which it has channels."""

import time
from itertools import count
from threading import Lock

from .._pools.pool import Pool
from ._mailboxes import Mailboxes
from ._worker_node import Publications

__all__ = ["GroupSubscriptions"]

BATCH = 64
"""So many subscriptions end in one step, during which an event loop may be waiting in `add`."""

PAUSE = 0.001
"""Seconds between two steps. Python's locks aren't fair, so a waiting thread needs a pause to get its turn."""


class GroupSubscriptions:
    """They all fill one queue, so the messages of a sender keep their order across groups."""

    def __init__(self, pool: Pool, queue: Publications, boxes: Mailboxes, prefix: str) -> None:
        self._pool, self._queue, self._boxes, self._prefix = pool._core, queue._queue, boxes, prefix
        # It is held while a subscription begins or ends. Two for one group would deliver its messages twice.
        self._lock = Lock()
        self._tags: dict[str, int] = {}
        self._new_tags = count(1)

    def add(self, group: str, channel: str) -> None:
        """Adds a channel to a group. For a new group it waits for the node's thread, but never for the network."""
        with self._lock:
            if group not in self._tags:
                self._tags[group] = self.subscribe(f"{self._prefix}{group}/")
            self._boxes.add(group, channel)

    def subscribe(self, prefix: str) -> int:
        """Adds a subscription to the queue, and returns its tag."""
        tag = next(self._new_tags)
        try:
            self._pool.run(self._queue.subscribe(prefix, True, tag), None)
        except KeyboardInterrupt:
            # It may have begun nevertheless.
            self._pool.end_subscriptions(self._queue, [tag])
            raise
        return tag

    def end_unused(self) -> None:
        """Ends the subscriptions of the groups that have no channel here."""
        unused = [group for group in list(self._tags) if not self._boxes.has_members(group)]
        for start in range(0, len(unused), BATCH):
            with self._lock:
                groups = [group for group in unused[start : start + BATCH] if not self._boxes.has_members(group)]
                self._pool.end_subscriptions(self._queue, [self._tags.pop(group) for group in groups])
            time.sleep(PAUSE)

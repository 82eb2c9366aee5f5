"""The queued messages and the groups of the channels in one process."""

import asyncio
from collections import Counter, defaultdict, deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from threading import RLock

from .._base.wait import monotonic
from ..errors import ClosedError

__all__ = ["LOST_GROUP", "Limits", "Mailboxes", "is_named"]

LOST_GROUP = "gossip.lost"
"""The channels in this group receive `{"type": "gossip.lost"}` after they may have missed a message."""

BURST = 1.0
"""Seconds for which a channel may exceed its capacity. Senders don't wait for a broker, so they outrun any consumer."""

ABANDONED = 600.0
"""Seconds after its last message has expired at which a consumer without groups counts as ended, rather than slow."""


def is_named(channel: str) -> bool:
    """Whether any process may receive from the channel. The others belong to the process that has created them."""
    return "!" not in channel


@dataclass(frozen=True)
class Limits:
    """The number of messages that a channel holds, and the seconds for which messages and memberships last."""

    capacity: Callable[[str], int]
    expiry: float
    group_expiry: float


@dataclass
class _Mailbox:
    messages: deque[tuple[float, bytes]] = field(default_factory=deque)
    """Each with the time at which it expires."""
    waiters: list[asyncio.Future[None]] = field(default_factory=list)


class Mailboxes:
    """Any thread may add messages, and tasks of any event loop may wait for them.

    Channels never says that a channel has ended. So a mailbox exists only while it has messages or waiting tasks.
    """

    def __init__(self, limits: Limits, lost_notice: bytes) -> None:
        self.limits, self._notice = limits, lost_notice
        # Reentrant, because the garbage collector can end an abandoned `get` in a thread that holds the lock.
        self._lock = RLock()
        self._boxes: dict[str, _Mailbox] = {}
        self._groups: dict[str, dict[str, float]] = {}
        self._dropped: Counter[str] = Counter()
        # For each channel, the number of expired messages that aren't counted yet, and the time of the last one.
        self._expired: dict[str, tuple[int, float]] = {}
        self._is_closed = False

    def offer(self, channel: str, data: bytes) -> bool:
        """Queues a message, unless the channel is full."""
        with self._lock:
            self._expire(channel)
            if self.count(channel) >= self.limits.capacity(channel):
                return False
            self._append(channel, data)
            return True

    def put(self, channel: str, data: bytes) -> None:
        """Queues a message, or drops it if the channel is full and its oldest message has waited for `BURST`."""
        with self._lock:
            if self.offer(channel, data):
                return
            if self.count(channel) and monotonic() < self._boxes[channel].messages[0][0] - self.limits.expiry + BURST:
                self._append(channel, data)
            else:
                self._dropped["full"] += 1
                self._notify(channel)

    def put_group(self, group: str, data: bytes) -> None:
        """Queues a message for each channel of a group."""
        with self._lock:
            now = monotonic()
            message = now + self.limits.expiry, data
            waiters: list[asyncio.Future[None]] = []
            for channel, end in self._groups.get(group, {}).items():
                if end <= now:
                    continue
                box = self._boxes.get(channel)
                if box is None or box.messages or not box.waiters:
                    self.put(channel, data)
                    continue
                # The usual case: an idle consumer, whose empty mailbox needs no checks.
                box.messages.append(message)
                waiters += box.waiters
                box.waiters = []
            _wake_all(waiters)

    async def get(self, channel: str) -> bytes:
        """Waits for the next message. Cancelling the wait loses none."""
        while True:
            with self._lock:
                message = self.take(channel)
                if channel in self._expired:
                    self._dropped["expired"] += self._expired.pop(channel)[0]
                if message is not None:
                    return message[1]
                if self._is_closed:
                    raise ClosedError("the channel layer is closed")
                if (box := self._boxes.get(channel)) is None:
                    box = self._boxes[channel] = _Mailbox()
                box.waiters.append(waiter := asyncio.get_running_loop().create_future())
            try:
                await waiter
            except BaseException:
                with self._lock, suppress(ValueError):
                    box.waiters.remove(waiter)
                raise

    def take(self, channel: str) -> tuple[float, bytes] | None:
        """Removes the next message, and returns it with the time at which it expires."""
        with self._lock:
            if (box := self._boxes.get(channel)) is None or not box.messages:
                return None
            if box.messages[0][0] <= monotonic():
                self._expire(channel)
            return box.messages.popleft() if box.messages else None

    def put_back(self, channel: str, message: tuple[float, bytes]) -> None:
        """Undoes `take`."""
        with self._lock:
            box = self._boxes.setdefault(channel, _Mailbox())
            box.messages.appendleft(message)
            _wake(box)

    def count(self, channel: str) -> int:
        """Returns the number of queued messages."""
        box = self._boxes.get(channel)
        return 0 if box is None else len(box.messages)

    def has_mailbox(self, channel: str) -> bool:
        """Whether the channel has had a message or a waiting task since the last sweep."""
        return channel in self._boxes

    def channels(self) -> list[str]:
        """Returns the channels that have queued messages."""
        with self._lock:
            return [channel for channel, box in self._boxes.items() if box.messages]

    def add(self, group: str, channel: str) -> None:
        """Adds a channel to a group, or renews its membership."""
        with self._lock:
            self._groups.setdefault(group, {})[channel] = monotonic() + self.limits.group_expiry

    def discard(self, group: str, channel: str) -> None:
        """Removes a channel from a group, if it is a member."""
        with self._lock:
            self._groups.get(group, {}).pop(channel, None)

    def has_members(self, group: str) -> bool:
        """Whether the group has a channel here. One whose membership has expired counts until the next sweep."""
        return bool(self._groups.get(group))

    def report_loss(self, only_to: str | None = None) -> None:
        """Notifies all channels of `LOST_GROUP`, or one of them."""
        with self._lock:
            for channel in self._groups.get(LOST_GROUP, {}) if only_to is None else [only_to]:
                self._notify(channel)

    def sweep(self) -> Counter[str]:
        """Frees everything that has expired. Returns the new drops: `full`, `expired` and `abandoned`."""
        with self._lock:
            for channel in self._boxes:
                self._expire(channel)
            self._boxes = {channel: box for channel, box in self._boxes.items() if box.messages or box.waiters}
            now = monotonic()
            for group, members in list(self._groups.items()):
                for channel in [channel for channel, end in members.items() if end <= now]:
                    del members[channel]
                if not members:
                    del self._groups[group]
            self._count_expired(now)
            dropped, self._dropped = self._dropped, Counter()
            return dropped

    def clear(self) -> None:
        """Forgets all messages and groups."""
        with self._lock:
            self._groups.clear()
            for box in self._boxes.values():
                box.messages.clear()

    def close(self) -> None:
        """Makes `get` raise `ClosedError` instead of waiting."""
        with self._lock:
            self._is_closed = True
            for box in self._boxes.values():
                _wake(box)

    def _append(self, channel: str, data: bytes) -> None:
        if (box := self._boxes.get(channel)) is None:
            box = self._boxes[channel] = _Mailbox()
        box.messages.append((monotonic() + self.limits.expiry, data))
        _wake(box)

    def _expire(self, channel: str) -> None:
        if (box := self._boxes.get(channel)) is None:
            return
        now, has_expired = monotonic(), False
        while box.messages and box.messages[0][0] <= now:
            has_expired = True
            if box.messages.popleft()[1] is not self._notice:
                self._expired[channel] = self._expired.get(channel, (0, now))[0] + 1, now
        if has_expired:
            self._notify(channel)

    def _count_expired(self, now: float) -> None:
        """A client that disconnects from a busy room leaves messages behind, which is normal."""
        if not self._expired:
            return
        in_groups = set[str]().union(*self._groups.values())
        for channel, (_, expired_at) in list(self._expired.items()):
            if is_named(channel) or channel in in_groups:
                self._dropped["expired"] += self._expired.pop(channel)[0]
            elif now >= expired_at + ABANDONED:
                self._dropped["abandoned"] += self._expired.pop(channel)[0]

    def _notify(self, channel: str) -> None:
        """Queues the notice even if the channel is full, but never twice in a row."""
        if channel in self._groups.get(LOST_GROUP, ()):
            if not self.count(channel) or self._boxes[channel].messages[-1][1] is not self._notice:
                self._append(channel, self._notice)


def _wake(box: _Mailbox) -> None:
    """Wakes all waiting tasks, because any of them may be cancelled before it runs."""
    if box.waiters:
        waiters, box.waiters = box.waiters, []
        _wake_all(waiters)


def _wake_all(waiters: list[asyncio.Future[None]]) -> None:
    """Wakes each event loop only once, because that costs a system call."""
    by_loop: defaultdict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] = defaultdict(list)
    for waiter in waiters:
        by_loop[waiter.get_loop()].append(waiter)
    for loop, of_loop in by_loop.items():
        if loop is asyncio._get_running_loop():
            _resolve(of_loop)
            continue
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(_resolve, of_loop)


def _resolve(waiters: list[asyncio.Future[None]]) -> None:
    for waiter in waiters:
        if not waiter.done():
            waiter.set_result(None)

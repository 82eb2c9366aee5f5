"""A channel layer's part in one process: its publications, and the threads that handle those of other processes."""

import logging
import os
from collections import Counter
from contextlib import suppress
from threading import Event, Lock, Thread
from zlib import crc32

from .._base.wait import monotonic
from .._process.lifecycle import call_before_leave, cancel_before_leave
from .._process.signal_mask import with_signals_blocked
from .._values.publications import Publication
from ..errors import ClosedError, GossipError
from ._group_subscriptions import GroupSubscriptions
from ._losses import Losses
from ._mailboxes import Mailboxes
from ._named_channels import NamedChannels
from ._worker_node import Publications, WorkerNode

__all__ = ["LayerProcess"]

SWEEP = 1.0
"""Seconds between the removals of expired messages and unused subscriptions."""

ADD_TIMEOUT = 3.0
"""Seconds within which a process confirms that it has added one of its channels to a group."""

OWNER_CHECK = 0.1
"""Seconds between the checks whether that process is still a member."""

QUIET = 60.0
"""Seconds between warnings about dropped messages. A consumer that has crashed stays in its groups for a day."""


class LayerProcess:
    """Only the process that has created a channel knows its groups, so no state outlives a process.

    Each subject begins with its receivers, so that publishers send it only to them. The origin identifies the sender,
    which has already applied the action. The address is part of the names of a process's channels.

    | subject after `PREFIX:` | data |
    | --- | --- |
    | `group/GROUP/ORIGIN` | message |
    | `process/ADDRESS/send/CHANNEL` | message |
    | `process/ADDRESS/add/CHANNEL` | group, a space and a token |
    | `reply/TOKEN`, which confirms `add` | |
    | `process/ADDRESS/late/CHANNEL`, if the sender no longer waits for that reply | |
    | `process/ADDRESS/discard/CHANNEL`, `processes/ORIGIN/discard/NAMED_CHANNEL` | group |
    | `processes/ORIGIN/flush/` | |
    """

    def __init__(self, node: WorkerNode, boxes: Mailboxes, prefix: str, log: logging.Logger) -> None:
        self.node, self.boxes = node, boxes
        self.address: str | None = None
        """The code of the node's name, and a random part. It is set when the process listens."""
        self.named = NamedChannels(node, boxes, f"{prefix}:", log)
        self._origin = os.urandom(8).hex()
        self._groups: GroupSubscriptions | None = None
        self._losses = Losses(boxes, log)
        self._prefix, self._log = f"{prefix}:", log
        self._process = os.getpid()
        self._lock = Lock()
        self._closing = Event()
        self._sweeper: Thread | None = None
        self._dropped: Counter[str] = Counter()

    @property
    def is_listening(self) -> bool:
        """Whether `listen` has succeeded."""
        return self.address is not None

    def owns(self, channel: str) -> bool:
        """Whether this process has created the channel."""
        return self.address is not None and f".{self.address}!" in channel

    async def tell_group(self, group: str, data: bytes) -> None:
        """Sends a message to the other processes that have channels in the group."""
        await self.node.publish_async(f"{self._prefix}group/{group}/{self._origin}", data)

    async def tell_owner(self, channel: str, action: str, data: bytes) -> None:
        """Makes the process that has created the channel apply an action."""
        await self.node.publish_async(self._owner_subject(channel, action), data)

    async def tell_all(self, action: str, channel: str = "", data: bytes = b"") -> None:
        """Makes all other processes apply an action."""
        await self.node.publish_async(f"{self._prefix}processes/{self._origin}/{action}/{channel}", data)

    def add(self, group: str, channel: str) -> None:
        """Adds a channel of this process, or a named one, to a group. The process must be listening."""
        assert self._groups is not None
        self._groups.add(group, channel)

    def add_elsewhere(self, group: str, channel: str) -> None:
        """Adds a channel of another process to a group, and waits until that process has subscribed. It blocks."""
        pool, token, owner = self.node.sending_pool(), os.urandom(8).hex(), _address_in(channel)
        with pool.subscribe(f"{self._prefix}reply/{token}") as replies:
            self.node.publish(self._owner_subject(channel, "add"), f"{group} {token}".encode())
            deadline = monotonic() + ADD_TIMEOUT
            # Sites store the names of channels, so the owner has often ended long ago.
            while monotonic() < deadline and any(owner.startswith(_code_of(member.name)) for member in pool):
                with suppress(TimeoutError):
                    if isinstance(replies.get(OWNER_CHECK), Publication):
                        return
        self.node.publish(self._owner_subject(channel, "late"), b"")

    def listen(self) -> None:
        """Subscribes to the other processes. It blocks."""
        with self._lock:
            if not self.is_listening:
                self._subscribe()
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
            self._losses.close()
            self.boxes.close()
            self._dropped += self.boxes.sweep()
            self._report_drops()

    def _owner_subject(self, channel: str, action: str) -> str:
        return f"{self._prefix}process/{_address_in(channel)}/{action}/{channel}"

    def _subscribe(self) -> None:
        subscription = self.node.subscribe(f"{self._prefix}processes/", prefix=True)
        pool = self.node.pool()
        address = _code_of(pool.local_node.name) + self._origin[:8]
        self._groups = GroupSubscriptions(pool, subscription, self.boxes, f"{self._prefix}group/")
        self._groups.subscribe(f"{self._prefix}process/{address}/")
        reader = Thread(target=self._read, args=(subscription,), name="gossip-channels", daemon=True)
        with_signals_blocked(reader.start)
        self.address = address

    def _read(self, subscription: Publications) -> None:
        for event in subscription:
            if not isinstance(event, Publication):
                with suppress(RuntimeError):  # The interpreter is exiting, and starts no thread.
                    self._losses.on_gap()
                continue
            try:
                self._apply(event)
            except (GossipError, RuntimeError) as error:
                # The node is leaving, or the interpreter starts no more threads.
                self._log.debug("could not confirm a group_add of %r: %s", event.sender, error)
            except ValueError:
                text = "dropped an invalid publication from %r; check that only Channels uses the prefix %r"
                self._log.warning(text, event.sender, self._prefix)
        self._closing.set()
        self.boxes.close()

    def _apply(self, publication: Publication) -> None:
        data = publication.data
        match publication.subject.removeprefix(self._prefix).split("/"):
            case ["group", _, origin] | ["processes", origin, _, _] if origin == self._origin:
                pass
            case ["group", group, _]:
                self.boxes.put_group(group, data)
            case ["process", _, "send", channel]:
                self.boxes.put(channel, data)
            case ["process", _, "add", channel]:
                group, token = data.decode().split(" ")
                self.add(group, channel)
                self.node.publish_soon(f"{self._prefix}reply/{token}", b"")
            case ["process", _, "late", channel]:
                self._losses.on_late_add(channel)
            case ["process" | "processes", _, "discard", channel]:
                self.boxes.discard(data.decode(), channel)
            case ["processes", _, "flush", _]:
                self.boxes.clear()
            case _:
                raise ValueError("unknown subject")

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
                if self._groups is not None:
                    self._groups.end_unused()
                self.named.tend()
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


def _address_in(channel: str) -> str:
    return channel.partition("!")[0].rpartition(".")[2]


def _code_of(node_name: str) -> str:
    return f"{crc32(node_name.encode(errors='surrogateescape')):08x}"

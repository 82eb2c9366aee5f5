"""The hooks that an application can override, as coroutines."""

import inspect
from collections.abc import Sequence

from .._pools.delegate import Delegate as SyncDelegate
from .._pools.hooks import own_hooks
from .._values.events import EntryChanged, RemoteState
from .._values.migration import MigrationKind, Step
from .._values.types import JoinResult, Member, Message

__all__ = ["Delegate", "overridden"]


class Delegate:
    """The callbacks of a pool, as coroutines on the node's loop. Subclass it, and override the hooks that you need.

    Event hooks run in order, one at a time. Hooks that answer a question run in a second task; after
    `PoolConfig.query_timeout` they are cancelled, and the pool uses a default answer. Exceptions are logged to
    `gossip.delegate` and counted in `PoolStats.callback_errors`. If a hook raises `CancelledError`, the pool continues
    with the next event.
    """

    async def notify_join(self, member: Member) -> None:
        """A member has joined or rejoined. Also called for this node when it starts."""

    async def notify_leave(self, member: Member) -> None:
        """A member has left or failed. `member.state` is `LEFT` or `DEAD`."""

    async def notify_update(self, member: Member) -> None:
        """A member has changed its metadata, or this node its own address."""

    async def notify_restart(self, member: Member) -> None:
        """A member runs in a new process, and has lost what it kept in memory."""

    async def notify_suspect(self, member: Member) -> None:
        """A member has not answered a probe. It is declared dead unless it refutes this in time."""

    async def notify_conflict(self, existing: Member, other: Member) -> None:
        """Another node claims the name of `existing`; it was refused."""

    async def notify_isolated(self) -> None:
        """This node can't reach any other member or seed. It keeps trying."""

    async def notify_healed(self, returned: int, missing: int) -> None:
        """This node is no longer isolated, or `returned` lost members are back. `missing` are still lost."""

    async def notify_broadcasts_lost(self) -> None:
        """This node has missed broadcasts for good. Reload any data that you keep up to date with them."""

    async def notify_declared_dead(self) -> None:
        """Other members had declared this node dead. Drop any data that they may have taken over."""

    async def notify_servers(self) -> None:
        """A server of some topic has come, gone or restarted. Call `Pool.servers` again for the topics that you use.

        The delegate must define this hook itself. It isn't looked up through `__getattr__`.
        """

    async def notify_broadcast_room(self) -> None:
        """The broadcast queue has room again after a `QueueFullError`."""

    async def notify_migrated(self, kind: MigrationKind, step: Step, by: str) -> None:
        """This node has completed a step of a migration that the member `by` leads.

        A pool with a `key_file` has already saved its keys. Save any other change for the next start.
        """

    async def notify_seeds(self, result: JoinResult) -> None:
        """The pool has made its first attempt to join the seeds of `Pool.add_seeds`."""

    async def notify_entry(self, change: EntryChanged) -> None:
        """An entry of the shared map was written or is gone. If `change.key` is `None`, read the whole map."""

    async def notify_msg(self, message: Message) -> None:
        """A message arrived: a broadcast, or one sent to this node."""

    async def merge_remote_state(self, state: bytes, join: bool) -> None:
        """Another node's application state has arrived, in a join or in a periodic push/pull."""

    async def merge_remote_state_from(self, state: RemoteState) -> None:
        """Like `merge_remote_state`, but with the sender. Called only if you don't override that hook."""

    async def notify_ping_complete(self, member: Member, rtt: float, payload: bytes) -> None:
        """A probe of `member` was answered directly, `rtt` seconds after it was sent."""

    async def notify_overflow(self, dropped: int) -> None:
        """Events were dropped because the hooks are too slow. Without this hook, a warning is logged.

        Changes of membership are never dropped.
        """

    async def notify_shutdown(self) -> None:
        """The pool has been shut down. This is the last call."""

    async def local_state(self, join: bool) -> bytes | None:
        """Returns the application state to send to another node.

        After `None`, an exception or a timeout, the state from `Pool.set_local_state` is sent.
        """
        return None

    async def notify_alive(self, member: Member) -> None:
        """Decides whether a new or changed node may be a member. Raise `Rejected` to refuse it.

        Any other exception, or a timeout, also refuses it.
        """

    async def notify_merge(self, members: Sequence[Member]) -> None:
        """Decides whether to merge the member list of a join. Raise `Rejected` to refuse it.

        Any other exception, or a timeout, also refuses it.
        """

    async def allow_tcp_ping(self, name: str) -> bool:
        """Returns whether a member that doesn't respond over UDP may be pinged over TCP.

        An exception or a timeout allows it.
        """
        return True


def overridden(delegate: object) -> list[str] | None:
    """Returns the hooks that a delegate overrides, or `None` if it has no coroutines."""
    own = own_hooks(delegate, SyncDelegate, Delegate)
    coroutines = isinstance(delegate, Delegate) or any(map(inspect.iscoroutinefunction, own.values()))
    return list(own) if coroutines else None

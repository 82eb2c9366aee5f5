"""The asyncio API of a pool."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, Literal, overload

from .._base.wait import deadline_of, monotonic, seconds_until
from .._pools import operations
from .._pools.arguments import (
    as_predicate,
    check_topic,
    poll_interval,
    positive,
    timeout_text,
)
from .._pools.base_pool import BasePool
from .._pools.dispatcher import HOOKS_END
from .._pools.dispatcher import Dispatcher as SyncDispatcher
from .._pools.pool import Pool as SyncPool
from .._pools.topic_handler import TopicHandler, release_own_handler
from .._port.dial import as_socket, dial_operation
from .._values.address import (
    Endpoint,
    Peer,
    Seconds,
    Target,
    direct,
    is_address,
    optional_seconds,
    seconds,
)
from .._values.diagnosis import Diagnosis
from .._values.events import CHANGES
from .._values.migration import MigrationProgress, MigrationReport, Step
from .._values.results import RequestResult
from .._values.types import Buffer, Delivery, JoinResult, Member, Message, Readiness, Reply
from ..errors import UnknownMemberError
from ._calls import Calls
from ._dial import dial
from ._dispatcher import Dispatcher
from ._publisher import Publisher
from ._request_server import RequestServer
from ._source import EventSource
from ._subscription import Subscription
from ._thread import threaded
from ._time_limit import time_limit

__all__ = ["Pool"]


class Pool(BasePool, EventSource, Publisher):
    """A cluster to which a node belongs, created by `Gossip.register_pool`. Use it on the node's event loop.

    Methods that wait are coroutines. You can cancel each of them, for example with `asyncio.timeout`. That aborts the
    operation, but doesn't undo what other members have already received.
    """

    def __init__(self, sync: SyncPool, calls: Calls) -> None:
        super().__init__(sync._config, sync._core, sync._caller)
        self._sync = sync
        self._calls = calls
        self._dispatcher: Dispatcher | None = None

    @property
    def sync(self) -> SyncPool:
        """The same pool in the synchronous API."""
        return self._sync

    async def join(self, seeds: Iterable[Endpoint | Member], *, timeout: Seconds | None = None) -> JoinResult:
        """Joins the pool by exchanging state with the seeds. Raises `JoinError` if none of them responds.

        A seed without a port uses this node's port. Without a timeout, `tcp_timeout` applies to each seed.

        Within the timeout, the call also waits for the shared map, and until the delegate's `merge_remote_state` has
        returned for the seeds' states. It doesn't wait for the delegate if you call it from a hook of the same pool.

        The same applies to tasks that a hook has started. If the call is cancelled, seeds that were reached remain
        joined.
        """
        wait = optional_seconds(timeout)
        deadline = monotonic() + (seconds(self.config.tcp_timeout) if wait is None else wait)
        result = await self._run(operations.join(seeds, wait))
        await self._wait_merged(max(0.0, deadline - monotonic()))
        return result

    async def wait_ready(self, timeout: Seconds | None = 30.0) -> Readiness:
        """Waits until this node has joined another member and loaded the shared map, or the timeout has expired.

        Meanwhile it resolves and tries the pool's seeds every second. Call it once, before your program serves. A
        timeout is not an error, because the first node has no other node to join. A pool without seeds and members is
        `ALONE` at once. After `JOINED`, later calls return that at once, even during a network partition.

        With `min_members`, the result is `INCOMPLETE` until the node has listed that many members, even without seeds.

        Like `join`, it also waits for the delegate's `merge_remote_state`.
        """
        wait = optional_seconds(timeout)
        deadline = deadline_of(wait)
        readiness = await self._run(operations.wait_ready(wait))
        if readiness:
            rest = seconds_until(deadline)
            await self._wait_merged(seconds(self.config.tcp_timeout) if rest is None else rest)
        return readiness

    async def _wait_merged(self, timeout: float) -> None:
        if self._dispatcher is not None:
            await self._dispatcher.merged(timeout)
        elif self._caller.hooks and isinstance(threads := self._sync._dispatcher, SyncDispatcher):
            loop, merged = self._calls.bind(), asyncio.Event()

            def notify() -> None:
                with suppress(RuntimeError):  # the loop is closed
                    loop.call_soon_threadsafe(merged.set)

            with suppress(TimeoutError), threads.watching_merges(notify):
                async with time_limit(timeout):
                    await merged.wait()

    async def leave(self, timeout: Seconds | None = 5.0) -> None:
        """Finishes the accepted requests, hands over the map, and notifies the members, so that they report no failure.

        You needn't stop serving first. New requests are not taken, nor are queued ones that can't finish in time.
        Handlers can still write, broadcast and call until they return, also in other pools that are leaving, and a
        successful leave loses none of that. They have until the last quarter of the timeout, or its last second if that
        is later. A leave inside a handler waits for that handler while its caller waits, and so may time out.

        You can `join` again afterwards. If the call is cancelled, the notification still spreads.
        """
        release_own_handler()
        await self._run(operations.leave(timeout))

    async def shutdown(self, timeout: Seconds | None = 5.0) -> None:
        """Stops this pool and frees its id. It doesn't notify the other members, so call `leave` first.

        The shutdown continues if the call is cancelled.
        """
        self._calls.bind()
        deadline = deadline_of(optional_seconds(timeout))
        await threaded(self._sync.shutdown, timeout)
        rest = seconds_until(deadline)
        wait = HOOKS_END if rest is None else min(rest, HOOKS_END)
        await asyncio.gather(*self._end_servers(wait), *([self._dispatcher.ended(wait)] if self._dispatcher else []))

    def _end_servers(self, timeout: float) -> list[Awaitable[None]]:
        """Coroutines that wait for the running handlers of a pool that has been shut down, and then cancel them."""
        return [server._end(timeout) for server in self._sync._servers.copy() if isinstance(server, RequestServer)]

    async def broadcast(self, message: Buffer, *, name: str | Buffer = b"", timeout: Seconds | None = 0.0) -> None:
        """Sends a message to every other member, exactly once.

        If the pool has Go nodes, or `broadcast_mode` is `plain`, members don't relay it. It may then arrive more than
        once, and miss some members of a large pool.

        A broadcast with a `name` replaces this node's older ones of that name: they are no longer sent, and not
        delivered after the newer one. The name has up to 255 bytes, which count towards the size limit.

        Raises `MessageTooLargeError` above `max_broadcast_size`, and `QueueFullError` if the queue is still full after
        `timeout`. `None` waits without a limit.

        If the call is cancelled while it waits, the message isn't sent.
        """
        wait = optional_seconds(timeout)
        if wait == 0.0:
            # This doesn't wait for room in the queue.
            self._sync.broadcast(message, name=name, timeout=0.0)
        else:
            await self._run(operations.broadcast(message, name, wait))

    @overload
    async def send(
        self, target: Target, message: Buffer, *, reliable: Literal[True], timeout: Seconds | None = None
    ) -> Delivery: ...
    @overload
    async def send(
        self, target: Target, message: Buffer, *, reliable: bool = False, timeout: Seconds | None = None
    ) -> Delivery | None: ...
    async def send(
        self, target: Target, message: Buffer, *, reliable: bool = False, timeout: Seconds | None = None
    ) -> Delivery | None:
        """Sends a message to one node in a datagram, which may be lost. With `reliable`, calls `send_reliable`.

        `target` is a `Member`, a member's name, `(host, port)`, `host:port` or `name/host:port`. A name that no member
        has is resolved as a host name. Raises `MessageTooLargeError` if the message doesn't fit.
        """
        if reliable:
            return await self.send_reliable(target, message, timeout=timeout)
        to = await self._peer(target, optional_seconds(timeout))
        if not self._core.send_at_once(to, message):
            # The pool's task must check the message first, or its queue is full.
            await self._run(operations.send_best_effort(to, message))
        return None

    async def send_reliable(self, target: Target, message: Buffer, *, timeout: Seconds | None = None) -> Delivery:
        """Sends a message to one node over TCP, and returns when it has arrived. It is never delivered twice.

        `target` is a `Member`, a member's name or an address. Messages to a member arrive in the order of the calls,
        unless it is a Go node or doesn't support requests.

        `NotTakenError` means that the receiving program won't get the message. `ConnectionRefusedError` and other
        failures to connect mean that nothing was sent. After `ConnectionResetError`, or a `TimeoutError` on an open
        connection, the message may have arrived.

        The default timeout is `tcp_timeout`. If the call is cancelled, the message may still arrive.
        """
        wait = optional_seconds(self.config.tcp_timeout if timeout is None else timeout)
        deadline = deadline_of(wait)
        to = await self._peer(target, wait)
        return await self._run(operations.send_reliable(to, message, seconds_until(deadline)))

    async def request(
        self,
        member: Target,
        topic: str,
        data: Buffer,
        *,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> bytes:
        """Sends a request to a member, which may be this node, and returns the reply of its handler for `topic`.

        `member` is a `Member`, or a member's name or IP address and port. Request and reply have up to 1 MiB. The default
        timeout is `tcp_timeout`.

        The handler reads `headers` as `request.headers`. There can be 64, with 16 KiB in all. A name has 1 to 64 ASCII
        letters, digits, `-`, `_` or `.`, and is turned into lower case. Other headers raise `ValueError`.

        The handler runs at most once:

        - `NotTakenError`: it never runs, so you can safely ask another member.
        - `RequestError`: it has failed.
        - `TimeoutError` or `ConnectionError`: it may have run, or may still run. The same holds after a cancellation or a shutdown.
        """
        operation, wait, read = operations.request(self, member, topic, data, timeout, headers)
        return read(await self._calls.run(self._core, operation, wait))

    async def request_first(
        self,
        members: Iterable[Target],
        topic: str,
        data: Buffer,
        *,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Reply:
        """Sends a request to the first of `members` that takes it, and returns that member and its reply.

        Pass the `owners` of a key, for example. The timeout is for all attempts together. The request moves on only if
        it wasn't taken, so at most one handler acts on it. Members that are suspect or don't respond are tried last. Two
        members can therefore act for one key: if a key must have a single writer, pass only its first owner.

        The exceptions are those of `request`, and their attribute `member` is the member that was tried last, or `None`.
        `NotTakenError` means that no member has taken the request.
        """
        operation, wait, read = operations.request_first(self, members, topic, data, timeout, headers)
        return read(await self._calls.run(self._core, operation, wait))

    async def call(
        self,
        topic: str,
        data: Buffer,
        *,
        key: str | Buffer | None = None,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Reply:
        """Sends a request to the owner of `key` among the `servers` of `topic`, and returns that member and its reply.

        A call with a key reaches the listed owner, or fails. Owners are not locks: two servers can own a key while the
        list changes. Without a key, the calls are spread over the servers at random, and move on like `request_first`.
        Both have its exceptions.
        The settings `sticky_keys` and `prefer_idle_servers` change which server gets a call.

        On a node that is still joining, a call with a key waits up to half of its timeout for the owner to be listed.

        While the topic has no server, the call waits for one. After the timeout, which is `tcp_timeout` by default, it
        raises `NotTakenError` with the reason `Refusal.NO_SERVER`, and a text that names the cause.
        """
        operation, wait, read = operations.call(self, topic, data, key, timeout, headers)
        return read(await self._calls.run(self._core, operation, wait))

    async def request_all(
        self,
        topic: str,
        data: Buffer,
        *,
        members: Iterable[Target] | None = None,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> list[RequestResult]:
        """Sends a request to all `servers` of `topic` at once, or to these `members`, and returns one result for each.

        The results are in the order of the servers or members. Each has the reply, or the exception that `request` would
        have raised. A member that doesn't respond delays the return until the timeout, which is `tcp_timeout` by
        default, but changes no other result. Without a server, the list is empty.

        A node that is still joining waits up to half of the timeout for the servers to be listed. If no seed responds,
        it lists no other server; `wait_ready` tells that from a topic without servers. If a seed refuses the node, the
        only result has its own name, and a `NotTakenError` with that reason.
        """
        return await self._run(operations.request_all(self, topic, data, members, timeout, headers))

    def serve(
        self,
        topic: str,
        handler: Callable[[Message], Awaitable[Buffer] | Buffer],
        *,
        limit: int = 1024,
        tasks: int | None = None,
    ) -> RequestServer:
        """Answers the requests for `topic` with the result of `handler`, from now until the server is closed.

        Each request gets a task, and those of one member start in the order of its calls. Beyond `limit` unanswered
        requests, callers get `NotTakenError`. So do those whose requests can't be answered in time.
        The handler can read `request.time_left`, and raise `Declined` if it hasn't acted.

        With `tasks`, at most so many handlers run at a time. Use it if they wait for each other, as for a lock: the
        other requests then stay queued, so that an overloaded topic can still refuse them.

        If the handler raises an exception, the caller gets a `RequestError`, and the exception is logged to
        `gossip.delegate`. Raise `Rejected` to fail a request without that log record or an alarm. Raises
        `RegistrationError` if the topic is already served.
        """
        loop, checked = self._calls.bind(), TopicHandler(self, check_topic(topic), handler)
        tasks = None if tasks is None else positive(tasks, "tasks")
        queue = self._core.serve(topic, positive(limit, "limit"))
        server = RequestServer(self._sync, queue, checked, loop, tasks)
        server._watch(queue.fileno)
        return server

    async def dial(self, target: Target, id: int | None = None, *, timeout: Seconds | None = None) -> socket.socket:
        """Connects to the listener `id` of a member, like `gossip.aio.dial`, but also accepts the member's name."""
        async with time_limit(optional_seconds(timeout)):
            found = await self._member_or(target)
            if self.config.dns_config_path and not isinstance(found, Member):
                connection = as_socket(await self._calls.run(self._core, dial_operation(found, id), None))
                connection.setblocking(False)
                return connection
            return await dial(found, id)

    async def ping(self, target: Target, *, timeout: Seconds | None = None) -> float:
        """Returns the round-trip time to a node in seconds, or raises `TimeoutError`.

        `target` is a `Member`, a member's name or an address. The default timeout is `probe_timeout`.
        """
        wait = optional_seconds(self.config.probe_timeout if timeout is None else timeout)
        deadline = deadline_of(wait)
        to = await self._peer(target, wait)
        return await self._run(operations.ping(to, seconds_until(deadline)))

    async def doctor(self, target: Target, *, timeout: Seconds = 5.0) -> Diagnosis:
        """Finds out why a peer can't be reached.

        It tests UDP and TCP, full-size datagrams, label, keys, name and version, and as far as possible the reverse
        direction. `target` is a `Member`, the name of a live or dead member, or the address of any memberlist node. The
        peer only receives a few pings, and membership isn't affected.

        Raises `BusyError` if another `doctor` is running in this pool, and `OSError` or `ValueError` if a name can't be
        resolved. Interrupting the call stops the tests.
        """
        return await self._run(operations.doctor(target, timeout))

    async def host_metrics(self, *, timeout: Seconds = 1.0) -> str:
        """Returns this pool's metrics from all workers on this host, each with its port as the label `worker`.

        Serve this text instead of `metrics` if several workers share one HTTP port. It works before the pool is ready.
        A worker is left out if it doesn't answer within `timeout`.
        """
        return await self._run(operations.host_metrics(timeout))

    async def all_metrics(self, *, timeout: Seconds = 1.0) -> str:
        """Returns the metrics of all workers on this host, with all their pools, their ports and their listeners.

        Each series has the worker's port as the label `worker`. Any pool of the node returns the same text, even before
        it is ready. A worker is left out if it doesn't answer within `timeout`.
        """
        return await self._run(operations.all_metrics(timeout))

    async def update_node(self, meta: Buffer, *, timeout: Seconds | None = 10.0) -> None:
        """Announces new metadata of up to 512 bytes, and returns when it has been gossiped.

        If the call is cancelled, the metadata still spreads.
        """
        await self._run(operations.update_node(meta, timeout))

    async def rotate_key(
        self, key: Buffer, *, send_key: bool = True, timeout: Seconds | None = 60.0
    ) -> MigrationReport:
        """Replaces the key on all members. Short for `migrate(key=key)`.

        If the old key may have leaked, install the new one on every member yourself, and pass `send_key=False`.
        """
        return await self.migrate(key=key, send_key=send_key, timeout=timeout)

    async def migrate(
        self,
        *,
        key: Buffer | None = None,
        encryption: Buffer | None = None,
        label: str | Buffer | None = None,
        until: Step | str = Step.REQUIRE,
        by_hand: bool = False,
        without_lost: bool = False,
        without_crashed: bool = False,
        send_key: bool = True,
        timeout: Seconds | None = 60.0,
        progress: Callable[[MigrationProgress], object] | None = None,
    ) -> MigrationReport:
        """Changes the key or the label on all members, or turns on encryption, without losing messages.

        There are three steps. Every member completes one before the next starts, including members that join meanwhile.
        Members check the request against their `remote_migration`, and report each step as `Migrated`.

        `key` is a new key of 16, 24 or 32 bytes for an encrypted pool. It is sent, encrypted with the old key, to
        members that lack it. If the old key may have leaked, pass `send_key=False`: members without the new key then
        block the migration before anything changes.

        `encryption` is the key for an unencrypted pool. Every member must already have it, with
        `gossip_verify_incoming` and `gossip_verify_outgoing` turned off.

        `label` is the new label, or empty for none. In an unencrypted pool, `remote_migration` must be `always`.

        `until` is the last step to take. `by_hand` skips members that don't support migrations, such as Go nodes; with
        `send_key=False` it also skips, and so locks out, members without the key. `without_lost` skips members that
        have failed. `without_crashed` skips only those whose crash was proved, and can't be used with `label`. The
        report lists the skipped members.

        `progress` is a plain function, called in this thread whenever a member completes or blocks a step. If it raises
        an exception, the migration stops.

        Raises `MigrationError` if a member blocks the migration or the timeout expires; allow a minute or more for
        hundreds of members. After that, or after an interruption, all members can still communicate, and a new call on
        any node continues. Raises `BusyError` during another migration, and `KeyringError` if the key is invalid or
        doesn't suit the pool.
        """
        migration = operations.migrate(
            key, encryption, label, until, by_hand, without_lost, without_crashed, send_key, timeout
        )
        return await self._run(migration, operations.reporter(progress))

    def messages(self, *, maxsize: int = 4096) -> Subscription[Message]:
        """Subscribes to the messages that arrive from now on.

        If `maxsize` messages are queued, reliable ones wait for room, or fail at their sender. Others are dropped and
        counted in `dropped`. To receive an `Overflow` event as well, use `events(Message)`.
        """
        return self._wrap(self._sync.messages(maxsize=maxsize))

    async def wait_for(self, condition: int | Callable[[Pool], object], *, timeout: Seconds | None = None) -> None:
        """Waits until the pool has at least this many members, or until `condition(pool)` is true.

        The condition is checked immediately, and after each change of the members, the servers or the shared map.
        Raises `TimeoutError`, or `ClosedError` if the pool is shut down.
        """
        is_met = as_predicate(condition)
        wait, scope = optional_seconds(timeout), None
        try:
            async with time_limit(wait) as scope, self.events(*CHANGES, maxsize=1, snapshot=False) as changes:
                while True:
                    pause = poll_interval(condition, self)
                    if is_met(self):
                        return
                    with suppress(TimeoutError):
                        async with time_limit(pause):
                            await changes.get()
                    changes.drain()
        except TimeoutError:
            if scope is not None and scope.expired():
                raise TimeoutError(timeout_text(condition, len(self), timeout)) from None
            raise

    async def _run[T](self, prepared: operations.Prepared[T], progress: Callable[[Any], object] | None = None) -> T:
        """Requests to one member do this themselves, because a further frame would slow them down."""
        operation, timeout, read = prepared
        return read(await self._calls.run(self._core, operation, timeout, progress))

    def _source(self) -> SyncPool:
        return self._sync

    async def _member_or(self, target: Target) -> Target:
        """Like `_named`. Only the pool's task knows the dead members, and it may be busy."""
        if not isinstance(target, str):
            return target
        if (member := self.find(target)) is None and not is_address(target):
            with suppress(UnknownMemberError):
                return (await self._run(operations.explain(target))).member
        return member or target

    async def _peer(self, target: Target, timeout: float | None) -> Peer:
        found = direct(await self._member_or(target))
        if isinstance(found, str):
            return await self._run(operations.look_up(found, timeout))
        return found

    def __repr__(self) -> str:
        return f"<gossip.aio.Pool {self.id} of {self._sync!r}>"

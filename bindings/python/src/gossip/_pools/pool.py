"""The synchronous API of a pool."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Literal, overload
lazy import socket

from .. import _core
from .._base.wait import deadline_of, monotonic, seconds_until
from .._values.address import Endpoint, Peer, Seconds, Target, as_bytes, count, optional_seconds, seconds
from .._values.config import PoolConfig
from .._values.events import CHANGES, Event, RawEvent, event, hooks_of, message
from .._values.migration import MigrationProgress, MigrationReport, Step
from .._values.results import RequestResult
from .._values.types import Buffer, Delivery, JoinResult, Member, Message, Readiness, Reply
from ..errors import ClosedError
from . import operations
from .arguments import (
    as_predicate,
    check_topic,
    poll_interval,
    positive,
    timeout_text,
)
from .base_pool import BasePool
from .dispatcher import HOOKS_END, AnyDispatcher
from .event_source import EventSource
from .hook_caller import HookCaller
from .publisher import Publisher
from .subscription import Subscription
lazy from .._port.dial import as_socket, dial, dial_operation
lazy from .._values.diagnosis import Diagnosis
lazy from .request_server import AnyRequestServer, RequestServer, blocking_handler

__all__ = ["Pool"]


class Pool(BasePool, EventSource, Publisher):
    """A cluster to which a node belongs, created by `Gossip.register_pool`. All methods are thread-safe."""

    def __init__(
        self, node: Any, config: PoolConfig, core: _core.Pool, caller: HookCaller, unregister: Callable[[Pool], None]
    ) -> None:
        super().__init__(config, core, caller)
        # A program that keeps only the pool must not lose its node.
        self._node = node
        self._unregister = unregister
        self._dispatcher: AnyDispatcher | None = None
        self._servers: set[AnyRequestServer] = set()

    def join(self, seeds: Iterable[Endpoint | Member], *, timeout: Seconds | None = None) -> JoinResult:
        """Joins the pool by exchanging state with the seeds. Raises `JoinError` if none of them responds.

        A seed without a port uses this node's port. Without a timeout, `tcp_timeout` applies to each seed.

        Within the timeout, the call also waits for the shared map, and until the delegate's `merge_remote_state` has
        returned for the seeds' states. It doesn't wait for the delegate if you call it from a hook of the same pool.
        """
        wait = optional_seconds(timeout)
        deadline = monotonic() + (seconds(self._config.tcp_timeout) if wait is None else wait)
        result = self._run(operations.join(seeds, wait))
        if self._dispatcher is not None:
            self._dispatcher.wait_merged(max(0.0, deadline - monotonic()))
        return result

    def wait_ready(self, timeout: Seconds | None = 30.0) -> Readiness:
        """Waits until this node has joined another member and loaded the shared map, or the timeout has expired.

        Meanwhile it resolves and tries the pool's seeds every second. Call it once, before your program serves. A
        timeout is not an error, because the first node has no other node to join. A pool without seeds and members is
        `ALONE` at once. After `JOINED`, later calls return that at once, even during a network partition.

        With `min_members`, the result is `INCOMPLETE` until the node has listed that many members, even without seeds.

        Like `join`, it also waits for the delegate's `merge_remote_state`.
        """
        wait = optional_seconds(timeout)
        deadline = deadline_of(wait)
        readiness = self._run(operations.wait_ready(wait))
        if readiness and self._dispatcher is not None:
            rest = seconds_until(deadline)
            self._dispatcher.wait_merged(seconds(self._config.tcp_timeout) if rest is None else rest)
        return readiness

    def leave(self, timeout: Seconds | None = 5.0) -> None:
        """Finishes the accepted requests, hands over the map, and notifies the members, so that they report no failure.

        You needn't stop serving first. New requests are not taken, nor are queued ones that can't finish in time.
        Handlers can still write, broadcast and call until they return, also in other pools that are leaving, and a
        successful leave loses none of that. They have until the last quarter of the timeout, or its last second if that
        is later. A leave inside a handler waits for that handler while its caller waits, and so may time out.

        You can `join` again afterwards.
        """
        self._core.leave(optional_seconds(timeout))

    def shutdown(self, timeout: Seconds | None = 5.0) -> None:
        """Stops this pool and frees its id. It doesn't notify the other members, so call `leave` first."""
        wait = optional_seconds(timeout)
        deadline = monotonic() + (HOOKS_END if wait is None else min(wait, HOOKS_END))
        self._core.shutdown(wait)
        self._unregister(self)
        servers = self._abort_servers()
        if self._dispatcher:
            self._dispatcher.close()
            self._dispatcher.wait(deadline)
        for server in servers:
            server._join(deadline)

    def broadcast(self, message: Buffer, *, name: str | Buffer = b"", timeout: Seconds | None = 0.0) -> None:
        """Sends a message to every other member, exactly once.

        If the pool has Go nodes, or `broadcast_mode` is `plain`, members don't relay it. It may then arrive more than
        once, and miss some members of a large pool.

        A broadcast with a `name` replaces this node's older ones of that name: they are no longer sent, and not
        delivered after the newer one. The name has up to 255 bytes, which count towards the size limit.

        Raises `MessageTooLargeError` above `max_broadcast_size`, and `QueueFullError` if the queue is still full after
        `timeout`. `None` waits without a limit.
        """
        if (wait := optional_seconds(timeout)) == 0.0:
            self._core.broadcast(as_bytes(name, "broadcast name"), message)
        else:
            self._run(operations.broadcast(message, name, wait))

    @overload
    def send(
        self, target: Target, message: Buffer, *, reliable: Literal[True], timeout: Seconds | None = None
    ) -> Delivery: ...
    @overload
    def send(
        self, target: Target, message: Buffer, *, reliable: bool = False, timeout: Seconds | None = None
    ) -> Delivery | None: ...
    def send(
        self, target: Target, message: Buffer, *, reliable: bool = False, timeout: Seconds | None = None
    ) -> Delivery | None:
        """Sends a message to one node in a datagram, which may be lost. With `reliable`, calls `send_reliable`.

        `target` is a `Member`, a member's name, `(host, port)`, `host:port` or `name/host:port`. A name that no member
        has is resolved as a host name. Raises `MessageTooLargeError` if the message doesn't fit.
        """
        if reliable:
            return self.send_reliable(target, message, timeout=timeout)
        self._core.send_best_effort(self._peer(target, timeout), message)
        return None

    def send_reliable(self, target: Target, message: Buffer, *, timeout: Seconds | None = None) -> Delivery:
        """Sends a message to one node over TCP, and returns when it has arrived. It is never delivered twice.

        `target` is a `Member`, a member's name or an address. Messages to a member arrive in the order of the calls,
        unless it is a Go node or doesn't support requests.

        `NotTakenError` means that the receiving program won't get the message. `ConnectionRefusedError` and other
        failures to connect mean that nothing was sent. After `ConnectionResetError`, or a `TimeoutError` on an open
        connection, the message may have arrived.
        """
        deadline = deadline_of(optional_seconds(timeout))
        peer = self._peer(target, timeout)
        return self._run(operations.send_reliable(peer, message, seconds_until(deadline)))

    def request(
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
        - `TimeoutError` or `ConnectionError`: it may have run, or may still run. The same holds after Ctrl-C or a shutdown.

            >>> import gossip
            >>> with gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)) as node:
            ...     pool = node.register_pool(gossip.PoolConfig.local(1))
            ...     with pool.serve("shout", lambda request: request.data.upper()):
            ...         pool.request("a", "shout", b"hello", timeout=30)
            b'HELLO'
        """
        operation, wait, read = operations.request(self, member, topic, data, timeout, headers)
        return read(self._core.run(operation, wait))

    def request_first(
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
        return read(self._core.run(operation, wait))

    def call(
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
        return read(self._core.run(operation, wait))

    def request_all(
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
        return self._run(operations.request_all(self, topic, data, members, timeout, headers))

    def serve(
        self, topic: str, handler: Callable[[Message], Buffer], *, limit: int = 1024, threads: int = 1
    ) -> RequestServer:
        """Answers the requests for `topic` with the result of `handler`, from now until the server is closed.

        The topic has its own `threads`, so a slow handler delays no other topic. With one thread, each member's
        requests are handled in the order of its calls. Beyond `limit` unanswered requests, callers get `NotTakenError`.
        So do those whose requests can't be answered in time.
        The handler can read `request.time_left`, and raise `Declined` if it hasn't acted.

        If the handler raises an exception, the caller gets a `RequestError`, and the exception is logged to
        `gossip.delegate`. Raise `Rejected` to fail a request without that log record or an alarm. Raises
        `RegistrationError` if the topic is already served.
        """
        topic, limit, threads = check_topic(topic), positive(limit, "limit"), positive(threads, "threads")
        blocking = blocking_handler(self, topic, handler)
        queue = self._core.serve(topic, limit)
        server = RequestServer(self, queue, blocking)
        server._start(queue, min(threads, limit))
        return server

    def dial(self, target: Target, id: int | None = None, *, timeout: Seconds | None = None) -> socket.socket:
        """Connects to the listener `id` of a member, like `gossip.dial`, but also accepts the member's name."""
        found = self._named(target)
        if self._config.dns_config_path and not isinstance(found, Member):
            return as_socket(self._core.run(dial_operation(found, id), optional_seconds(timeout)))
        return dial(found, id, timeout=timeout)

    def ping(self, target: Target, *, timeout: Seconds | None = None) -> float:
        """Returns the round-trip time to a node in seconds, or raises `TimeoutError`.

        `target` is a `Member`, a member's name or an address. The default timeout is `probe_timeout`.
        """
        wait = self._config.probe_timeout if timeout is None else timeout
        deadline = deadline_of(optional_seconds(wait))
        return self._run(operations.ping(self._peer(target, wait), seconds_until(deadline)))

    def host_metrics(self, *, timeout: Seconds = 1.0) -> str:
        """Returns this pool's metrics from all workers on this host, each with its port as the label `worker`.

        Serve this text instead of `metrics` if several workers share one HTTP port. It works before the pool is ready.
        A worker is left out if it doesn't answer within `timeout`.
        """
        return self._run(operations.host_metrics(timeout))

    def all_metrics(self, *, timeout: Seconds = 1.0) -> str:
        """Returns the metrics of all workers on this host, with all their pools, their ports and their listeners.

        Each series has the worker's port as the label `worker`. Any pool of the node returns the same text, even before
        it is ready. A worker is left out if it doesn't answer within `timeout`.
        """
        return self._run(operations.all_metrics(timeout))

    def doctor(self, target: Target, *, timeout: Seconds = 5.0) -> Diagnosis:
        """Finds out why a peer can't be reached.

        It tests UDP and TCP, full-size datagrams, label, keys, name and version, and as far as possible the reverse
        direction. `target` is a `Member`, the name of a live or dead member, or the address of any memberlist node. The
        peer only receives a few pings, and membership isn't affected.

        Raises `BusyError` if another `doctor` is running in this pool, and `OSError` or `ValueError` if a name can't be
        resolved. Interrupting the call stops the tests.

            >>> import gossip
            >>> config = gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)
            >>> with gossip.Gossip(config) as node:
            ...     pool = node.register_pool(gossip.PoolConfig.local(1))
            ...     diagnosis = pool.doctor(node.address, timeout=10)
            >>> diagnosis.is_healthy, diagnosis.check(gossip.CheckKind.UDP).result
            (True, <CheckResult.OK: 'ok'>)
        """
        return self._run(operations.doctor(target, timeout))

    def update_node(self, meta: Buffer, *, timeout: Seconds | None = 10.0) -> None:
        """Announces new metadata, at most 512 bytes, and returns when it has been gossiped."""
        self._run(operations.update_node(meta, timeout))

    def rotate_key(self, key: Buffer, *, send_key: bool = True, timeout: Seconds | None = 60.0) -> MigrationReport:
        """Replaces the key on all members. Short for `migrate(key=key)`.

        If the old key may have leaked, install the new one on every member yourself, and pass `send_key=False`.
        """
        return self.migrate(key=key, send_key=send_key, timeout=timeout)

    def migrate(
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

            >>> import gossip
            >>> config = gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)
            >>> with gossip.Gossip(config) as node:
            ...     pool = node.register_pool(gossip.PoolConfig.local(1, keys=[b"o" * 32]))
            ...     print(pool.migrate(key=b"n" * 32, progress=print))
            accept: a is done, 1 of 1
            speak: a is done, 1 of 1
            require: a is done, 1 of 1
            key: all 1 members have completed the step require
        """
        migration = operations.migrate(
            key, encryption, label, until, by_hand, without_lost, without_crashed, send_key, timeout
        )
        return self._run(migration, operations.reporter(progress))

    def messages(self, *, maxsize: int = 4096) -> Subscription[Message]:
        """Subscribes to the messages that arrive from now on.

        If `maxsize` messages are queued, reliable ones wait for room, or fail at their sender. Others are dropped and
        counted in `dropped`. To receive an `Overflow` event as well, use `events(Message)`.
        """
        return self._subscribe(message, hooks_of((Message,)), maxsize, False)

    def wait_for(self, condition: int | Callable[[Pool], object], *, timeout: Seconds | None = None) -> None:
        """Waits until the pool has at least this many members, or until `condition(pool)` is true.

        The condition is checked immediately, and after each change of the members, the servers or the shared map.
        Raises `TimeoutError`, or `ClosedError` if the pool is shut down.
        """
        is_met = as_predicate(condition)
        deadline = deadline_of(optional_seconds(timeout))
        with self.events(*CHANGES, maxsize=1, snapshot=False) as changes:
            while True:
                pause = poll_interval(condition, self)
                if is_met(self):
                    return
                if (rest := seconds_until(deadline)) == 0 and not changes.ended:
                    raise TimeoutError(timeout_text(condition, len(self), timeout))
                # Not `get`, whose `TimeoutError` can't be distinguished from that of a signal handler.
                wait = min((wait for wait in (rest, pause) if wait is not None), default=None)
                if changes._wait(deadline_of(wait)) is None:
                    raise ClosedError("subscription has ended")
                changes.drain()

    def __repr__(self) -> str:
        return f"<gossip.Pool {self.id} of {self._node.node_name!r}>"

    def _run[T](self, prepared: operations.Prepared[T], progress: Callable[[Any], object] | None = None) -> T:
        """Requests to one member do this themselves, because a further frame would slow them down."""
        operation, timeout, read = prepared
        return read(self._core.run(operation, timeout, progress))

    def _abort_servers(self) -> list[AnyRequestServer]:
        """Stops serving all topics, and returns the servers whose handlers may still be running."""
        servers = list(self._servers.copy())
        for server in servers:
            server._abort()
        return servers

    def _peer(self, target: Target, timeout: Seconds | None) -> Peer:
        """Resolves a target for the core."""
        found = self._direct(target)
        if isinstance(found, str):
            return self._run(operations.look_up(found, timeout))
        return found

    def _events(self, hooks: list[str], maxsize: int, snapshot: bool) -> Subscription[Event]:
        return self._subscribe(event, hooks, maxsize, snapshot)

    def _subscribe[T](
        self, make: Callable[[RawEvent], T | None], hooks: list[str], maxsize: int, snapshot: bool
    ) -> Subscription[T]:
        queue = _core.Events(count(maxsize, "maxsize"))
        self._core.subscribe(queue, hooks, snapshot)
        return Subscription(queue, make)

"""The API of a pool, on a simulated host."""

# A `Task` is a coroutine, but pyright accepts only native ones in place of an `async def`.
# pyright: reportIncompatibleMethodOverride=false

import asyncio
import re
import socket
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import cache
from ipaddress import ip_address
from typing import Any, Literal, NoReturn, cast, overload

from .. import _core, aio
from .._pools import operations
from .._pools.arguments import check_topic, positive, seed_of
from .._pools.base_pool import BasePool
from .._pools.dispatcher import HOOKS_END, current_hook_runner
from .._pools.shared_map import SharedMap
from .._pools.subscription import Subscription
from .._pools.topic_handler import TopicHandler, release_own_handler
from .._values.address import (
    Endpoint,
    Peer,
    Seconds,
    count,
    joined,
    name_of,
    optional_seconds,
    seconds,
    split,
)
from .._values.config import PoolConfig
from .._values.diagnosis import Diagnosis, Explanation
from .._values.events import RawEvent
from .._values.migration import MigrationProgress, MigrationReport, Step
from .._values.publications import Publication, PublicationsLost
from .._values.results import RequestResult
from .._values.types import Buffer, Delivery, HostPort, JoinResult, Member, Message, Readiness, Reply
from ..aio._subscribing import Subscribing
from ..aio._watch import BATCH
from ..errors import ClosedError, JoinError
from ._blocking import BlockingPool
from ._clock import POLL, Clock
from ._dispatcher import Dispatcher
from ._handle import Handle
from ._loop import Loop, new_loop
from ._publications import Publications
from ._request_server import Topics
from ._subscription import BlockingSubscription, Readers, SimulatedChanges
from ._task import CoroutineTask, Task

__all__ = ["SimulatedPool"]


type Target = SimulatedPool | Member | Endpoint

_DNS_PREFIX = re.compile(r"(?<![^/\s])dns(srv(noa)?)?\+(?!.*/)", re.IGNORECASE)


class UnresolvedError(JoinError, ValueError):
    """None of the seeds has an address in the simulation."""


class UnknownHostError(socket.gaierror, ValueError):
    """A host name has no address in the simulation."""


class SubscribingTask(Task[aio.Subscription[Publication | PublicationsLost]], Subscribing):
    """The task of `subscribe`, which also works in `async with`."""


class SimulatedPool(aio.Pool):
    """Replaces the coroutines of a pool with methods that start the operation and return a `Task`."""

    def __init__(self, clock: Clock, peers: Mapping[str, SimulatedPool], name: str, config: PoolConfig) -> None:
        self._clock = clock
        self._peers = peers
        self._name = name
        self._index = len(peers)
        self._host = Handle(clock.core.pool(self._index, config.id))
        self._pool = cast(_core.SimulatedPool, self._host)
        self._loop = new_loop(clock, name)
        self._hooks = Dispatcher(self._loop, config.id, None, config.name)
        self._topics = Topics(self._pool, self._loop)
        self._readers = Readers()
        self._publications = Publications(clock, self._host, name)
        self._is_open = True
        self._shut_down_at: float | None = None
        # The two compiled classes have the same methods, as far as `BasePool` uses them.
        BasePool.__init__(self, config, cast(_core.Pool, self._pool), self._hooks)
        self._sync = BlockingPool(self, config, self._core, self._hooks, lambda _: None)
        self._map = self._sync._map = SharedMap(self._core, self._follow_map)

    @property
    def name(self) -> str:
        """The node's name, unique in the simulation. Other nodes can use it as a host name."""
        return self._name

    @property
    def address(self) -> HostPort:
        """The node's virtual address."""
        return self._clock.core.addr(self._index)[:2]

    def __contains__(self, item: object) -> bool:
        return super().__contains__(item.name if isinstance(item, SimulatedPool) else item)

    def explain(self, member: SimulatedPool | Member | str, /) -> Explanation:
        """Explains why this node considers another alive, suspect or dead."""
        return super().explain(member.name if isinstance(member, SimulatedPool) else member)

    def forget(self, member: SimulatedPool | Member | str, /) -> None:
        """Makes all members stop trying to reconnect to a lost member."""
        super().forget(member.name if isinstance(member, SimulatedPool) else member)

    def join(self, seeds: Iterable[Target], *, timeout: Seconds | None = None) -> Task[JoinResult]:
        """Joins the pool through nodes, their names or addresses. Fails with `JoinError` if no seed responds."""
        return self._join(self._seeds(seeds), self._pool.leaves(), timeout)

    def _join(self, seeds: list[str], leaves: int, timeout: Seconds | None) -> Task[JoinResult]:
        """Joins, unless there have been more than `leaves` leaves."""
        peers, unresolved = self._resolve_all(seeds)
        if optional_seconds(timeout) == 0:
            self._check_up()
            return Task(f"join of {self.name}", lambda: True, _time_out)
        if unresolved and not peers:
            raise _join_error(UnresolvedError, unresolved)
        if not peers:
            self._check_up()
            return Task(f"join of {self.name}", lambda: True, lambda: JoinResult((), {}))

        def read(found: tuple[Any, ...]) -> JoinResult:
            result = JoinResult._from_core(found)
            failed = {**result.failed, **unresolved}
            if failed and not result.joined:
                raise _join_error(JoinError, failed)
            return JoinResult(result.joined, failed)

        exchange = self._task("join", self._pool.join(peers, leaves, optional_seconds(timeout)), read)
        return self._when_merged("join", exchange, timeout)

    def wait_ready(self, timeout: Seconds | None = 30.0) -> Task[Readiness]:
        """Waits until this node has joined another member and loaded the shared map, or the timeout has expired."""
        return self._when_merged("wait_ready", self._begin("wait_ready", operations.wait_ready(timeout)), timeout)

    def _when_merged[T](self, what: str, exchange: Task[T], timeout: Seconds | None) -> Task[T]:
        """Delays the end of a task until the delegate has merged the states that have arrived."""
        hooks = self._hooks
        if current_hook_runner.get() is hooks:
            return exchange
        deadline = self._clock.now + seconds(self.config.tcp_timeout if timeout is None else timeout)
        is_merged = False

        def is_done() -> bool:
            nonlocal is_merged
            is_merged = is_merged or (exchange.done and (not hooks.is_merging() or self._clock.now >= deadline))
            return is_merged

        return Task(f"{what} of {self.name}", is_done, exchange.result)

    def add_seeds(self, seeds: Iterable[Target]) -> None:
        """Adds seeds that the pool keeps trying to join. `SeedsTried` reports the first attempt."""
        added = self._seeds(seeds)
        self.config.replace(seeds=added)  # checks them
        self._check_up()
        self._pool.expect_seeds(added)
        leaves = self._pool.leaves()

        async def attempt() -> JoinResult:
            try:
                return await self._join(added, leaves, self._pool.added_seeds_timeout())
            except JoinError as error:
                return JoinResult((), error.failed)
            except TimeoutError as error:
                return JoinResult((), dict.fromkeys(added, str(error)))
            except ClosedError:
                self._check_up()
            return JoinResult((), dict.fromkeys(added, "cancelled by a later leave"))

        async def add_seeds() -> None:
            reached, failed, _ = await attempt()
            self._pool.seeds_tried(added, leaves, list(reached), list(failed.items()))

        CoroutineTask(self._loop, add_seeds(), quiet=True)

    def leave(self, timeout: Seconds | None = 5.0) -> Task[None]:
        """Finishes the accepted requests, and leaves the pool. The process keeps running, and can `join` again."""
        release_own_handler()
        return self._begin("leave", operations.leave(timeout))

    def shutdown(self, timeout: Seconds | None = 5.0) -> Task[None]:
        """Stops the pool without notifying the other members. The application's tasks and timers keep running.

        As in a real pool, the task waits up to a second for hooks and handlers, and then cancels them.
        """
        wait, hooks = optional_seconds(timeout), self._hooks
        if self._is_open:
            with self._publications.ending():
                self._host.shut_down(f"{self.name} was shut down before the task was done")
            self._is_open, self._shut_down_at = False, self._clock.now
        servers = self._topics.stop()
        has_work = servers or (hooks.hooks and (self._shut_down_at == self._clock.now or hooks.is_busy()))
        if not has_work or self._loop.is_closed() or current_hook_runner.get() is hooks:
            return self._finished("shutdown")

        async def ended(timeout: float) -> None:
            await asyncio.gather(hooks.ended(timeout), *(server._end(timeout) for server in servers))

        return CoroutineTask(self._loop, ended(HOOKS_END if wait is None else min(wait, HOOKS_END)), quiet=True)

    def broadcast(self, message: Buffer, *, name: str | Buffer = b"", timeout: Seconds | None = 0.0) -> Any:
        """Sends a message to every other member. You can await the result, but don't have to.

        Only a coroutine can wait for room in the queue. Other callers get `QueueFullError` immediately.
        """
        # The result is `Any`, so that a node also satisfies protocols that describe `gossip.Pool.broadcast`.
        can_wait = isinstance(asyncio._get_running_loop(), Loop) and asyncio.current_task() is not None
        return self._broadcast(message, name, timeout if can_wait else 0.0)

    @overload
    def send(
        self, target: Target, message: Buffer, *, reliable: Literal[True], timeout: Seconds | None = None
    ) -> Task[Delivery]: ...
    @overload
    def send(
        self, target: Target, message: Buffer, *, reliable: bool = False, timeout: Seconds | None = None
    ) -> Task[Delivery] | Task[None]: ...
    def send(
        self, target: Target, message: Buffer, *, reliable: bool = False, timeout: Seconds | None = None
    ) -> Task[Delivery] | Task[None]:
        """Sends a message to one member, in a datagram or, if `reliable`, over TCP."""
        if reliable:
            return self.send_reliable(target, message, timeout=timeout)
        self._pool.send_best_effort(self._resolve(target), message)
        return self._finished("send")

    def send_reliable(self, target: Target, message: Buffer, *, timeout: Seconds | None = None) -> Task[Delivery]:
        """Sends a message to one member over TCP. The task is done when the message has arrived or failed."""
        return self._begin("send", operations.send_reliable(self._resolve(target), message, timeout))

    def request(
        self,
        member: Target,
        topic: str,
        data: Buffer,
        *,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Task[bytes]:
        """Sends a request to a member. The task's result is the reply of its handler for `topic`."""
        task = self.request_first([member], topic, data, timeout=timeout, headers=headers)
        return Task(f"request of {self.name}", task._is_done, lambda: task.result().data, task._cancel)

    def request_first(
        self,
        members: Iterable[Target],
        topic: str,
        data: Buffer,
        *,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Task[Reply]:
        """Sends a request to the first of `members` that takes it. The task's result is that member and its reply."""
        return self._begin("request", operations.request_first(self, members, topic, data, timeout, headers))

    def call(
        self,
        topic: str,
        data: Buffer,
        *,
        key: str | Buffer | None = None,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Task[Reply]:
        """Calls a server of `topic`: the owner of `key`, or any. The task's result is that member and its reply."""
        return self._begin("call", operations.call(self, topic, data, key, timeout, headers))

    def request_all(
        self,
        topic: str,
        data: Buffer,
        *,
        members: Iterable[Target] | None = None,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Task[list[RequestResult]]:
        """Sends a request to all servers of `topic`, or to these `members`. The task has one result for each."""
        return self._begin("request_all", operations.request_all(self, topic, data, members, timeout, headers))

    def _callee(self, member: Target) -> Peer:
        return super()._callee(member.name if isinstance(member, SimulatedPool) else member)

    def serve(
        self,
        topic: str,
        handler: Callable[[Message], Awaitable[Buffer] | Buffer],
        *,
        limit: int = 1024,
        tasks: int | None = None,
    ) -> aio.RequestServer:
        """Answers the requests for `topic`, until the server is closed or the process ends.

        As in a real pool, an exception of the handler is logged, and the caller gets a `RequestError`. With `tasks`,
        at most so many handlers run at a time.
        """
        self._check_up()
        checked, limit = TopicHandler(self, check_topic(topic), handler), positive(limit, "limit")
        return self._topics.serve(checked, limit, None if tasks is None else positive(tasks, "tasks"))

    def publish(
        self, subject: str, data: Buffer, headers: Mapping[str, str] | None = None, timeout: Seconds | None = None
    ) -> Task[None]:
        """Sends data to every subscription to `subject`. The task is done when the node has accepted the publication."""
        self._published += 1
        # Otherwise a loop that only publishes could stop virtual time for ever.
        yields = self._published % BATCH == 0
        return self._publications.publish(subject, data, headers, timeout, yields=yields)

    def subscribe(self, subject: str, *, prefix: bool = False) -> SubscribingTask:
        """Subscribes to a subject, or with `prefix` to all that start with it. The task's result is the subscription."""
        task = self._publications.subscribe(subject, prefix)

        @cache
        def read() -> aio.Subscription[Publication | PublicationsLost]:
            subscription = task.result()
            wrapped = aio.Subscription(subscription)
            wrapped._watch = subscription._readers
            return wrapped

        return SubscribingTask(task._what, task._is_done, read, task._cancel)

    def dial(self, target: Target, id: int | None = None, *, timeout: Seconds | None = None) -> NoReturn:
        """Raises `NotImplementedError`, because a simulation has no sockets."""
        raise NotImplementedError("a simulation has no sockets; use gossip.testing.cluster")

    def ping(self, target: Target, *, timeout: Seconds | None = None) -> Task[float]:
        """Measures the round-trip time to a member, in seconds. The default timeout is `probe_timeout`."""
        return self._begin("ping", operations.ping(self._resolve(target), timeout))

    def doctor(self, target: Target, *, timeout: Seconds = 5.0) -> Task[Diagnosis]:
        """Tests UDP, TCP, label, keys and versions between this node and a peer."""
        return self._task("doctor", self._pool.doctor(self._resolve(target), seconds(timeout)), Diagnosis._from_core)

    def host_metrics(self, *, timeout: Seconds = 1.0) -> Task[str]:
        """Returns this node's metrics with the label `worker`. Each simulated node has a host of its own."""
        seconds(timeout)
        self._check_up()
        text = self._pool.worker_metrics(self.local_node.address[1])
        return Task(f"host_metrics of {self.name}", lambda: True, lambda: text)

    def all_metrics(self, *, timeout: Seconds = 1.0) -> Task[str]:
        """Returns the same text as `host_metrics`, because a simulated node has one pool and no port."""
        return self.host_metrics(timeout=timeout)

    def update_node(self, meta: Buffer, *, timeout: Seconds | None = 10.0) -> Task[None]:
        """Announces new metadata. The task is done when it has been gossiped."""
        return self._begin("update_node", operations.update_node(meta, timeout))

    def rotate_key(
        self, key: Buffer, *, send_key: bool = True, timeout: Seconds | None = 60.0
    ) -> Task[MigrationReport]:
        """Replaces the key on all members."""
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
    ) -> Task[MigrationReport]:
        """Changes the key or the label on all members, or turns on encryption.

        Like a real node, a restarted node has the keys and the label of its configuration.
        """
        migration = operations.migrate(
            key, encryption, label, until, by_hand, without_lost, without_crashed, send_key, timeout
        )
        earlier = len(self._pool.progress(0))
        task = self._begin("migrate", migration)
        if (report := operations.reporter(progress)) is None:
            return task

        async def migrate(reported: int) -> MigrationReport:
            while True:
                for fields in self._pool.progress(reported):
                    reported += 1
                    report(fields)
                if task.done:
                    return task.result()
                await asyncio.sleep(POLL)

        return CoroutineTask(self._loop, migrate(earlier), quiet=True)

    def wait_for(self, condition: int | Callable[[aio.Pool], object], *, timeout: Seconds | None = None) -> Task[None]:
        """Returns a task that is done when the pool has at least this many members, or `condition(pool)` is true."""
        return CoroutineTask(self._loop, super().wait_for(condition, timeout=timeout), quiet=True)

    def _check_up(self) -> None:
        if not self._is_open:
            raise ClosedError(f"{self.name} is down")

    def _begin[T](self, what: str, prepared: operations.Prepared[T]) -> Task[T]:
        operation, timeout, read = prepared
        return self._task(what, self._pool.start(operation, timeout), read)

    def _task[T](self, what: str, begun: _core.SimulatedCall, read: Callable[[Any], T]) -> Task[T]:
        call = self._host.follow(begun)
        return Task(f"{what} of {self.name}", lambda: call.is_done(), lambda: read(call.result()), call.cancel)

    def _finished(self, what: str) -> Task[None]:
        return Task(f"{what} of {self.name}", lambda: True, lambda: None)

    def _broadcast(self, message: Buffer, name: str | Buffer, timeout: Seconds | None) -> Task[None]:
        return self._begin("broadcast", operations.broadcast(message, name, timeout))

    def _subscribe[T](
        self, make: Callable[[RawEvent], T | None], hooks: list[str], maxsize: int, snapshot: bool
    ) -> Subscription[T]:
        queue = _core.Events(count(maxsize, "maxsize"))
        if self._is_open:
            self._pool.subscribe(queue, hooks, snapshot)
        else:
            queue.close()
        return BlockingSubscription(queue, make, self._clock, self._readers)

    def _follow_map(self, pool: _core.Pool) -> SimulatedChanges:
        changes = SimulatedChanges(pool, self._clock)
        self._readers.map_changes.add(changes)
        if not self._is_open:
            changes._queue.close()
        return changes

    def _wrap[T](self, subscription: Subscription[T]) -> aio.Subscription[T]:
        wrapped = aio.Subscription(subscription)
        wrapped._watch = self._readers
        return wrapped

    def _seeds(self, seeds: Iterable[Target]) -> list[str]:
        """Converts seeds to text."""
        if isinstance(seeds, str | bytes | Member | SimulatedPool):
            raise TypeError("seeds must be a list, such as [nodes[0]], not a single seed")
        return [
            f"{seed.name}/{joined(self._resolve(seed)[1])}" if isinstance(seed, SimulatedPool) else seed_of(seed)
            for seed in seeds
        ]

    def _resolve_all(self, seeds: Iterable[str]) -> tuple[list[Peer], dict[str, str]]:
        """Returns the seeds that have an address, and the others with the reason."""
        peers, unresolved = [], {}
        for seed in seeds:
            try:
                # Each name of a simulation has one address, so the kind of query doesn't matter.
                name, address = self._resolve(_DNS_PREFIX.sub("", seed))
            except ValueError as error:
                unresolved[seed] = str(error)
            else:
                # As in a real pool, a seed is a host name first. The member of that name may have an old address.
                peers.append((name, self._peers[seed].address if seed in self._peers else address))
        return list(dict.fromkeys(peers)), unresolved

    def _resolve(self, target: Target) -> Peer:
        if isinstance(target, SimulatedPool):
            if target._clock is not self._clock:
                raise ValueError(f"{target.name} must be a node of this simulation")
            return name_of(target.name), target.address
        if not isinstance(found := self._direct(target), str):
            return found
        name, _, endpoint = found.rpartition("/")
        host, port = split(endpoint.strip())
        name = name if name in self._peers else name.lstrip()
        if host in self._peers:
            host = self._peers[host].address[0]
        try:
            ip_address(host)
        except ValueError:
            raise UnknownHostError(f"{host!r} must be an IP address, a member or a node of the simulation") from None
        return name_of(name), (host, port)


def _time_out() -> NoReturn:
    raise TimeoutError("timed out")


def _join_error(kind: type[JoinError], failed: dict[str, str]) -> JoinError:
    reasons = "; ".join(f"{seed}: {reason}" for seed, reason in failed.items())
    return kind(f"could not join: {reasons}", list(failed.items()))

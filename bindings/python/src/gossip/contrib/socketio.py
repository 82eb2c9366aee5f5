"""Client managers for python-socketio, with which its servers share their clients without Redis.

    sio = socketio.AsyncServer(client_manager=AsyncGossipManager(seeds=["web.internal"], key_file="gossip.key"))

The manual's page docs/integrations/python-backends.md explains how to deploy them, and lists the differences from Redis.

**Settings.** Further keywords are the settings of `gossip.connect`. Each process opens a worker when it first needs
one, so a manager may be created before a fork. That worker has no label and no map, and takes any free port unless you
set `worker_ports`. Of the variables it reads only `GOSSIP_KEY`, `GOSSIP_KEY_FILE` and `GOSSIP_ALLOW_UNENCRYPTED`. If
your program has a node already, pass `pool` instead of settings. Unless that is the result of `gossip.connect`, the
manager then prints nothing until you set up logging.

**Losses.** If a server may have missed events, it logs a warning to `gossip.socketio`, and emits `publications_lost`
without data to its own clients, in every namespace. They stay connected, and should load their state again. Requests
from other processes to disconnect a client or change its rooms may be lost too, and so may acknowledgements.

**Exit.** A process that exits normally delivers its last events first. If it is killed, the servers report a loss.
uvicorn ends by SIGTERM, so await `start` and `close` in your application's lifespan. Pass them to `socketio.ASGIApp` as
`on_startup` and `on_shutdown` only if it wraps no other application, whose lifespan these keywords would turn off.

Events travel as JSON, and can have 1 MiB. Bytes are allowed, and count a third more. A character outside ASCII counts
6 or 12 bytes.
"""

import asyncio
import base64
import logging
import os
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from inspect import signature
from threading import Lock
from typing import TYPE_CHECKING, Any

from socketio.packet import Packet

from .. import aio
from .._base.log_records import get_logger
from .._pools.pool import Pool
from .._values.publications import Publication
from ._per_process import PerProcess
from ._versions import unsupported
from ._worker_node import Publications, Role, WorkerNode, pool_or_settings

_REQUIREMENT = ("python-socketio", "5.20")

if TYPE_CHECKING:
    # python-socketio has no types, and a public class must not have a base of unknown type.
    class PubSubManager:
        def __getattr__(self, name: str) -> Any: ...
        def set_server(self, server: Any) -> None: ...
        def pre_connect(self, eio_sid: str, namespace: str) -> Any: ...

    AsyncPubSubManager = PubSubManager
else:
    try:
        from socketio.async_pubsub_manager import AsyncPubSubManager
        from socketio.pubsub_manager import PubSubManager
    except ImportError as error:
        raise ImportError(unsupported(*_REQUIREMENT)) from error

__all__ = ["AsyncGossipManager", "GossipManager"]

log: logging.Logger = get_logger("gossip.socketio")

_LOST = (
    "events from other processes may have been lost; "
    "look for a process that was killed, frozen or cut off, or has another key"
)


class _Ended(BaseException):
    """Ends python-socketio's listening loop, which repeats after an `Exception` and logs an error after a return."""


class _Process:
    """The state of a manager in one process."""

    def __init__(self, node: WorkerNode) -> None:
        self.node = node
        self.host_id = os.urandom(16).hex()
        self.subscription: Publications | None = None
        self.listener: Any = None
        self.starting: asyncio.Task[None] | None = None
        self.lock = Lock()

    def subscribe(self, subject: str) -> None:
        with self.lock:
            self.subscription = self.subscription or self.node.subscribe(subject)


class _Shared:
    """The parts that the blocking and the asyncio manager have in common."""

    name: str = "gossip"
    json: Any
    server: Any
    write_only: bool

    def __init__(
        self,
        *,
        channel: str = "socketio",
        write_only: bool = False,
        logger: Any = None,
        json: Any = None,
        lost_event: str | None = "publications_lost",
        pool: Pool | aio.Pool | None = None,
        **settings: Any,
    ) -> None:
        """The first four arguments are those of `socketio.RedisManager`. `lost_event=None` only logs losses."""
        manager: Any = super()
        can_serve = hasattr(manager, "pre_connect") and hasattr(Packet, "deconstruct_binary")
        if not can_serve and not (write_only and "json" in signature(manager.__init__).parameters):
            raise RuntimeError(unsupported(*_REQUIREMENT))
        source = pool_or_settings(pool, settings)
        self._subject = f"socket.io:{channel}"
        self._lost_event = lost_event
        self._processes: PerProcess[_Process] = PerProcess(
            lambda: _Process(WorkerNode(source, log, self._role, self._processes.take))
        )
        manager.__init__(channel=channel, write_only=write_only, logger=logger, json=json)

    @property
    def host_id(self) -> str:
        """Differs in each process. Forked workers with one id would ignore each other's events as their own."""
        return self._processes.get().host_id

    @host_id.setter
    def host_id(self, value: str) -> None:
        self._processes.get().host_id = value

    def _role(self) -> Role:
        return Role.COMMAND if self.write_only or self.server is None else Role.SERVER

    def _encode(self, message: dict[str, Any]) -> bytes:
        # python-socketio encodes the bytes in events, but not those in acknowledgements.
        if message["method"] == "callback":
            args, attachments = Packet.deconstruct_binary(list(message["args"]))
            message = {**message, "args": args, "attachments": [base64.b64encode(a).decode() for a in attachments]}
        text: str | bytes = self.json.dumps(message)
        return text.encode() if isinstance(text, str) else text

    def _decode(self, publication: Publication) -> dict[str, Any]:
        """Returns an empty message, which python-socketio skips, if the data is invalid."""
        try:
            message: dict[str, Any] = self.json.loads(publication.data.decode())
            if message["method"] == "callback" and message["attachments"]:
                attachments = [base64.b64decode(each) for each in message["attachments"]]
                message["args"] = Packet.reconstruct_binary(message["args"], attachments)
        except Exception:
            text = "dropped an invalid event from %r; check that only Socket.IO publishes to %r"
            log.warning(text, publication.sender, self._subject)
            return {}
        return message


class GossipManager(_Shared, PubSubManager):
    """Replaces `socketio.RedisManager`. The server needs `async_mode="threading"`: a node can't use greenlets."""

    def set_server(self, server: Any) -> None:
        """Called by the server."""
        if (mode := server.eio.async_mode) != "threading":
            raise ValueError(f"GossipManager would block a server that uses {mode}; pass async_mode='threading'")
        super().set_server(server)

    def initialize(self) -> None:
        """python-socketio's name for `start`."""
        if self._role() is Role.SERVER:
            self.start()

    def start(self) -> None:
        """Joins the other servers, and listens to them. The first client of a process does this too."""
        process = self._processes.get()
        if not self.write_only and process.listener is None:
            process.subscribe(self._subject)
            with process.lock:
                process.listener = process.listener or self.server.start_background_task(self._run)

    def close(self) -> None:
        """Delivers the last events, and leaves. A later use opens a new node."""
        if (process := self._processes.take()) is not None:
            process.node.close()

    def pre_connect(self, eio_sid: str, namespace: str) -> Any:
        """Called by the server. A client is accepted only once the events of other processes reach this one."""
        self.start()
        return super().pre_connect(eio_sid, namespace)

    def _publish(self, data: dict[str, Any]) -> None:
        # Only a manager that listens gets the acknowledgement.
        if data.get("callback"):
            self.start()
        self._processes.get().node.publish(self._subject, self._encode(data))

    def _run(self) -> None:
        with suppress(_Ended):
            self._thread()

    def _listen(self) -> Iterator[dict[str, Any]]:
        for event in self._processes.get().subscription or ():
            if isinstance(event, Publication):
                yield self._decode(event)
                continue
            log.warning(_LOST)
            if self._lost_event is not None:
                for namespace in list(self.get_namespaces()):
                    self.emit(self._lost_event, None, namespace=namespace, ignore_queue=True)
        raise _Ended


class AsyncGossipManager(_Shared, AsyncPubSubManager):
    """Replaces `socketio.AsyncRedisManager`. Any event loop may emit, also a new one for each event."""

    def initialize(self) -> None:
        """Runs `start` in the background. Without a running loop, that waits for the first client or `call`."""
        try:
            loop = asyncio.get_running_loop()
        except RuntimeError:
            return
        process = self._processes.get()
        if self._role() is Role.SERVER and (process.starting is None or process.starting.done()):
            process.starting = loop.create_task(self.start())
            # The node logs a failure, and the next use raises it again.
            process.starting.add_done_callback(lambda task: task.cancelled() or task.exception())

    async def start(self) -> None:
        """Joins the other servers, and listens to them. The first client of a process does this too."""
        process = self._processes.get()
        if not self.write_only and (process.listener is None or process.listener.done()):
            await asyncio.to_thread(process.subscribe, self._subject)
            if process.listener is None or process.listener.done():
                process.listener = self.server.start_background_task(self._run)

    async def close(self) -> None:
        """Delivers the last events, and leaves. A later use opens a new node."""
        if (process := self._processes.take()) is not None:
            # The loop must stop watching the subscription before that is closed.
            for task in (process.starting, process.listener):
                if task is not None and task.cancel():
                    await asyncio.wait([task])
            await asyncio.to_thread(process.node.close)

    async def pre_connect(self, eio_sid: str, namespace: str) -> Any:
        """Called by the server. A client is accepted only once the events of other processes reach this one."""
        await self.start()
        return await super().pre_connect(eio_sid, namespace)

    async def _publish(self, data: dict[str, Any]) -> None:
        # Only a manager that listens gets the acknowledgement.
        if data.get("callback"):
            await self.start()
        await self._processes.get().node.publish_async(self._subject, self._encode(data))

    async def _run(self) -> None:
        with suppress(_Ended):
            await self._thread()

    async def _listen(self) -> AsyncIterator[dict[str, Any]]:
        if (subscription := self._processes.get().subscription) is None:
            raise _Ended
        async for event in aio.Subscription(subscription):
            if isinstance(event, Publication):
                yield self._decode(event)
                continue
            log.warning(_LOST)
            if self._lost_event is not None:
                for namespace in list(self.get_namespaces()):
                    await self.emit(self._lost_event, None, namespace=namespace, ignore_queue=True)
        raise _Ended

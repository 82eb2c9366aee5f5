"""FastAPI under the plain `uvicorn` command, with rooms over server-sent events. Each worker has its own node.

    pip install fastapi uvicorn
    gossip agent --bind 127.0.0.1:7946 &
    uvicorn rooms:app --workers 4 --timeout-graceful-shutdown 5 &
    curl -N http://127.0.0.1:8000/rooms/lobby &         in a browser: new EventSource("/rooms/lobby")
    curl -d hello http://127.0.0.1:8000/rooms/lobby

The workers have no fixed ports, so they find each other through the agent, but no message passes through it. The time
limit is for clients that have stopped reading. On several hosts, list the agents in ROOMS_SEEDS, set ROOMS_BIND_ADDR to
the host's private address, and give the pool a key. Anyone can read and write any room, so add your own login.

A stream has two kinds of events: `message`, whose data is a JSON string, and `reload`, which says that messages may be
missing. A real client then fetches the room from your database. Every stream begins with `reload`.
"""

import asyncio
import json
import logging
import os
import signal
import socket
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager, suppress
from functools import partial
from typing import Annotated

import gossip
from fastapi import FastAPI, HTTPException, Path, Request
from fastapi.responses import StreamingResponse
from gossip import aio

BACKLOG = 1000
"""The limit of queued events for one client."""
LONGEST = 16 << 10
"""The limit of a message, in bytes."""
HEARTBEAT = 15
"""Seconds of silence until a stream gets a comment. Proxies close idle connections."""
RELOAD = "event: reload\ndata: null\n\n"
NOT_JOINED = "this worker is still waiting for members"

# A subject has at most 255 bytes, and no zero byte.
Room = Annotated[str, Path(max_length=60, pattern=r"^[^\x00]+$")]

log = logging.getLogger("rooms")


class Rooms:
    """The clients of this worker. Each has a queue, so that a slow one delays no publisher."""

    def __init__(self, pool: aio.Pool) -> None:
        self.pool = pool
        self.clients: dict[str, set[asyncio.Queue[str]]] = {}
        self.joined = asyncio.Event()
        self.is_stopping = False

    async def relay(self) -> None:
        # A worker that is alone would accept messages that the other workers' clients never get.
        while not await self.pool.wait_ready(timeout=10):
            log.warning("%s; check that an agent runs at %s", NOT_JOINED, ", ".join(map(str, self.pool.config.seeds)))
        async with await self.pool.subscribe("room:", prefix=True) as publications:
            self.joined.set()
            log.info("worker %d has joined", os.getpid())
            async for event in publications:
                if isinstance(event, gossip.PublicationsLost):
                    self.tell_all(RELOAD)
                    continue
                # JSON escapes line breaks, which would let a message forge events.
                text = json.dumps(event.data.decode(errors="replace"))
                self.tell(event.subject.removeprefix("room:"), f"data: {text}\n\n")
                # The clients need their turn during a burst.
                await asyncio.sleep(0)

    async def has_joined(self) -> bool:
        """Waits a moment, because uvicorn gives requests to a new worker at once."""
        with suppress(TimeoutError):
            await asyncio.wait_for(self.joined.wait(), 2)
        return self.joined.is_set()

    def tell(self, room: str, event: str) -> None:
        for queue in self.clients.get(room, ()):
            if queue.full():
                while not queue.empty():
                    queue.get_nowait()
                queue.put_nowait(RELOAD)
            queue.put_nowait(event)

    def tell_all(self, event: str) -> None:
        for room in self.clients:
            self.tell(room, event)

    def stop(self) -> None:
        self.is_stopping = True
        self.tell_all(": this worker is stopping\n\n")

    async def stream(self, room: str) -> AsyncIterator[str]:
        if not await self.has_joined():
            # A browser reconnects after the end of a stream, but gives up after an error status.
            yield f": {NOT_JOINED}\n\n"
            return
        queue: asyncio.Queue[str] = asyncio.Queue(BACKLOG)
        self.clients.setdefault(room, set()).add(queue)
        try:
            yield RELOAD
            while not self.is_stopping:
                event = ":\n\n"
                with suppress(TimeoutError):
                    async with asyncio.timeout(HEARTBEAT):
                        event = await queue.get()
                yield event
        finally:
            self.clients[room].remove(queue)
            if not self.clients[room]:
                del self.clients[room]


@contextmanager
def on_stop_signal(callback: Callable[[], None]) -> Iterator[None]:
    """Adds a callback to uvicorn's handlers. It ends the lifespan only after all responses, too late to end streams."""
    loop = asyncio.get_running_loop()

    def handle(previous: Callable[..., object], *arguments: object) -> None:
        loop.call_soon_threadsafe(callback)
        previous(*arguments)

    with ExitStack() as stack:
        for number in (signal.SIGINT, signal.SIGTERM):
            # FastAPI's TestClient runs the lifespan in another thread, which can't set handlers.
            if threading.current_thread() is threading.main_thread() and callable(previous := signal.getsignal(number)):
                signal.signal(number, partial(handle, previous))
                stack.callback(signal.signal, number, previous)
        yield


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, Rooms]]:
    logging.basicConfig()  # shows the library's warnings too
    log.setLevel(logging.INFO)
    seeds = os.environ.get("ROOMS_SEEDS", "").replace(",", " ").split() or ["127.0.0.1:7946"]
    address = os.environ.get("ROOMS_BIND_ADDR", "").strip() or "127.0.0.1"
    config = gossip.Config(name=f"{socket.gethostname()}-{os.getpid()}", bind_addr=address, bind_port=0)
    # The end of the block delivers the last publications, and leaves.
    async with aio.Gossip(config) as node, asyncio.TaskGroup() as tasks:
        rooms = Rooms(node.register_pool(gossip.PoolConfig.lan(1, seeds=seeds)))
        # A task waits for the members, because uvicorn doesn't act on a signal until the lifespan has started.
        relay = tasks.create_task(rooms.relay())
        with on_stop_signal(rooms.stop):
            yield {"rooms": rooms}
        relay.cancel()


app = FastAPI(lifespan=lifespan)


@app.get("/readyz", status_code=204)
async def require_members(request: Request) -> None:
    if not await request.state.rooms.has_joined():
        raise HTTPException(503, NOT_JOINED, {"Retry-After": "1"})


@app.get("/rooms/{room}")
async def listen(room: Room, request: Request) -> StreamingResponse:
    headers = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}  # nginx would hold events back
    return StreamingResponse(request.state.rooms.stream(room), media_type="text/event-stream", headers=headers)


@app.post("/rooms/{room}", status_code=204)
async def say(room: Room, request: Request) -> None:
    await require_members(request)
    text = b""
    async for part in request.stream():
        text += part
        if len(text) > LONGEST:
            raise HTTPException(413, f"a message has at most {LONGEST} bytes")
    try:
        await request.state.rooms.pool.publish(f"room:{room}", text, timeout=5)
    except TimeoutError:
        raise HTTPException(503, "the message was not sent; try again", {"Retry-After": "1"}) from None

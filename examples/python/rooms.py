"""FastAPI under the plain `uvicorn` command, with rooms over server-sent events. Each worker has its own node.

    pip install fastapi uvicorn
    uvicorn rooms:app --workers 4 --timeout-graceful-shutdown 5 &
    curl -N http://127.0.0.1:8000/rooms/lobby &         in a browser: new EventSource("/rooms/lobby")
    curl -d hello http://127.0.0.1:8000/rooms/lobby

The time limit is for clients that have stopped reading. On several hosts, set GOSSIP_SEEDS and GOSSIP_KEY_FILE. Anyone
can read and write any room, so add your own login.

A stream has two kinds of events: `message`, whose data is a JSON string, and `reload`, which says that messages may be
missing. A real client then fetches the room from your database. Every stream begins with `reload`.
A client that is 4 MiB behind delays the publishers by up to a second; chat.py avoids that with queues of its own.
"""

import asyncio
import json
import signal
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager
from functools import partial
from typing import Annotated
from weakref import WeakSet

import gossip
from fastapi import FastAPI, HTTPException, Path, Request
from fastapi.responses import Response, StreamingResponse
from gossip import aio

LONGEST = 16 << 10
"""The limit of a message, in bytes."""
HEARTBEAT = 15
"""Seconds of silence until a stream gets a comment. Proxies close idle connections."""
PATIENCE = 4.5
"""Seconds that a request waits for the pool. A first publication can take 4 s beside a frozen member."""
RELOAD = "event: reload\ndata: null\n\n"

# A subject has at most 255 bytes, and no zero byte.
Room = Annotated[str, Path(max_length=60, pattern=r"^[^\x00]+$")]

pool = aio.connect("rooms")
stopping = threading.Event()
subscriptions: WeakSet[aio.Subscription[object]] = WeakSet()


async def stream(room: str) -> AsyncIterator[str]:
    try:
        await pool.wait_for(1, timeout=PATIENCE)
        async with pool.subscribe(f"room:{room}") as subscription:
            subscriptions.add(subscription)
            yield RELOAD
            while not stopping.is_set():
                yield await next_event(subscription)
    except gossip.NotReadyError, gossip.ClosedError:
        # A browser reconnects after the end of a stream, but gives up after an error status.
        yield ": this worker is starting or stopping\n\n"


async def next_event(subscription: aio.Subscription[gossip.Publication | gossip.PublicationsLost]) -> str:
    try:
        async with asyncio.timeout(HEARTBEAT):
            event = await subscription.get()
    except TimeoutError:
        return ":\n\n"
    if isinstance(event, gossip.PublicationsLost):
        return RELOAD
    # JSON escapes line breaks, which would let a message forge events.
    return f"data: {json.dumps(event.data.decode(errors='replace'))}\n\n"


def end_streams() -> None:
    stopping.set()
    for subscription in subscriptions:
        subscription.close()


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
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    # The end of the block delivers the last publications, and leaves.
    async with pool.lifespan(app):
        with on_stop_signal(end_streams):
            yield


app = FastAPI(lifespan=lifespan)


@app.exception_handler(TimeoutError)  # includes NotReadyError
async def unavailable(request: Request, error: Exception) -> Response:
    return Response("nothing was sent; try again", 503, {"Retry-After": "1"})


@app.get("/readyz", status_code=204)
async def require_readiness() -> None:
    await pool.wait_for(1, timeout=0)


@app.get("/rooms/{room}")
async def listen(room: Room) -> StreamingResponse:
    headers = {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}  # nginx would hold events back
    return StreamingResponse(stream(room), media_type="text/event-stream", headers=headers)


@app.post("/rooms/{room}", status_code=204)
async def say(room: Room, request: Request) -> None:
    text = b""
    async for part in request.stream():
        text += part
        if len(text) > LONGEST:
            raise HTTPException(413, f"a message has at most {LONGEST} bytes")
    await pool.publish(f"room:{room}", text, timeout=PATIENCE)

"""A chat with rooms and presence, whose copies need no broker.

    pip install starlette uvicorn websockets
    uvicorn chat:app --workers 4 --ws-max-size 16384

Open http://127.0.0.1:8000/?user=Ann and /?user=Ben&room=lobby. On several hosts, set GOSSIP_SEEDS and GOSSIP_KEY_FILE.

Messages are publications, and presence is in the shared map. A page gets the list of users once, and then only changes.

When its copy stops, chat.html reconnects, gets the recent messages, skips those that it has, and sends its unconfirmed
ones again. A copy has only the messages since its own start, so the page also says that some may be missing.
Anyone can use any name, so add your own login.
"""

import asyncio
import json
import uuid
from collections import OrderedDict
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import gossip
from gossip import aio
from starlette.applications import Starlette
from starlette.responses import HTMLResponse
from starlette.routing import Route, WebSocketRoute
from starlette.websockets import WebSocket, WebSocketDisconnect

RECENT = 1000
"""The messages of all rooms that a copy keeps for clients that reconnect."""
BACKLOG = 2 * RECENT
"""The limit of queued events for one client."""
RELOAD = json.dumps({"type": "reload"})

pool = aio.connect("chat")
rooms: dict[str, Room] = {}
recent: OrderedDict[tuple[str, str], str] = OrderedDict()


class Room:
    """A room's clients on this copy. Each has a queue, so that a slow one delays no other."""

    def __init__(self, name: str) -> None:
        self.prefix = f"{len(name)}/{name}/"  # the length keeps the rooms "a" and "a/b" apart
        self.clients: set[asyncio.Queue[str]] = set()
        self.users: set[str] = set()
        self.following = asyncio.create_task(self.follow_presence())

    async def follow_presence(self) -> None:
        async for entries in pool.map.watch(prefix=self.prefix):
            before, now = self.users, {entry.value.decode(errors="replace") for entry in entries}
            self.users = now
            if now != before:
                self.tell(json.dumps({"type": "presence", "joined": [*now - before], "left": [*before - now]}))

    def everyone(self) -> str:
        return json.dumps({"type": "presence", "users": sorted(self.users)})

    def tell(self, event: str) -> None:
        for queue in self.clients:
            if queue.full():
                while not queue.empty():
                    queue.get_nowait()
                queue.put_nowait(RELOAD)
                queue.put_nowait(self.everyone())
            queue.put_nowait(event)


async def relay_messages(subscribed: asyncio.Event) -> None:
    await pool.wait_for(1)  # until the pool is ready, however long that takes
    async with pool.subscribe("room:", prefix=True) as publications:
        subscribed.set()
        async for event in publications:
            if isinstance(event, gossip.PublicationsLost):
                for room in rooms.values():
                    room.tell(RELOAD)
                continue
            with suppress(ValueError, KeyError, TypeError):  # any member can publish anything
                deliver(event.subject.removeprefix("room:"), json.loads(event.data))


def deliver(name: str, message: dict[str, str]) -> None:
    if (key := (name, message["id"])) in recent:
        return
    recent[key] = json.dumps({**message, "type": "message"})
    if name in rooms:
        rooms[name].tell(recent[key])
    if len(recent) > RECENT:
        recent.popitem(last=False)


async def serve(socket: WebSocket) -> None:
    name, user = socket.query_params.get("room") or "lobby", socket.query_params.get("user", "")[:40] or "guest"
    await socket.accept()
    if len(name) > 40 or "\0" in name:
        return await socket.close(1008, "The name of a room has at most 40 characters, and no zero byte.")
    if not socket.state.subscribed.is_set():
        return await socket.close(1013, "This copy is not ready.")
    room = rooms[name] = rooms.get(name) or Room(name)
    queue: asyncio.Queue[str] = asyncio.Queue(BACKLOG)
    for event in [room.everyone(), *(event for (its_room, _), event in recent.items() if its_room == name)]:
        queue.put_nowait(event)
    room.clients.add(queue)
    writing, presence = asyncio.create_task(write(socket, queue)), f"{room.prefix}{uuid.uuid4()}"
    try:
        # An own entry disappears with this copy, even after a crash.
        pool.map.own[presence] = user.encode()
        async for sent in socket.iter_json():
            message = {"id": str(sent["id"]), "user": user, "text": str(sent["text"])}
            await pool.publish(f"room:{name}", json.dumps(message).encode())
    except ValueError, KeyError, TypeError:
        await socket.close(1003, "expected JSON with an id and a text")
    finally:
        writing.cancel()
        pool.map.own.pop(presence, None)
        room.clients.remove(queue)
        if not room.clients:
            rooms.pop(name).following.cancel()


async def write(socket: WebSocket, queue: asyncio.Queue[str]) -> None:
    with suppress(WebSocketDisconnect, RuntimeError):  # the connection has closed
        while True:
            await socket.send_text(await queue.get())


@asynccontextmanager
async def lifespan(app: Starlette) -> AsyncIterator[dict[str, asyncio.Event]]:
    # The end of the block delivers the last publications, and leaves.
    async with pool.lifespan(app), asyncio.TaskGroup() as tasks:
        relay = tasks.create_task(relay_messages(subscribed := asyncio.Event()))
        yield {"subscribed": subscribed}
        relay.cancel()


page = HTMLResponse(Path(__file__).with_suffix(".html").read_bytes())
app = Starlette(routes=[Route("/", page), WebSocketRoute("/socket", serve)], lifespan=lifespan)

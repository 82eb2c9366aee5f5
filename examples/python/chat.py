"""A chat with rooms and presence, whose copies need no broker: `chat.py NAME PORT [SEED...]`.

    pip install starlette uvicorn wsproto
    chat.py ada 7001 127.0.0.1:7002 &       open http://127.0.0.1:7001/?user=Ann
    chat.py bob 7002 127.0.0.1:7001 &       open http://127.0.0.1:7002/?user=Ben&room=lobby

Messages are publications, and presence is in the shared map. A page gets the list of users once, and then only changes.

When its copy stops, chat.html reconnects, gets the recent messages, skips those that it has, and sends its unconfirmed
ones again. A copy has only the messages since its own start, so the page also says that some may be missing.
Anyone can use any name, so add your own login.
"""

import asyncio
import json
import sys
import uuid
from collections import OrderedDict
from contextlib import suppress
from pathlib import Path

import gossip
from gossip import aio
from gossip.contrib import uvicorn
from starlette.applications import Starlette
from starlette.responses import HTMLResponse
from starlette.routing import Route, WebSocketRoute
from starlette.websockets import WebSocket, WebSocketDisconnect

RECENT = 1000
"""The messages of all rooms that a copy keeps for clients that reconnect."""
BACKLOG = 2 * RECENT
"""The limit of queued events for one client."""
RELOAD = json.dumps({"type": "reload"})


class Chat:
    """The clients of this copy. Each has a queue, so that a slow one delays no other."""

    def __init__(self, pool: aio.Pool) -> None:
        self.pool = pool
        self.rooms: dict[str, set[asyncio.Queue[str]]] = {}
        self.recent: OrderedDict[tuple[str, str], str] = OrderedDict()
        self.present: dict[str, dict[str, str]] = {}
        """For each room, the users on all copies by their keys in the map. A user has one key for each open page."""

    def everyone(self, room: str) -> str:
        return json.dumps({"type": "presence", "users": sorted(set(self.present.get(room, {}).values()))})

    def tell(self, room: str, event: str) -> None:
        for queue in self.rooms.get(room, ()):
            if queue.full():
                while not queue.empty():
                    queue.get_nowait()
                queue.put_nowait(RELOAD)
                queue.put_nowait(self.everyone(room))
            queue.put_nowait(event)

    async def relay_messages(
        self, publications: aio.Subscription[gossip.Publication | gossip.PublicationsLost]
    ) -> None:
        async for event in publications:
            if isinstance(event, gossip.PublicationsLost):
                for room in self.rooms:
                    self.tell(room, RELOAD)
                continue
            room = event.subject.removeprefix("room:")
            with suppress(ValueError, KeyError, TypeError):  # any member can publish anything
                message = json.loads(event.data)
                if (key := (room, message["id"])) not in self.recent:
                    self.recent[key] = json.dumps({**message, "type": "message"})
                    self.tell(room, self.recent[key])
            if len(self.recent) > RECENT:
                self.recent.popitem(last=False)

    async def relay_presence(self) -> None:
        async for change in self.pool.events(gossip.EntryChanged):
            if change.key is None:
                self.load_presence()
            else:
                self.change_presence(change.key, change.value)

    def load_presence(self) -> None:
        self.present.clear()
        for entry in self.pool.map.entries():
            self.present.setdefault(entry.key.rpartition("/")[0], {})[entry.key] = entry.value.decode(errors="replace")
        for room in self.rooms:
            self.tell(room, self.everyone(room))

    def change_presence(self, key: str, value: bytes | None) -> None:
        room = key.rpartition("/")[0]
        users = self.present.setdefault(room, {})
        before = set(users.values())
        if value is None:
            users.pop(key, None)
        else:
            users[key] = value.decode(errors="replace")
        if (now := set(users.values())) != before:
            self.tell(room, json.dumps({"type": "presence", "joined": [*now - before], "left": [*before - now]}))
        if not users:
            del self.present[room]

    async def serve(self, socket: WebSocket) -> None:
        room, user = socket.query_params.get("room") or "lobby", socket.query_params.get("user", "")[:40] or "guest"
        await socket.accept()
        if len(room) > 40 or "\0" in room:
            return await socket.close(1008, "The name of a room has at most 40 characters, and no zero byte.")
        # An own entry disappears with this copy, even after a crash.
        self.pool.map.own[presence := f"{room}/{uuid.uuid4()}"] = user.encode()
        queue: asyncio.Queue[str] = asyncio.Queue(BACKLOG)
        queue.put_nowait(self.everyone(room))
        for (its_room, _), event in self.recent.items():
            if its_room == room:
                queue.put_nowait(event)
        self.rooms.setdefault(room, set()).add(queue)
        writing = asyncio.create_task(write(socket, queue))
        try:
            async for sent in socket.iter_json():
                message = {"id": str(sent["id"]), "user": user, "text": str(sent["text"])}
                await self.pool.publish(f"room:{room}", json.dumps(message).encode())
        except (ValueError, KeyError, TypeError):
            await socket.close(1003, "expected JSON with an id and a text")
        finally:
            writing.cancel()
            del self.pool.map.own[presence]
            self.rooms[room].remove(queue)
            if not self.rooms[room]:
                del self.rooms[room]


async def write(socket: WebSocket, queue: asyncio.Queue[str]) -> None:
    with suppress(WebSocketDisconnect, RuntimeError):  # the connection has closed
        while True:
            await socket.send_text(await queue.get())


async def main(name: str, port: str, *seeds: str) -> None:
    async with aio.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=int(port))) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, seeds=seeds, map_size=64 << 20))
        listener, chat = node.listen_tcp(), Chat(pool)
        page = HTMLResponse(Path(__file__).with_suffix(".html").read_bytes())
        app = Starlette(routes=[Route("/", page), WebSocketRoute("/socket", chat.serve)])
        # Before the first client, so that it misses nothing.
        publications = await pool.subscribe("room:", prefix=True)
        relays = [asyncio.create_task(relay) for relay in (chat.relay_messages(publications), chat.relay_presence())]
        print("http://{}:{}".format(*node.address), flush=True)
        # After SIGTERM it closes the WebSockets. The end of the block then delivers the last publications.
        await uvicorn.serve(app, listener, ws_max_size=16 << 10, log_level="warning")
    await asyncio.gather(*relays)


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        asyncio.run(main(*sys.argv[1:]))

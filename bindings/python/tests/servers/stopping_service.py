"""A service that `test_stopping.py` stops: `stopping_service.py SERVER SEED LIMIT`.

A request for `/wait` creates the file `waiting`, and runs until the file `go` exists. The leave creates `leaving`, and
is delayed while `hold` exists. With uvicorn, each request and the end of the lifespan write to the map.
"""

import asyncio
import signal
import sys
import time
from pathlib import Path
from typing import Any

import gossip
from gossip import aio
from support import config

SERVER, SEED, LIMIT = sys.argv[1], sys.argv[2], int(sys.argv[3])
POOL = gossip.PoolConfig.lan(1, map_size=1 << 20)
inboxes: list[object] = []


def hold_leave() -> None:
    Path("leaving").touch()
    while Path("hold").exists():
        time.sleep(0.01)


async def with_uvicorn() -> None:
    from gossip.contrib import uvicorn

    async def app(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "lifespan":
            await receive()
            await send({"type": "lifespan.startup.complete"})
            await receive()
            pool.map["lifespan"] = b""
            await send({"type": "lifespan.shutdown.complete"})
            return
        while scope["path"] == "/wait" and not Path("go").exists():
            Path("waiting").touch()
            await asyncio.sleep(0.01)
        pool.map[scope["path"]] = b""
        await send({"type": "http.response.start", "status": 200, "headers": [(b"content-length", b"0")]})
        await send({"type": "http.response.body"})

    async def leave(node: aio.Gossip, leave: Any = aio.Gossip.leave) -> None:
        hold_leave()
        await leave(node)

    setattr(aio.Gossip, "leave", leave)  # noqa: B010
    options: dict[str, Any] = {}
    if SERVER == "uvicorn with a trigger":
        stopping = asyncio.Event()
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
        options["shutdown_trigger"] = stopping.wait
    async with aio.Gossip(config("web")) as node:
        pool, listener = node.register_pool(POOL), node.listen_tcp()
        inboxes.append(pool.sync.messages())
        await pool.join([SEED], timeout=60)
        await uvicorn.serve(app, listener, log_level="critical", timeout_graceful_shutdown=LIMIT, **options)


def without_asyncio() -> None:
    def app(environ: dict[str, Any], start: Any) -> list[bytes]:
        while environ["PATH_INFO"] == "/wait" and not Path("go").exists():
            Path("waiting").touch()
            time.sleep(0.01)
        start("200 OK", [("Content-Length", "0")])
        return []

    def leave(node: gossip.Gossip, timeout: Any = None, leave: Any = gossip.Gossip.leave) -> None:
        hold_leave()
        leave(node, timeout)

    setattr(gossip.Gossip, "leave", leave)  # noqa: B010
    with gossip.Gossip(config("web")) as node:
        pool, listener = node.register_pool(POOL), node.listen_tcp()
        inboxes.append(pool.messages())
        pool.join([SEED], timeout=60)
        if SERVER == "exit_on_signals":
            gossip.exit_on_signals()
            Path("waiting").touch()
            while True:
                time.sleep(0.05)
        from gossip.contrib import gunicorn

        options: dict[str, Any] = {"loglevel": "critical", "control_socket_disable": True}
        options |= {"threads": 4} if SERVER.endswith("gthread") else {}
        gunicorn.run(app, listener, workers=2, worker_class=SERVER.split()[1], graceful_timeout=LIMIT, **options)


if SERVER.startswith("uvicorn"):
    asyncio.run(with_uvicorn())
else:
    without_asyncio()

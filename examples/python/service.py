"""A complete service for production, whose copies share settings in the map. It needs `pip install uvicorn starlette`.

    (umask 077; gossip keys generate > key)
    export KEY_FILE=key NODE_ADDR=127.0.0.1 SEEDS=127.0.0.1:7001,127.0.0.1:7002
    NODE_NAME=ada NODE_PORT=7001 service.py &
    NODE_NAME=bob NODE_PORT=7002 service.py &
    curl -X PUT -d on 127.0.0.1:7001/entries/dark-mode
    curl 127.0.0.1:7002/entries/dark-mode

examples/service.yaml runs it in Kubernetes, and explains the variables and `--min-members N`. examples/c/service.c is
the same service in C. The HTTP routes have no access control: add your own.
"""

import asyncio
import logging
import os
import re
import signal
import sys
from typing import NoReturn

import gossip
from gossip import aio
from gossip.contrib import uvicorn
from starlette.applications import Starlette
from starlette.requests import ClientDisconnect, Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

log = logging.getLogger("service")

KEY = re.compile(r"[A-Za-z0-9._/-]{1,255}")
LARGEST_VALUE = 1 << 20

REQUEST_TIMEOUT = 10
"""Seconds that running requests get when the service stops."""


class Health(gossip.Delegate):
    """What the probes report. After the start, neither depends on other members: a partition takes no copy down."""

    def __init__(self) -> None:
        self.has_started = False
        self.has_ended = False
        self.stopping = asyncio.Event()

    def notify_shutdown(self) -> None:
        self.has_ended = True


def application(node: aio.Gossip, pool: aio.Pool, health: Health) -> Starlette:
    async def readyz(request: Request) -> Response:
        return Response(status_code=200 if health.has_started and not health.stopping.is_set() else 503)

    async def healthz(request: Request) -> Response:
        return Response(status_code=503 if health.has_ended else 200)

    async def metrics(request: Request) -> Response:
        return PlainTextResponse(node.metrics(), media_type="text/plain; version=0.0.4")

    async def entry(request: Request) -> Response:
        if not KEY.fullmatch(key := request.path_params["key"]):
            return Response(status_code=404)
        if not health.has_started:
            return Response(status_code=503)
        if request.method != "PUT":
            value = pool.map.get(key)
            return Response(value, 404 if value is None else 200)
        body = bytearray()
        try:
            async for chunk in request.stream():
                body += chunk
                if len(body) > LARGEST_VALUE:
                    return Response(status_code=413)
            pool.map[key] = body
        except ClientDisconnect:
            return Response(status_code=400)
        except gossip.MapFullError:
            return Response(status_code=507)
        return Response(status_code=204)

    routes = [Route("/readyz", readyz), Route("/healthz", healthz), Route("/metrics", metrics)]
    return Starlette(routes=[*routes, Route("/entries/{key:path}", entry, methods=["GET", "PUT"])])


def setting(name: str, default: str = "") -> str:
    return os.environ.get(name, "").strip() or default


def seconds(name: str, default: int) -> int:
    if not re.fullmatch(r"[0-9]{1,6}", text := setting(name, str(default))):
        raise ValueError(f"{name} must be a whole number of seconds")
    return int(text)


def min_members() -> int:
    match sys.argv[1:]:
        case []:
            return 0
        case ["--min-members", count] if count.strip().isdecimal():
            return int(count)
    raise ValueError("usage: the only option is --min-members N")


async def serve(node: aio.Gossip, config: gossip.PoolConfig, ready_timeout: int, stop_delay: int) -> None:
    health = Health()
    for number in (signal.SIGTERM, signal.SIGINT):
        # A repeated signal changes nothing.
        asyncio.get_running_loop().add_signal_handler(number, health.stopping.set)
    pool = node.register_pool(config, health)
    listener = node.listen_tcp()

    async def start() -> None:
        # This copy lacks members or their map, and the pool logs why. Staying unready halts a rolling update.
        while (readiness := await pool.wait_ready(max(ready_timeout, 1))) is gossip.Readiness.INCOMPLETE:
            pass
        if not readiness and config.seeds:
            log.warning("serving without the whole map (alone); check SEEDS, unless this is the first copy")
        health.has_started = True

    async def stop() -> None:
        await health.stopping.wait()
        # Step 1: the readiness probe fails, and the load balancers get time to notice.
        await asyncio.sleep(stop_delay if health.has_started else 0)

    async with node, asyncio.TaskGroup() as tasks:
        log.info("%s listens on %s:%d", node.node_name, *node.address)
        starting = tasks.create_task(start())
        # Step 2: it returns when the running requests have ended.
        await uvicorn.serve(
            application(node, pool, health),
            listener,
            shutdown_trigger=stop,
            timeout_graceful_shutdown=REQUEST_TIMEOUT,
            log_level="warning",
        )
        starting.cancel()
    # Steps 3 and 4: the end of the block has left the pool, and shut the node down.


def refuse(error: Exception) -> NoReturn:
    print(error, file=sys.stderr)
    sys.exit(2)


def main() -> None:
    logging.basicConfig(format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    log.setLevel(logging.INFO)
    try:
        if not setting("KEY_FILE"):
            raise ValueError("usage: set KEY_FILE, and if needed NODE_NAME, NODE_ADDR, NODE_PORT and SEEDS")
        times = seconds("READY_TIMEOUT", 30), seconds("STOP_DELAY", 5)
        # The pool saves a rotated key in this file, so that the next start has it.
        pool = gossip.PoolConfig.lan(1, seeds=setting("SEEDS"), key_file=setting("KEY_FILE"), map_size=64 << 20)
        pool = pool.replace(min_members=min_members())
        config = gossip.Config(bind_port=int(setting("NODE_PORT", "7946")))
        config = config.replace(
            name=setting("NODE_NAME", config.name), bind_addr=setting("NODE_ADDR") or config.bind_addr
        )
        node = aio.Gossip(config)
    except (OSError, ValueError) as error:
        refuse(error)
    try:
        asyncio.run(serve(node, pool, *times))
    except gossip.ConfigError as error:
        refuse(error)
    except gossip.WritesLostError as error:
        # Without a map file, the settings end with the last copy.
        log.warning("%s", error)


if __name__ == "__main__":
    main()

"""`gossip demo`: runs a cluster on loopback in one process."""

import argparse
import asyncio
import itertools
import sys
import time
from collections.abc import Callable
from functools import partial

from gossip import Config, Gossip, GossipError, PoolConfig

from ..config.settings import Settings
from ..daemon.agent import Agent
from ..dashboard.view import Event, View, endpoint
from ..output.lines import Lines
from ..output.terminal import has_colour, paint
from ..status import FAILED, USAGE, Failure

__all__ = ["run"]

PATIENCE = 20.0
NAMES = ("ada", "ben", "cleo", "dora", "emil", "finn", "gwen", "hugo", "iris", "juri", "kaya", "lars")
ROLES = ("web", "db", "cache", "queue")


def run(arguments: argparse.Namespace) -> int:
    """Plays until Ctrl-C, or once."""
    lines = Lines(arguments.json)
    try:
        return asyncio.run(_play(arguments, lines))
    finally:
        lines.close()


async def _play(arguments: argparse.Namespace, lines: Lines) -> int:
    try:
        config = Config(name=NAMES[0], bind_addr="127.0.0.1", bind_port=arguments.port)
    except GossipError as error:
        raise Failure(str(error), USAGE) from None
    settings = Settings(config, (_pool(0),), control="off", json=arguments.json)
    agent = Agent(settings, lines, lambda: settings, bind_option="--port")
    running = asyncio.create_task(agent.run())
    started = asyncio.create_task(agent.started.wait())
    await asyncio.wait([running, started], return_when=asyncio.FIRST_COMPLETED)
    if running.done():
        started.cancel()
        return await running
    say = _Narrator(arguments.json)
    cluster = Cluster(agent.view, arguments.nodes, say, 0.0 if arguments.once else 2.5)
    scene = asyncio.create_task(asyncio.to_thread(cluster.play, arguments.once))
    await asyncio.wait([running, scene], return_when=asyncio.FIRST_COMPLETED)
    cluster.ending = True
    agent.stop()
    status = await running
    seen = await scene
    await asyncio.to_thread(cluster.close)
    return status if seen else FAILED


class _Narrator:
    """Announces each step on standard error."""

    def __init__(self, quiet: bool) -> None:
        self._quiet = quiet

    def __call__(self, text: str) -> None:
        if not self._quiet:
            time.sleep(0.05)
            print(paint(f"-- {text}", "strong", has_colour(sys.stderr)), file=sys.stderr, flush=True)


class Cluster:
    """The other nodes, and what they do."""

    def __init__(self, view: View, size: int, say: Callable[[str], None], pause: float) -> None:
        self.ending = False
        self._first = view.node
        self._heard: set[str] = set()
        view.listeners.append(self._hear)
        self._size = size
        self._say = say
        self._pause = pause
        self._nodes: dict[int, Gossip] = {}
        self._ports: dict[int, int] = {}

    def play(self, once: bool) -> bool:
        """Repeats the demo. Returns false if an expected change did not happen in time."""
        try:
            return self._play(once)
        except (GossipError, OSError) as error:
            # Errors are expected after Ctrl-C, which closes the first node.
            if not self.ending:
                self._say(f"the demo failed: {str(error) or type(error).__name__}")
            return self.ending

    def _play(self, once: bool) -> bool:
        host, port = self._first.address
        self._say(f"dashboard: http://{host}:{port}/ (press Ctrl-C to stop)")
        for number in range(1, self._size):
            self._start(number)
            if not self._seen(number, True):
                return self.ending
        for round in itertools.count():
            number = 1 + round % (self._size - 1)
            name = NAMES[number]
            pool = self._nodes[number].pool(1)
            self._rest(f"{name} sends a message to all members")
            text = f"hello from {name}, round {round + 1}"
            pool.broadcast(text.encode())
            self._wait(partial(self._heard.__contains__, text), 2.0)
            self._rest(f"{name} crashes, and the other members detect it")
            self._nodes.pop(number).shutdown()
            if not self._seen(number, False):
                return self.ending
            self._rest(f"{name} comes back")
            self._start(number)
            if not self._seen(number, True):
                return self.ending
            self._rest(f"{name} has new metadata")
            self._nodes[number].pool(1).update_node(f"role={ROLES[round % 4]} round={round + 1}".encode())
            self._rest(f"{name} leaves")
            with self._nodes.pop(number):
                pass
            if not self._seen(number, False):
                return self.ending
            if once or self.ending:
                return True
            self._rest(f"{name} comes back")
            self._start(number)
        return True

    def close(self) -> None:
        """Shuts down all nodes except the first."""
        for node in self._nodes.values():
            node.shutdown()

    def _start(self, number: int) -> None:
        # Reuse the port: a remembered name that returns at another address is a conflict.
        node = Gossip(Config(name=NAMES[number], bind_addr="127.0.0.1", bind_port=self._ports.get(number, 0)))
        self._ports[number] = node.address[1]
        self._nodes[number] = node.start()
        # A join would keep Ctrl-C waiting.
        node.register_pool(_pool(number).replace(seeds=[endpoint(self._first.address)]))

    def _rest(self, next_text: str) -> None:
        deadline = time.monotonic() + self._pause
        while time.monotonic() < deadline and not self.ending:
            time.sleep(0.1)
        if not self.ending:
            self._say(next_text)

    def _hear(self, event: Event) -> None:
        if event["event"] == "message":
            self._heard.add(event["text"])

    def _seen(self, number: int, there: bool) -> bool:
        pool, name = self._first.pool(1), NAMES[number]
        if not (seen := self._wait(lambda: (name in pool) == there)) and not self.ending:
            self._say(f"{name} {'has not joined' if there else 'is still a member'} after {PATIENCE:g} s")
        return seen

    def _wait(self, condition: Callable[[], bool], seconds: float = PATIENCE) -> bool:
        deadline = time.monotonic() + seconds
        while not condition():
            if self.ending or time.monotonic() > deadline:
                return False
            time.sleep(0.02)
        return True


def _pool(number: int) -> PoolConfig:
    """A pool that detects a dead member within two seconds."""
    return PoolConfig.local(
        1,
        meta=f"role={ROLES[number % 4]} zone={'abc'[number % 3]}".encode(),
        probe_interval=0.5,
        probe_timeout=0.2,
        suspicion_mult=2,
        retransmit_mult=8,
    )

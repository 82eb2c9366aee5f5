"""A member of `gossip demo` in a process of its own, which the demo can kill."""

import itertools
import os
import subprocess
import sys
import threading
import time
from contextlib import suppress

from gossip import Config, Gossip, GossipError, Message, Pool, PoolConfig, WritesLostError

__all__ = ["NAMES", "ROLES", "TOPIC", "MemberProcess", "Service", "pool_of", "register"]

NAMES = ("ada", "ben", "cleo", "dora", "emil", "finn", "gwen", "hugo", "iris", "juri", "kaya", "lars")
ROLES = ("web", "db", "cache", "queue")
TOPIC = "greet"
CALL_INTERVAL, CALL_TIMEOUT, SLOW_REPLY = 0.5, 0.5, 0.7
"""In seconds. A slow member misses the timeout."""


def pool_of(number: int) -> PoolConfig:
    """The pool of a member. It probes often, so that the dashboard soon has round trips."""
    meta = f"role={ROLES[number % 4]} zone={'abc'[number % 3]}".encode()
    return PoolConfig.lan(1, meta=meta, probe_interval=0.5, probe_timeout=0.3, map_size=1 << 20)


def register(pool: Pool, number: int, address: tuple[str, int]) -> None:
    """Lists a member's service in the map. The entry disappears when the member crashes or leaves."""
    pool.map.own[f"services/{ROLES[number % 4]}"] = "{}:{}".format(*address).encode()


class Service:
    """Serves the demo's topic until the pool ends."""

    def __init__(self, pool: Pool) -> None:
        self.is_slow = False
        self._name = pool.local_node.name.encode()
        pool.serve(TOPIC, self._greet, threads=4)

    def _greet(self, request: Message) -> bytes:
        if self.is_slow:
            time.sleep(SLOW_REPLY)
        return b"hello " + (request.data[:100] or b"there") + b", this is " + self._name


def _keep_calling(pool: Pool, ended: threading.Event) -> None:
    """Calls each member in turn. The failures appear in `gossip topics`."""
    for turn in itertools.count():
        if ended.wait(CALL_INTERVAL):
            return
        members = pool.members()
        with suppress(GossipError, OSError):
            pool.request(members[turn % len(members)], TOPIC, b"", timeout=CALL_TIMEOUT)


class MemberProcess:
    """Starts a member. It leaves when its standard input ends, so it never outlives the demo."""

    def __init__(self, number: int, port: int, seed: str) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-m", __name__, str(number), str(port), seed],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            bufsize=0,
            env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
            # Ctrl-C in the terminal must reach only the demo.
            start_new_session=True,
        )
        assert self._process.stdin
        self._orders = self._process.stdin
        self.pid = self._process.pid

    def tell(self, order: str, text: str) -> None:
        """Makes it `broadcast` the text, write it to the map as the `banner`, or announce it as its `meta`.

        The order `slow` delays its replies from then on.
        """
        # The user may have killed it; see `has_ended`.
        with suppress(BrokenPipeError):
            self._orders.write(f"{order} {text}\n".encode())

    @property
    def has_ended(self) -> bool:
        """Whether the process has exited."""
        return self._process.poll() is not None

    @property
    def was_killed(self) -> bool:
        """Whether a signal has ended the process."""
        return (self._process.poll() or 0) < 0

    def leave(self, timeout: float) -> None:
        """Makes it leave and exit."""
        self._orders.close()
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(timeout)
        self.kill()

    def kill(self) -> None:
        """Ends it with SIGKILL."""
        self._process.kill()
        self._process.wait()
        self._orders.close()


def _run(number: int, port: int, seed: str) -> None:
    config = Config(name=NAMES[number], bind_addr="127.0.0.1", bind_port=port)
    # The map of the demo is meant to end with it.
    with suppress(WritesLostError), Gossip(config) as node:
        pool = node.register_pool(pool_of(number).replace(seeds=[seed]))
        register(pool, number, node.address)
        service, ended = Service(pool), threading.Event()
        caller = threading.Thread(target=_keep_calling, args=(pool, ended), daemon=True)
        caller.start()
        for line in sys.stdin.buffer:
            order, _, text = line.rstrip().partition(b" ")
            if order == b"broadcast":
                pool.broadcast(text)
            elif order == b"banner":
                pool.map["banner"] = text
            elif order == b"slow":
                service.is_slow = True
            else:
                pool.update_node(text)
        ended.set()
        caller.join()


if __name__ == "__main__":
    _run(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3])

"""A member of `gossip demo` in a process of its own, which the demo can kill."""

import os
import subprocess
import sys
from contextlib import suppress

from gossip import Config, Gossip, Pool, PoolConfig

__all__ = ["NAMES", "ROLES", "MemberProcess", "pool_of", "register"]

NAMES = ("ada", "ben", "cleo", "dora", "emil", "finn", "gwen", "hugo", "iris", "juri", "kaya", "lars")
ROLES = ("web", "db", "cache", "queue")


def pool_of(number: int) -> PoolConfig:
    """The pool of a member. It probes often, so that the dashboard soon has round trips."""
    meta = f"role={ROLES[number % 4]} zone={'abc'[number % 3]}".encode()
    return PoolConfig.lan(1, meta=meta, probe_interval=0.5, probe_timeout=0.3, map_size=1 << 20)


def register(pool: Pool, number: int, address: tuple[str, int]) -> None:
    """Lists a member's service in the map. The entry disappears when the member crashes or leaves."""
    pool.map.own[f"services/{ROLES[number % 4]}"] = "{}:{}".format(*address).encode()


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
        """Makes it `broadcast` the text, write it to the map as the `banner`, or announce it as its `meta`."""
        self._orders.write(f"{order} {text}\n".encode())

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
    with Gossip(Config(name=NAMES[number], bind_addr="127.0.0.1", bind_port=port)) as node:
        pool = node.register_pool(pool_of(number).replace(seeds=[seed]))
        register(pool, number, node.address)
        for line in sys.stdin.buffer:
            order, _, text = line.rstrip().partition(b" ")
            if order == b"broadcast":
                pool.broadcast(text)
            elif order == b"banner":
                pool.map["banner"] = text
            else:
                pool.update_node(text)


if __name__ == "__main__":
    _run(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3])

"""Two servers of the topic `work`, of which one holds a call and then declines it."""

import itertools
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import gossip
from conftest import MakeNode
from support import DEADLINE


def patient(**changes: Any) -> gossip.PoolConfig:
    """A configuration in which a busy machine makes no member suspect or silent."""
    return gossip.PoolConfig.lan(1, probe_interval=30, probe_timeout=15, gossip_interval=0.02, **changes)


def key_of(name: str, members: Iterable[gossip.Member]) -> str:
    listed = list(members)
    return next(key for key in map(str, itertools.count()) if gossip.owners(key, listed)[0].name == name)


class Servers:
    """They reply with their names, and haven't joined any node."""

    def __init__(self, make_node: MakeNode) -> None:
        self._holds, self._released = threading.Event(), threading.Event()
        self.busy, self.idle = (make_node(name).register_pool(patient()) for name in ("busy", "idle"))
        self.busy.serve("work", self._hold_first, threads=2)
        self.idle.serve("work", lambda _: b"idle")

    def _hold_first(self, request: gossip.Message) -> bytes:
        if self._holds.is_set():
            return b"busy"
        self._holds.set()
        self._released.wait(DEADLINE)
        raise gossip.Declined

    @contextmanager
    def holding(self, call: Callable[[str], Any]) -> Iterator[Future[Any]]:
        """Runs `call` with a key of the busy server, which declines it at the end of the block."""
        with ThreadPoolExecutor(1) as thread:
            result = thread.submit(call, key_of("busy", [self.busy.local_node, self.idle.local_node]))
            try:
                assert self._holds.wait(DEADLINE)
                yield result
            finally:
                self._released.set()

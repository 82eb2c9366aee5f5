"""The wait after which `/readyz` succeeds and systemd gets `READY=1`."""

import asyncio
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor

from gossip import Pool, Readiness

from ..binding import seconds
from ..state import View
from .systemd import extend_start

__all__ = ["is_ready_at_once", "wait_until_ready"]

REPEAT = 1.0
"""Seconds of each further wait of a pool that is incomplete at its deadline."""


def is_ready_at_once(pools: Collection[Pool]) -> bool:
    """Whether no pool has other nodes to wait for."""
    if any(pool.config.seeds or pool.config.min_members > 1 or pool.config.min_hosts > 1 for pool in pools):
        return False
    return all(pool.wait_ready(REPEAT) is not Readiness.INCOMPLETE for pool in pools)


async def wait_until_ready(view: View, pools: Collection[Pool], default: float) -> None:
    """Waits until each pool has joined and loaded its map, or has found no sign of another member in time.

    `default` is that time for pools without a `ready_timeout`. A pool with `min_members` waits for that many members,
    however long it takes.
    """
    timeouts = {pool.id: seconds(pool.config.ready_timeout) or default for pool in pools}
    if with_seeds := [timeouts[pool.id] for pool in pools if pool.config.seeds]:
        extend_start(max(with_seeds))
    # All pools wait at once, and not on the loop's few threads, which commands need.
    threads = ThreadPoolExecutor(len(pools), "gossip-ready")

    async def wait(pool: Pool) -> None:
        loop, timeout = asyncio.get_running_loop(), timeouts[pool.id]
        found = await loop.run_in_executor(threads, pool.wait_ready, timeout)
        # The pool logs the reason. If the agent went on, a rolling update would stop the members that have the map.
        while found is Readiness.INCOMPLETE:
            found = await loop.run_in_executor(threads, pool.wait_ready, REPEAT)
        view.pool(pool.id).is_ready = True
        # A worker may be alone without having waited, and otherwise logs this itself.
        if found is Readiness.ALONE and pool.config.seeds and not view.node.config.worker_ports:
            text = (
                f"pool {pool.id} counts as ready after {timeout:g} s, although no other member has responded; "
                "unless this is the first node, check its seeds"
            )
            view.publish("log", level="warning", text=text)

    try:
        await asyncio.gather(*map(wait, pools))
    finally:
        # Leaving ends the calls that still wait.
        threads.shutdown(wait=False)

"""The wait after which `/readyz` succeeds."""

import asyncio
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor

from gossip import Pool, Readiness

from ..state import View

__all__ = ["wait_until_ready"]

REASONS = {
    Readiness.ALONE: "no other member has responded; unless this is the first node, check its seeds",
    Readiness.INCOMPLETE: "it has not finished joining or loading the map; check map_size, or raise --ready-timeout",
}


async def wait_until_ready(view: View, pools: Collection[Pool], timeout: float) -> None:
    """Waits until each pool has joined and loaded its map, and warns about those whose deadline passes first."""
    # All pools wait at once, and not on the loop's few threads, which commands need.
    threads = ThreadPoolExecutor(len(pools), "gossip-ready")

    async def wait(pool: Pool) -> None:
        found = await asyncio.get_running_loop().run_in_executor(threads, pool.wait_ready, timeout)
        if found in REASONS and pool.config.seeds:
            text = f"pool {pool.id} counts as ready after {timeout:g} s, although {REASONS[found]}"
            view.publish("log", level="warning", text=text)

    try:
        await asyncio.gather(*map(wait, pools))
    finally:
        # Leaving ends the calls that still wait.
        threads.shutdown(wait=False)

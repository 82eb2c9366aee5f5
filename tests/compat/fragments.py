"""Runs the fragments of Python in a release's guides, with the names that its manual introduces."""

import os
import re
import socket
import threading

import gossip
from guides import PROMISED, run, run_beside_go, run_connected, start

BLOCK = re.compile(r"<!-- tested: (guide|beside Go) -->\n```python\n(.*?)```", re.DOTALL)
PATIENCE = 60


def run_beside_bob(block: str) -> str:
    """The fragments of 0.2.0 expect the members ada and bob."""
    with start("ada") as node, start("bob") as bob:
        pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=64 << 20))
        at_bob = bob.register_pool(gossip.PoolConfig.lan(1, map_size=64 << 20))
        at_bob.serve("shout", lambda request: request.data.upper())
        bob.register_pool(gossip.PoolConfig.lan(2))
        # tests/interop has real Go nodes. This pool has their framing.
        bob.register_pool(gossip.PoolConfig.lan(9, framing="bare", allow_unencrypted=True))
        pool.join([bob.address], timeout=PATIENCE)
        pool.wait_for(lambda pool: pool.servers("shout"), timeout=PATIENCE)
        modules = {"os": os, "socket": socket, "threading": threading}
        return run(block, node=node, pool=pool, go_address=bob.address, seeds=[bob.address], **modules)


def check(page: str, has_folders: bool) -> int:
    """Returns the number of fragments in the page's text."""
    runners = {"guide": run_connected if has_folders else run_beside_bob, "beside Go": run_beside_go}
    blocks = BLOCK.findall(page)
    for mark, block in blocks:
        printed, promised = runners[mark](block).splitlines(), PROMISED.findall(block)
        assert not promised or printed == promised, f"the manual promises {promised}, but its code prints {printed}"
    return len(blocks)

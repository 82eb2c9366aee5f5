#!/usr/bin/env python3
"""Runs the blocks of the manual that follow `<!-- tested: guide -->`, with the names that `docs/README.md` introduces.

If a line that prints ends with a comment, the comment must be what it prints.
"""

import contextlib
import io
import os
import re
import socket
import sys
import threading
from pathlib import Path
from typing import Any

import gossip

DOCS = Path(__file__).resolve().parents[2] / "docs"
BLOCK = re.compile(r"<!-- tested: guide -->\n```python\n(.*?)```", re.DOTALL)
PROMISED = re.compile(r"^ *print\(.*\)  # (.*)$", re.MULTILINE)
PATIENCE = 60


def start(name: str) -> gossip.Gossip:
    return gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0))


def run(block: str) -> list[str]:
    """Runs a block, and returns the lines that it has printed."""
    with start("ada") as node, start("bob") as bob:
        pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=64 << 20))
        at_bob = bob.register_pool(gossip.PoolConfig.lan(1, map_size=64 << 20))
        at_bob.serve("shout", lambda request: request.data.upper())
        bob.register_pool(gossip.PoolConfig.lan(2))
        # tests/interop has real Go nodes. This pool has their framing.
        bob.register_pool(gossip.PoolConfig.lan(9, framing="bare", allow_unencrypted=True))
        pool.join([bob.address], timeout=PATIENCE)
        pool.wait_for(lambda pool: pool.servers("shout"), timeout=PATIENCE)
        names: dict[str, Any] = {module.__name__: module for module in (gossip, os, socket, threading)}
        names.update(node=node, pool=pool, go_address=bob.address, seeds=[bob.address])
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            exec(compile(block, "the manual", "exec"), names)
        return printed.getvalue().splitlines()


def check(block: str) -> None:
    printed, promised = run(block), PROMISED.findall(block)
    assert not promised or printed == promised, f"the manual promises {promised}, but its code prints {printed}"


def main() -> None:
    # Some blocks read the variables of `connect`, which could lead to a real pool.
    for name in [name for name in os.environ if name.startswith("GOSSIP_")]:
        del os.environ[name]
    pages = sorted(DOCS.rglob("*.md"))
    blocks = [block for page in pages for block in BLOCK.findall(page.read_text())]
    if not blocks:
        sys.exit("the manual has no marked block")
    for block in blocks:
        check(block)
    print(f"guides: {len(blocks)} blocks run as the manual says")


if __name__ == "__main__":
    main()

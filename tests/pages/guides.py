#!/usr/bin/env python3
"""Runs the manual's fragments of Python. If a line that prints ends with a comment, the comment must be what it prints.

A block after `<!-- tested: guide -->` gets only `gossip`, and the `pool` of one `connect`, whose member it calls
`laptop-1711-9f3a2c`. A block after `<!-- tested: beside Go -->` gets a `node` and a `go_address` instead of that pool.
"""

import contextlib
import io
import os
import re
import sys
from pathlib import Path

import gossip
from gossip.testing import isolated

DOCS = Path(__file__).resolve().parents[2] / "docs"
PROMISED = re.compile(r"^ *print\(.*\)  # (.*)$", re.MULTILINE)


def run(block: str, **names: object) -> str:
    """Runs a block, and returns what it has printed."""
    with contextlib.redirect_stdout(io.StringIO()) as printed:
        exec(compile(block, "the manual", "exec"), {"gossip": gossip, **names})
    return printed.getvalue()


def run_connected(block: str) -> str:
    with isolated(), gossip.connect("shop") as pool:
        return run(block, pool=pool).replace(pool.local_node.name, "laptop-1711-9f3a2c")


def start(name: str) -> gossip.Gossip:
    return gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0))


def run_beside_go(block: str) -> str:
    with start("ada") as node, start("bob") as bob:
        # tests/interop has real Go nodes. This pool has their framing.
        bob.register_pool(gossip.PoolConfig.lan(9, framing="bare", allow_unencrypted=True))
        return run(block, node=node, go_address=bob.address)


def main() -> None:
    # The variables of `connect` could lead to a real pool.
    for name in [name for name in os.environ if name.startswith("GOSSIP_")]:
        del os.environ[name]
    manual = "".join(page.read_text(encoding="utf-8") for page in sorted(DOCS.rglob("*.md")))
    count = 0
    for mark, runner in (("guide", run_connected), ("beside Go", run_beside_go)):
        blocks = re.findall(rf"<!-- tested: {mark} -->\n```python\n(.*?)```", manual, re.DOTALL)
        if not blocks:
            sys.exit(f"the manual has no block with the mark {mark!r}")
        for block in blocks:
            printed, promised = runner(block).splitlines(), PROMISED.findall(block)
            assert not promised or printed == promised, f"the manual promises {promised}, but its code prints {printed}"
        count += len(blocks)
    print(f"guides: {count} blocks run as the manual says")


if __name__ == "__main__":
    main()

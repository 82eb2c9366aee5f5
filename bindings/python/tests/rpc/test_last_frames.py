"""A link reads its peer's last frames, although writing to that peer has failed."""

import os
import sys
from pathlib import Path

import gossip
from children import preloading
from conftest import MakeNode
from machine import code_path
from rig.process import Process
from support import DEADLINE, PACKAGE

__all__ = ["code_path"]

# Without the caller's confirmation, the leave would wait until the request's timeout.
SERVER = """
import gossip, os, sys
with gossip.Gossip(gossip.Config(name='server', bind_addr='127.0.0.1', bind_port=0)) as node:
    pool = node.register_pool(gossip.PoolConfig.lan(1))
    pool.serve('price', lambda _: b'3')
    print(node.address[1], flush=True)
    input()
    os.environ['PEER_HAS_CLOSED'] = '1'
    pool.leave(timeout=3600)
"""


def test_a_leave_gets_the_confirmation_of_a_caller_that_has_closed_its_link(
    make_node: MakeNode, code_path: Path
) -> None:
    under = preloading(Path(__file__).with_name("closed_peer.c"), code_path, "PEER_HAS_CLOSED=0")
    pool = make_node("caller").register_pool(gossip.PoolConfig.lan(1))
    server = Process(*under, sys.executable, "-c", SERVER, env={**os.environ, "PYTHONPATH": str(PACKAGE / "src")})

    pool.join([("127.0.0.1", int(server.line()))], timeout=DEADLINE)
    assert pool.call("price", b"", timeout=3600).data == b"3"
    server.send("")
    server.finish()

"""The pool of `connect` is only a name and settings, so a process can get it as an argument."""

import pickle
from pathlib import Path

import gossip
import pytest

from connect.hosts import Host
from connect.hosts import host as host

PROGRAM = """
import multiprocessing, sys
from concurrent.futures import ProcessPoolExecutor
import gossip

def price(pool):
    return pool.map["tea"]

if __name__ == "__main__":
    with gossip.connect("shop", meta=b"parent") as pool:
        pool.map["tea"] = b"4.50"
        context = multiprocessing.get_context(sys.argv[1])
        with ProcessPoolExecutor(1, context, initializer=pool.start) as workers:
            print("price:", workers.submit(price, pool).result().decode())
        del pool.map["tea"]
"""


@pytest.mark.parametrize("method", ["forkserver", "spawn"])
def test_a_new_process_opens_its_own_node(host: Host, method: str) -> None:
    host.set(GOSSIP_MAP_FILE="shop.map")
    Path("shop.py").write_text(PROGRAM)

    program = host.start("shop.py", method)

    program.says("price: 4.50")
    assert program.end() == 0, program.output


def test_in_the_same_process_a_copy_shares_the_node() -> None:
    with gossip.connect("shop") as pool:
        copies = pickle.loads(pickle.dumps((pool, gossip.aio.connect("shop"))))

        assert [copy.local_node.name for copy in copies] == [pool.local_node.name] * 2
        assert isinstance(copies[1], gossip.aio.ConnectedPool)

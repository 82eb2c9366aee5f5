"""Kills nodes while they save: `killed_saves.py COUNT`. Each node starts with what the previous one has left.

A generation is the value of the key `generation`. The file must be whole after each kill, and the next node must restore
the generation that the killed one has written. The nodes are forked, because starting Python would take most of the time.
"""

import os
import random
import re
import signal
import sys
import time
import traceback
import zlib
from collections import Counter
from pathlib import Path
from tempfile import TemporaryDirectory

import gossip

folder = TemporaryDirectory()
file, count = Path(folder.name) / "map", int(sys.argv[1])
BALLAST = {f"ballast/{number}": bytes([number]) * 100_000 for number in range(6)}


def start() -> tuple[gossip.Gossip, gossip.Pool]:
    node = gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)).start()
    return node, node.register_pool(gossip.PoolConfig.lan(1, map_size=8 << 20, map_file=file))


def create_file() -> None:
    """This also imports the modules that each child would otherwise import."""
    node, pool = start()
    pool.map.update({**BALLAST, "generation": b"#1#"})
    node.close()


def run_node(generation: int, started: int) -> None:
    _node, pool = start()
    assert dict(pool.map) == {**BALLAST, "generation": b"#%d#" % generation}
    pool.map["generation"] = b"#%d#" % (generation + 1)
    os.write(started, b".")
    signal.pause()


def fork_node(generation: int) -> tuple[int, bool]:
    """Returns its process id, and whether it has begun to save."""
    reader, writer = os.pipe()
    if (child := os.fork()) == 0:
        signal.alarm(60)
        try:
            run_node(generation, writer)
        except Exception:
            traceback.print_exc()
        # A normal exit would delete the folder.
        os._exit(1)
    os.close(writer)
    with open(reader, "rb") as pipe:
        return child, pipe.read(1) == b"."


def saved_generation() -> int:
    content = file.read_bytes()
    assert zlib.crc32(content[:-4]) == int.from_bytes(content[-4:]), "the file is damaged"
    return int(re.findall(rb"generation\0a#(\d+)#", content)[0])


create_file()
kills: Counter[str] = Counter()
# The delay follows the time that a save takes on this disk, so that kills fall on both sides of the rename.
longest_delay = 0.001
while kills["during a save"] < count:
    assert kills.total() < 20 * count, kills
    generation = kills.total() + 1
    earlier = set(file.parent.glob("map.tmp-*"))
    child, has_begun = fork_node(generation)
    time.sleep(random.uniform(0, longest_delay))
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
    assert has_begun, "a node could not start"
    is_saved, is_saving = saved_generation() > generation, set(file.parent.glob("map.tmp-*")) - earlier
    kills["after the rename" if is_saved else "during a save" if is_saving else "before it"] += 1
    longest_delay *= 0.8 if is_saved else 1.05
print(dict(kills))
folder.cleanup()

"""A plain node or a worker in Python, for the case `nodes`. c/nodes.h describes the arguments and the dialogue."""

import json
import os
import sys
import time
from contextlib import ExitStack
from itertools import cycle, islice
from pathlib import Path
from typing import Any

sys.path.insert(0, os.environ.get("BENCH_PACKAGE") or str(Path(__file__).resolve().parents[1] / "bindings/python/src"))

import gossip

TIMEOUT = 60.0
VALUE_SIZE = 100
MAP_SIZE = 64 << 20


def open_node(running: ExitStack, arguments: list[str]) -> gossip.Pool:
    kind, label, address, port, _, map_file, key_file, seeds = arguments
    shared: dict[str, Any] = {"seeds": seeds.split(",") if seeds else []}
    if map_file:
        shared["map_file"] = map_file
    if key_file:
        shared["key_file"] = key_file
    if kind == "worker":
        return running.enter_context(gossip.connect(label, bind_addr=address, bind_port=int(port), **shared))
    node = gossip.Gossip(gossip.Config(name=address, bind_addr=address, bind_port=int(port)))
    pool = node.register_pool(gossip.PoolConfig.lan(1, label=label, map_size=MAP_SIZE, **shared))
    running.enter_context(node)
    return pool


def converse(running: ExitStack, arguments: list[str]) -> None:
    _, _, address, port, entries, *_ = arguments
    keys = [f"item/{number:07}" for number in range(int(entries))]
    print(json.dumps({"addr": f"{address}:{port}"}), flush=True)
    for line in sys.stdin:
        has_joined, found, begun = False, 0, time.monotonic()
        match line.split():
            case ["open"]:
                pool = open_node(running, arguments)
                has_joined = pool.wait_ready(TIMEOUT) is gossip.Readiness.JOINED
            case ["fill"]:
                pool.map.put_many(dict.fromkeys(keys, b"v" * VALUE_SIZE))
            case ["put", calls, used, size]:
                value = b"v" * int(size)
                for key in islice(cycle(islice(keys, int(used))), int(calls)):
                    pool.map[key] = value
            case ["get", calls]:
                for key in islice(cycle(keys), int(calls)):
                    if len(pool.map[key]) != VALUE_SIZE:
                        sys.exit("an entry has a wrong size")
            case ["count"]:
                found = len(pool.map)
            case ["leave"]:
                pool.leave(TIMEOUT)
            case _:
                sys.exit("unknown line of input")
        print(json.dumps({"seconds": time.monotonic() - begun, "has_joined": has_joined, "entries": found}), flush=True)


if __name__ == "__main__":
    # The user's variables could lead to a real pool.
    os.environ.clear()
    with ExitStack() as stack:
        converse(stack, sys.argv[1:])

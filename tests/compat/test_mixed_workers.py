"""Workers of the last release and of today's library share a map file, while they replace each other under load."""

import os
import sys
from pathlib import Path

import pytest
from release_build import SOURCES
from rig.paths import ROOT
from rig.process import Process

PATIENCE = 90
CONNECT = """
import select, sys, gossip
name, address, file = sys.argv[1:]
pool = gossip.connect("shop", bind_addr=address, bind_port=17946, map_file=file, keys=[bytes(32)], leave_timeout=60)
"""
# The writer keeps its odd keys and deletes the even ones, and writes once more when its input ends. It slows down after
# 600 keys, because the tests' build of the last release is unoptimised, and loads many keys too slowly on a busy machine.
# The ballast makes the file a large one.
WRITER = """
with pool:
    pool.map.setdefault("ballast", bytes(1 << 20))
    count, is_last = 0, False
    while not is_last:
        is_last = bool(select.select([sys.stdin], [], [], 0.01 if count < 600 else 1)[0])
        pool.map.update({f"{name}/{count}": b"", f"{name}/{count + 1}": b""})
        del pool.map[f"{name}/{count}"]
        count += 2
        if count == 100:
            print(flush=True)
print(count)
"""
READER = "with pool: print(*pool.map)"


@pytest.mark.usefixtures("no_processes_left")
def test_an_upgrade_and_a_rollback_lose_no_write_and_no_deletion(last_release: Path, tmp_path: Path) -> None:
    former, today = last_release / SOURCES, ROOT / SOURCES
    address = "127.{}.{}.{}".format(*(1 + byte % 254 for byte in os.urandom(3)))

    def start(program: str, name: int, package: Path) -> Process:
        command = [sys.executable, "-c", CONNECT + program, str(name), address, str(tmp_path / "shop.map")]
        return Process(*command, env={**os.environ, "PYTHONPATH": str(package)}, deadline=PATIENCE)

    running: dict[int, Process] = {}
    keys = {"ballast"}

    def stop_oldest() -> None:
        name = min(running)
        count = int(running.pop(name).finish())
        keys.update(f"{name}/{number}" for number in range(1, count, 2))

    for name, package in enumerate([former] * 3 + [today] * 4 + [former] * 3):
        writer = running[name] = start(WRITER, name, package)
        writer.line()
        if len(running) > 3:
            stop_oldest()
    while running:
        stop_oldest()

    assert list(tmp_path.glob("*.jnl-*")) == []
    for package in former, today:
        assert set(start(READER, 0, package).finish().split()) == keys

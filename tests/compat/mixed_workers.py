#!/usr/bin/env python3
"""Workers of the last release and of today's library share a map file, while they replace each other under load."""

from __future__ import annotations

import os
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from release_build import SOURCES, released_package
from rig.paths import ROOT
from rig.process import Process

PATIENCE = 90
CONNECT = """
import select, sys, gossip
name, address, file = sys.argv[1:]
pool = gossip.connect("shop", bind_addr=address, bind_port=17946, map_file=file, leave_timeout=60)
"""
# It keeps its odd keys and deletes the even ones, until its input ends. The ballast makes the file a large one.
WRITER = """
with pool:
    pool.map.setdefault("ballast", bytes(1 << 20))
    count = 0
    while not select.select([sys.stdin], [], [], 0.01)[0]:
        pool.map.update({f"{name}/{count}": b"", f"{name}/{count + 1}": b""})
        del pool.map[f"{name}/{count}"]
        count += 2
        if count == 100:
            print(flush=True)
print(count)
"""
READER = "with pool: print(*pool.map)"


class MixedWorkers(unittest.TestCase):
    def setUp(self) -> None:
        self.file = Path(self.enterContext(tempfile.TemporaryDirectory()), "shop.map")
        self.address = "127.{}.{}.{}".format(*(1 + byte % 254 for byte in os.urandom(3)))

    def start(self, program: str, name: int, package: Path) -> Process:
        command = [sys.executable, "-c", CONNECT + program, str(name), self.address, str(self.file)]
        variables = {**os.environ, "PYTHONPATH": str(package)}
        return self.enterContext(Process(*command, env=variables, stderr=sys.stderr, deadline=PATIENCE))

    def test_an_upgrade_and_a_rollback_lose_no_write_and_no_deletion(self) -> None:
        former, today = released_package(), ROOT / SOURCES
        running: dict[int, Process] = {}
        keys = {"ballast"}

        def stop_oldest() -> None:
            name = min(running)
            count = int(running.pop(name).finish())
            keys.update(f"{name}/{number}" for number in range(1, count, 2))

        for name, package in enumerate([former] * 3 + [today] * 4 + [former] * 3):
            writer = running[name] = self.start(WRITER, name, package)
            writer.line()
            if len(running) > 3:
                stop_oldest()
        while running:
            stop_oldest()

        self.assertEqual(list(self.file.parent.glob("*.jnl-*")), [])
        for package in former, today:
            self.assertEqual(set(self.start(READER, 0, package).finish().split()), keys)


if __name__ == "__main__":
    released_package()
    unittest.main()

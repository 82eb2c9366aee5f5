#!/usr/bin/env python3
"""Workers of the last release and of today's library share a map file, while they replace each other under load."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from history import ROOT
from release_build import SOURCES, released_package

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

    def start(self, program: str, name: int, package: Path) -> subprocess.Popen[str]:
        command = [sys.executable, "-c", CONNECT + program, str(name), self.address, str(self.file)]
        variables = {**os.environ, "PYTHONPATH": str(package)}
        process = subprocess.Popen(command, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def test_an_upgrade_and_a_rollback_lose_no_write_and_no_deletion(self) -> None:
        former, today = released_package(), ROOT / SOURCES
        running: dict[int, subprocess.Popen[str]] = {}
        keys = {"ballast"}

        def stop_oldest() -> None:
            name = min(running)
            count = int(running.pop(name).communicate(timeout=PATIENCE)[0])
            keys.update(f"{name}/{number}" for number in range(1, count, 2))

        for name, package in enumerate([former] * 3 + [today] * 4 + [former] * 3):
            writer = running[name] = self.start(WRITER, name, package)
            assert writer.stdout and writer.stdout.readline()
            if len(running) > 3:
                stop_oldest()
        while running:
            stop_oldest()

        self.assertEqual(list(self.file.parent.glob("*.jnl-*")), [])
        for package in former, today:
            self.assertEqual(set(self.start(READER, 0, package).communicate(timeout=PATIENCE)[0].split()), keys)


if __name__ == "__main__":
    released_package()
    unittest.main()

"""Kills and freezes workers while they write and save: `killed_writers.py COUNT [SEED]`.

Each round ends by killing all writers. The folder must then have every write that has returned, and no deleted entry.
In two rounds of three, the writers never meet, so that no neighbour can make up for a journal. The writers are forked,
because starting Python would take most of the time.
"""

import itertools
import mmap
import os
import random
import signal
import sys
import time
import traceback
from collections import Counter
from pathlib import Path
from tempfile import TemporaryDirectory

import gossip

NETWORK = "127.{}.{}".format(*(1 + byte % 254 for byte in os.urandom(2)))
WRITERS, EVENTS_IN_A_ROUND = 3, 8


def start(file: Path, host: int, interval: float) -> tuple[gossip.Gossip, gossip.Pool]:
    node = gossip.Gossip(gossip.Config(bind_addr=f"{NETWORK}.{host}", bind_port=17946, worker_ports="17947-17999"))
    pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=64 << 20, map_file=file, map_save_interval=interval))
    node.start()
    pool.wait_ready(None)
    return node, pool


class Writer:
    """Of each three steps, two write a new key, and the third deletes the first of these."""

    def __init__(self, name: int, file: Path, host: int, interval: float) -> None:
        self.name, self.is_frozen = name, False
        # The steps that have returned, and whether the library has reported a late disk.
        self.shared = memoryview(mmap.mmap(-1, 16)).cast("q")
        self.pid = os.fork()
        if self.pid == 0:
            signal.alarm(120)
            try:
                _node, pool = start(file, host, interval)
                self._write(pool)
            except Exception:
                traceback.print_exc()
            os._exit(1)

    def _write(self, pool: gossip.Pool) -> None:
        was_slow = False
        for step in itertools.count():
            begun = time.monotonic()
            if step % 3 == 2:
                del pool.map[f"{self.name}/{step - 2}"]
            else:
                pool.map[f"{self.name}/{step}"] = b"value"
            # Only a slow write makes the disk count as late, and reading the counters takes longer than a write.
            is_slow = time.monotonic() - begun > 0.002
            if (is_slow or was_slow) and pool.stats().counters["map_journal_misses"]:
                self.shared[1] = 1
                signal.pause()
            self.shared[0], was_slow = step + 1, is_slow

    def kill(self) -> None:
        os.kill(self.pid, signal.SIGKILL)
        assert os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1]) == -signal.SIGKILL, "a writer has failed"

    def check(self, keys: set[str]) -> None:
        done = self.shared[0]
        # The step that was running may have deleted its key.
        for step in (step for step in range(done) if step % 3 == 1 or step % 3 == 0 and step + 2 != done):
            is_deleted = step % 3 == 0 and step + 2 < done
            problem = f"key {step} of {done} steps " + ("has returned" if is_deleted else "is lost")
            assert (f"{self.name}/{step}" in keys) != is_deleted, problem


def run_round(file: Path, chance: random.Random, counts: Counter[str]) -> None:
    # With the default interval, the saver of a large file appends its changes to a journal.
    interval, ballast = chance.choice([(0.001, 0), (0.001, 200_000), (1.0, 1 << 20)])
    hosts = chance.choice([1, WRITERS, WRITERS])
    node, pool = start(file, 1, interval)
    with node:
        pool.map["ballast"] = bytes(ballast)
    running = [Writer(place, file, 1 + place % hosts, interval) for place in range(WRITERS)]
    writers = running.copy()
    try:
        deadline = time.monotonic() + 60
        while not all(any(writer.shared) for writer in running):
            assert time.monotonic() < deadline, "the writers don't start"
            time.sleep(0.005)
        for _ in range(EVENTS_IN_A_ROUND):
            moment, aims_at_save = time.monotonic() + chance.uniform(0, 0.15), chance.random() < 0.5
            earlier, is_saving = set(file.parent.glob("*.tmp-*")), False
            while time.monotonic() < moment and not is_saving:
                time.sleep(0.0005)
                is_saving = aims_at_save and bool(set(file.parent.glob("*.tmp-*")) - earlier)
            writer = running[place := chance.randrange(WRITERS)]
            if chance.random() < 0.4:
                writer.kill()
                running[place] = Writer(len(writers), file, 1 + place % hosts, interval)
                writers.append(running[place])
                counts.update(kills=1, during_a_save=is_saving)
            else:
                writer.is_frozen = not writer.is_frozen
                os.kill(writer.pid, signal.SIGSTOP if writer.is_frozen else signal.SIGCONT)
                counts.update(freezes=writer.is_frozen, during_a_save=is_saving and writer.is_frozen)
    finally:
        for writer in running:
            writer.kill()
    counts["kills"] += WRITERS
    node, pool = start(file, 1, interval)
    with node:
        keys = set(pool.map)
    for writer in writers:
        writer.check(keys)
        counts.update(writes=writer.shared[0], late_disks=writer.shared[1])
    assert not list(file.parent.glob("*.jnl-*")) + list(file.parent.glob("*.bad-*")), os.listdir(file.parent)


def main(count: int, seed: int = 0) -> None:
    counts: Counter[str] = Counter()
    chance = random.Random(seed)
    while counts["kills"] + counts["freezes"] < count:
        with TemporaryDirectory() as folder:
            run_round(Path(folder, "map"), chance, counts)
    print(dict(counts))


main(*map(int, sys.argv[1:]))

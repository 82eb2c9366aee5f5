"""Worker processes that share a map file."""

import os
import shutil
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

import gossip
import pytest
from children import preloading
from rig.evaluator import Evaluator
from support import PACKAGE, config, eventually

HERE = Path(__file__).parent
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(PACKAGE / "src")}
WORKER = """
import gossip, os, signal, time

def seconds_of(action):
    begun = time.monotonic()
    action()
    return time.monotonic() - begun

def error_of(action):
    try:
        action()
    except (gossip.GossipError, OSError) as error:
        return f"{type(error).__name__}: {error}"

with gossip.connect("shop", leave_timeout=60, **settings) as pool:
    evaluate()
"""


def own_address() -> str:
    return "127.{}.{}.{}".format(*(1 + byte % 254 for byte in os.urandom(3)))


class Worker(Evaluator):
    def put(self, key: str, value: str = "1") -> None:
        self(f"pool.map.put({key!r}, {value.encode()!r})")

    def die_after(self, expression: str = "None") -> None:
        self.send(f"{expression}, os.kill(os.getpid(), signal.SIGKILL)")
        self.finish(-9)

    def leave(self) -> None:
        self.finish()


class Host:
    """A loopback address and a folder."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.address = folder, own_address()
        self.file = folder / "volume/shop.map"
        self.file.parent.mkdir()

    def start(self, under: tuple[str, ...] = (), **settings: Any) -> Worker:
        settings = {"bind_addr": self.address, "bind_port": 17946, "map_file": str(self.file), **settings}
        worker = Worker(f"settings = {settings!r}{WORKER}", *under, env=ENVIRONMENT)
        # It answers when it is ready.
        worker("None")
        return worker

    def resting_saver(self, under: tuple[str, ...] = (), **settings: Any) -> Worker:
        """A worker that has saved the key `saved`, and won't write the file again for an hour."""
        worker = self.start(under, map_save_interval=3600, **settings)
        worker.put("saved")
        eventually(lambda: worker.counter("map_saves") == 1)
        return worker

    def saver_of_large_map(self, mebibytes: int) -> Worker:
        """A worker that has written the file once."""
        (filler := self.start())(f"pool.map.update({{f'ballast/{{n}}': bytes(1 << 20) for n in range({mebibytes})}})")
        filler.leave()
        (saver := self.start()).put("ballast")
        eventually(lambda: saver.counter("map_saves") == 1)
        return saver

    def journals(self) -> list[Path]:
        return list(self.file.parent.glob("*.jnl-*"))

    def journal_with(self, text: bytes) -> Path:
        [journal] = (journal for journal in self.journals() if text in journal.read_bytes())
        return journal

    def restored(self, *, journals: bool = True) -> dict[str, str]:
        """What a node with a fixed name finds in a copy of the folder."""
        copy = Path(mkdtemp(dir=self.folder))
        for file in [*(self.journals() if journals else ()), self.file]:
            shutil.copy(file, copy)
        with gossip.Gossip(config("reader")) as node:
            pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=64 << 20, map_file=copy / self.file.name))
            return {key: value.decode() for key, value in pool.map.items() if not key.startswith("ballast")}

    def trouble(self, kind: str) -> Path:
        return self.folder / f"trouble.{kind}"


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return Host(tmp_path)


@pytest.fixture
def bad_disk(host: Host, code_path: Path) -> tuple[str, ...]:
    """The start of a command that runs under `bad_disk.c`."""
    return preloading(HERE / "bad_disk.c", code_path, f"TROUBLE={host.folder}/trouble")

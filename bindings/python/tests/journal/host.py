"""Worker processes that share a map file."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

import gossip
import pytest
from support import DEADLINE, PACKAGE, config, eventually

HERE = Path(__file__).parent
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(PACKAGE / "src")}


def own_address() -> str:
    return "127.{}.{}.{}".format(*(1 + byte % 254 for byte in os.urandom(3)))


class Worker:
    """A running `worker.py`."""

    def __init__(self, process: "subprocess.Popen[str]", log: Path) -> None:
        self.process, self.log = process, log.read_text
        self._answer()

    def _answer(self) -> Any:
        assert self.process.stdout
        line = self.process.stdout.readline()
        assert line, self.log()
        return json.loads(line)

    def __call__(self, expression: str) -> Any:
        print(expression, file=self.process.stdin, flush=True)
        return self._answer()

    def put(self, key: str, value: str = "1") -> None:
        self(f"pool.map.put({key!r}, {value.encode()!r})")

    def counter(self, name: str) -> Any:
        return self(f"pool.stats().counters[{name!r}]")

    def die_after(self, expression: str = "None") -> None:
        self.process.communicate(f"{expression}, die()\n", timeout=DEADLINE)
        assert self.process.returncode == -9, self.log()

    def leave(self) -> None:
        self.process.communicate(timeout=DEADLINE)
        assert self.process.returncode == 0, self.log()


class Host:
    """A loopback address and a folder."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.folder, self.address, self._stack = folder, own_address(), stack
        self.file = folder / "volume/shop.map"
        self.file.parent.mkdir()

    def start(self, under: tuple[str, ...] = (), **settings: Any) -> Worker:
        settings = {"bind_addr": self.address, "bind_port": 17946, "map_file": str(self.file), **settings}
        command = [*under, sys.executable, str(HERE / "worker.py"), json.dumps(settings)]
        with (log := Path(mkdtemp(dir=self.folder), "log")).open("w") as errors:
            process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True, env=ENVIRONMENT
            )
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return Worker(process, log)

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
        """What an ordinary node finds in a copy of the folder."""
        copy = Path(mkdtemp(dir=self.folder))
        for file in [*(self.journals() if journals else ()), self.file]:
            shutil.copy(file, copy)
        with gossip.Gossip(config("reader")) as node:
            pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=64 << 20, map_file=copy / self.file.name))
            return {key: value.decode() for key, value in pool.map.items() if not key.startswith("ballast")}

    def trouble(self, kind: str) -> Path:
        return self.folder / f"trouble.{kind}"


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Host]:
    with ExitStack() as stack:
        yield Host(tmp_path, stack)


@pytest.fixture
def bad_disk(host: Host, code_path: Path) -> tuple[str, ...]:
    """The start of a command that runs under `bad_disk.c`."""
    if sys.platform != "linux" or not shutil.which("cc"):
        pytest.skip("needs Linux and a C compiler")
    subprocess.run(["cc", "-shared", "-fPIC", HERE / "bad_disk.c", "-o", code_path / "disk.so", "-ldl"], check=True)
    # LD_PRELOAD can't hold a path with a space.
    return "env", f"LD_LIBRARY_PATH={code_path}", "LD_PRELOAD=disk.so", f"TROUBLE={host.folder}/trouble"

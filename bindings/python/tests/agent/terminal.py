"""Commands on a pseudo-terminal."""

import fcntl
import os
import pty
import select
import signal
import struct
import subprocess
import termios
import time
from collections.abc import Callable
from pathlib import Path
from typing import Self

from cli import environment, start_command
from support import DEADLINE

ASCII_LOCALE = {"LC_ALL": "en_US.US-ASCII"}
"""An interpreter that runs the command would otherwise switch to UTF-8."""


class Terminal:
    """A command whose standard output is a terminal, and with `is_whole` its other streams too."""

    def __init__(
        self, folder: Path, *words: str, size: tuple[int, int] = (100, 40), is_whole: bool = False,
        variables: dict[str, str] | None = None,
    ) -> None:  # fmt: skip
        self._leader, follower = pty.openpty()
        self._output = b""
        columns, lines = size
        fcntl.ioctl(follower, termios.TIOCSWINSZ, struct.pack("4H", lines, columns, 0, 0))
        given = {"TERM": "xterm-256color", "NO_COLOR": "", "COLUMNS": str(columns), "LINES": str(lines)}
        env = environment(folder, **given | (variables or {}))
        streams = {"stdin": follower, "stderr": follower} if is_whole else {"stdin": subprocess.DEVNULL}
        self.process = start_command(folder, *words, stdout=follower, env=env, **streams)
        os.close(follower)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.process.kill()
        os.close(self._leader)

    def read(self, until: Callable[[str], object] = lambda _: False) -> str:
        """All output so far, once it meets the condition or has ended."""
        end = time.monotonic() + DEADLINE
        while not until(text := self._output.decode(errors="surrogateescape").replace("\r\n", "\n")):
            assert select.select([self._leader], [], [], max(end - time.monotonic(), 0))[0], text[-2000:]
            assert time.monotonic() < end, text[-2000:]
            try:
                part = os.read(self._leader, 65536)
            except OSError:
                # Linux reports the end as an error.
                break
            if not part:
                break
            self._output += part
        return text


def on_a_terminal(folder: Path, *words: str, until: str, **more: str) -> str:
    """What a command writes to a terminal until it has written something."""
    with Terminal(folder, *words, is_whole=True, variables=more) as terminal:
        text = terminal.read(lambda text: until in text)
        terminal.process.send_signal(signal.SIGINT)
        terminal.read()
        terminal.process.wait()
    return text


def screen_of(folder: Path, columns: int, *words: str, **more: str) -> list[str]:
    """The lines of a command that succeeds, without colours."""
    with Terminal(folder, *words, size=(columns, 40), variables={"NO_COLOR": "1", **more}) as terminal:
        text = terminal.read()
        terminal.process.finish()
    return text.removesuffix("\n").split("\n")

"""A program that runs beside a test or a benchmark."""

import os
import re
import select
import subprocess
import tempfile
import threading
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from queue import Empty, SimpleQueue
from signal import SIGCONT, SIGKILL, SIGTERM
from typing import IO, Any, Literal, Self

from .pausing import assert_quiet, freeze
from .waiting import DEADLINE

# Where a stream goes: to the methods that read lines, to `Process.log`, or to a file or descriptor.
Sink = Literal["lines", "log"] | IO[Any] | int

_supervised: list[list[Process]] = []


class Process:
    """It gets lines on its input, and its output is read line by line. The end of a `with` block kills it."""

    def __init__(
        self,
        *command: str | Path,
        name: str = "",
        cwd: str | Path | None = None,
        env: Mapping[str, str] | None = None,
        stdin: int = subprocess.PIPE,
        stdout: Sink = "lines",
        stderr: Sink = "log",
        pass_fds: Collection[int] = (),
        own_session: bool = False,
        own_group: bool = False,
        deadline: float = DEADLINE,
    ) -> None:
        """With `own_session` or `own_group`, `kill` also ends its children.

        A line, or the end of the process, may take `deadline` seconds.
        """
        self.name, self.deadline, self._has_group = name or Path(command[0]).name, deadline, own_session or own_group
        self._log, self._final_log = tempfile.TemporaryFile("a+b"), ""
        self._logs_errors = stderr == "log"
        self._output, self._position, self._is_at_end = bytearray(), 0, False
        self._pipe, writer = os.pipe()
        sinks = {"lines": writer, "log": self._log.fileno()}
        out, errors = (sinks[it] if isinstance(it, str) else it for it in (stdout, stderr))
        try:
            self.popen = subprocess.Popen(
                command,
                cwd=cwd,
                env=env,
                stdin=stdin,
                stdout=out,
                stderr=errors,
                pass_fds=pass_fds,
                start_new_session=own_session,
                process_group=0 if own_group else None,
            )
        except OSError:
            os.close(self._pipe)
            self._log.close()
            raise
        finally:
            os.close(writer)
        self.pid = self.popen.pid
        for processes in _supervised:
            processes.append(self)

    def __repr__(self) -> str:
        return f"{self.name} (process {self.pid})"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def send(self, line: str) -> None:
        self.write(f"{line}\n".encode(errors="surrogateescape"))

    def write(self, data: bytes) -> None:
        assert self.popen.stdin
        self.popen.stdin.write(data)
        self.popen.stdin.flush()

    def close_input(self) -> None:
        if self.popen.stdin:
            with suppress(BrokenPipeError):
                self.popen.stdin.close()

    def has_line(self, within: float = 0) -> bool:
        """Whether `line` would return or fail at once."""
        return any(self._is_at_end or self._output.find(b"\n", self._position) >= 0 for _ in self._reads(within))

    def line(self) -> str:
        """Waits for the next line."""
        return self.says(".*")

    def says(self, pattern: str) -> str:
        """Waits for the next line that matches as a whole, and skips the others."""
        for _ in self._reads(self.deadline):
            while (line := self._take_line()) is not None:
                if re.fullmatch(pattern, line):
                    return line
        problem = "has ended without" if self._is_at_end else "doesn't print"
        raise AssertionError(f"{self} {problem} a line like {pattern!r}\n{self.output()[-2000:]}{self.log()}")

    def lines(self) -> Iterator[str]:
        """All further lines, without a deadline. It is meant for a thread, which must then be the only reader."""
        while True:
            if self.has_line(self.deadline):
                if (line := self._take_line()) is None:
                    return
                yield line

    def output(self) -> str:
        """All of the output that has been read."""
        return self._output.decode(errors="replace")

    def last_line(self) -> str:
        return self.output().rstrip().rpartition("\n")[2]

    def log(self) -> str:
        if self._log.closed:
            return self._final_log
        return os.pread(self._log.fileno(), os.fstat(self._log.fileno()).st_size, 0).decode(errors="replace")

    def assert_quiet(self, *allowed: str) -> None:
        """The log is empty, except for lines with these texts, and for the warning about a paused process."""
        assert self._logs_errors, f"the standard error of {self} doesn't go to its log"
        assert_quiet(self.log(), allowed=allowed, source=repr(self))

    def status(self) -> int | None:
        """The exit status, or the negative number of a signal. It is `None` while the process runs."""
        return self.popen.poll()

    def wait(self, seconds: float | None = None) -> int:
        """Reads the output to its end, and returns the status."""
        seconds = self.deadline if seconds is None else seconds
        for _ in self._reads(seconds):
            pass
        assert self._is_at_end, f"{self} doesn't end\n{self.log()}"
        return self.popen.wait(seconds)

    def finish(self, status: int = 0) -> str:
        """Closes the input, expects this status, and returns the rest of the output."""
        self.close_input()
        ended = self.wait()
        rest = self._output[self._position :].decode(errors="replace")
        assert ended == status, f"{self} has ended with {ended} instead of {status}\n{rest}{self.log()}"
        return rest

    def send_signal(self, number: int) -> None:
        self.popen.send_signal(number)

    def terminate(self) -> None:
        self.send_signal(SIGTERM)

    def freeze(self) -> None:
        if self.status() is None:
            freeze(self.pid, may_end=True)

    def resume(self) -> None:
        self.send_signal(SIGCONT)

    def kill(self) -> None:
        """Returns when the process has ended."""
        if self._has_group:
            # Only once, because the number is free for another group afterwards.
            self._has_group = False
            # On macOS, a group of zombies gives a PermissionError.
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(self.pid, SIGKILL)
        self.popen.kill()
        self.popen.wait()

    def close(self) -> None:
        """Kills the process, and closes its files. The log can still be read."""
        self.kill()
        self.close_input()
        if not self._log.closed:
            self._final_log, self._is_at_end = self.log(), True
            self._log.close()
            os.close(self._pipe)

    def _reads(self, seconds: float) -> Iterator[None]:
        """Yields at once, and after each read, until the output ends or the time is over."""
        end, is_late = time.monotonic() + seconds, False
        yield
        while not self._is_at_end and not is_late:
            # The clock is read first, so that a test which was paused itself reads once more.
            left = end - time.monotonic()
            is_late = left <= 0
            if (more := self._read(max(0, left))) is not None:
                self._output += more
                self._is_at_end = not more
                yield

    def _read(self, seconds: float) -> bytes | None:
        poll = select.poll()
        poll.register(self._pipe, select.POLLIN)
        return os.read(self._pipe, 1 << 16) if poll.poll(seconds * 1000) else None

    def _take_line(self) -> str | None:
        if (end := self._output.find(b"\n", self._position)) < 0:
            return None
        line, self._position = self._output[self._position : end], end + 1
        return line.decode(errors="replace")


class Drained(Process):
    """A thread takes its output, so that it never waits for a test that reads late or not at all."""

    def __init__(self, *command: str | Path, **options: Any) -> None:
        super().__init__(*command, **options)
        self._parts: SimpleQueue[bytes] = SimpleQueue()
        threading.Thread(target=self._drain, args=[os.dup(self._pipe)], daemon=True).start()

    def _drain(self, pipe: int) -> None:
        while part := os.read(pipe, 1 << 16):
            self._parts.put(part)
        os.close(pipe)
        self._parts.put(b"")

    def _read(self, seconds: float) -> bytes | None:
        with suppress(Empty):
            return self._parts.get(timeout=seconds)
        return None


def kill_together(processes: Collection[Process]) -> None:
    """All of them are frozen first, so that none reacts to the end of another."""
    freeze(*(process.pid for process in processes if process.status() is None), may_end=True)
    for process in processes:
        process.send_signal(SIGKILL)
    for process in processes:
        process.kill()


def supervised_logs() -> str:
    """The last line of output and the log of each process of the outermost `supervised` block."""
    return "".join(f"== {it}: {it.last_line():.1000}\n{it.log()}" for processes in _supervised[:1] for it in processes)


@contextmanager
def supervised() -> Iterator[list[Process]]:
    """Collects all processes that start during the block, and kills them at its end."""
    processes: list[Process] = []
    _supervised.append(processes)
    try:
        yield processes
    finally:
        _supervised.pop()
        for process in processes:
            process.send_signal(SIGKILL)
        for process in processes:
            process.close()

"""`bench.py stacks`: prints the stack that the threads of a worker in C use. docs/integrations/embedding.md quotes upper limits."""

import re
import secrets
from pathlib import Path
from tempfile import TemporaryDirectory

from harness.builds import PLAIN, c_with_library
from harness.runs import Command, Server, serving
from harness.tables import markdown

LIBRARY_STACK = re.compile(r"^Size: +2[01]\d\d kB\n(?:.*\n)*?Rss: +(\d+) kB", re.MULTILINE)
"""A library thread's stack in /proc/PID/smaps: 2 MiB and its thread-local data. The pages that it has used are resident."""


def library_threads(worker: Server) -> float:
    """The bytes of the thread that has used the most, in whole pages."""
    return 1024 * max(map(int, LIBRARY_STACK.findall(Path(f"/proc/{worker.process.pid}/smaps").read_text())))


def main() -> None:
    address = "127.{}.{}.{}".format(*(1 + secrets.randbelow(254) for _ in range(3)))
    with TemporaryDirectory() as folder:
        command: Command = [c_with_library("stacks", PLAIN), address, f"{folder}/bench.map"]
        with serving(command) as first, serving(command) as second:

            def step(name: str) -> float:
                return max(worker.ask(name)["bytes"] for worker in (first, second))

            used = {
                "a thread that connects and serves": step("connect"),
                "a thread that calls, broadcasts and writes": step("work"),
                "the library's threads": max(map(library_threads, (first, second))),
                "a thread that disconnects": step("disconnect"),
            }
    print(markdown(["stack", "KiB"], ([thread, f"{size / 1024:.1f}"] for thread, size in used.items())))
    print("The figures include the thread-local data, and the C library's record of the thread.")


if __name__ == "__main__":
    main()

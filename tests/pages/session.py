"""Plays a console block of the manual, from top to bottom. Its lines are:

    # Terminal 2      The following lines belong to this terminal. Other comments and empty lines are ignored.
    $ ./hello red     Starts a command, without a shell. 127.0.0.1 and the ports 7946 to 7949 become the session's.
    $ kill -9 1711    Kills the program of terminal 1. The first digit of a process id is always its terminal.
    > text            Types a line.
    ^C or ^D          Stops the program, which must end with status 0.
    anything else     Waits for this line, and skips others.

In an expected line, `...` matches any text, and `127.0.0.1:7947` any loopback address and port.
`laptop-2790-07be51` matches the name of a member in terminal 2.

A program that still runs at the next command of its terminal, or at the end, is stopped and must end with status 0.
"""

import os
import re
import shlex
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from rig.paths import ROOT
from terminal import Terminal, new_host


class Program(NamedTuple):
    command: list[str]
    # Otherwise it ends by itself, or at the end of its input.
    handles_ctrl_c: bool


def pattern_of(line: str) -> str:
    pattern = re.escape(line).replace(re.escape("..."), ".*")
    pattern = re.sub(r"laptop\\-(\d)\d*\\-[0-9a-f]{6}", r"terminal\1-\\d+-\\w+", pattern)
    return re.sub(r"127\\\.0\\\.0\\\.1:\d+", r"127\\.[\\d.]+:\\d+", pattern)


class Session:
    """Terminals on one host. The keys of `programs` are what the reader types, such as `./hello`."""

    def __init__(self, programs: Mapping[str, Program], folder: Path, variables: Mapping[str, str] = os.environ):
        self.programs, self.folder = programs, folder
        self.variables = {"PYTHONPATH": str(ROOT / "bindings/python/src")} | new_host(variables)
        self.terminals: dict[str, Terminal] = {}
        self.running: dict[str, Program] = {}
        self.started: set[str] = set()
        self.stack = ExitStack()

    def play(self, script: str) -> set[str]:
        """Returns the programs that it has started."""
        number = "1"
        with self.stack:
            for line in script.splitlines():
                if switch := re.match(r"# Terminal (\d)", line):
                    number = switch[1]
                elif victim := re.fullmatch(r"\$ kill -9 (\d)\d*", line):
                    del self.running[victim[1]]
                    self.terminals[victim[1]].kill()
                elif line.startswith("$ "):
                    self.stop(number)
                    self.start(number, line[2:])
                elif line.startswith(">"):
                    self.terminals[number].send(line[2:])
                elif line in ("^C", "^D"):
                    self.stop(number, line)
                elif line and not line.startswith("#"):
                    self.terminals[number].says(pattern_of(line))
            for number in list(self.running):
                self.stop(number)
        return self.started

    def start(self, number: str, line: str) -> None:
        address, port = self.variables["GOSSIP_BIND"].split(":")
        line = re.sub(r"\b794[6-9]\b", lambda found: str(int(port) + int(found[0]) - 7946), line)
        words = shlex.split(line.replace("127.0.0.1", address))
        variables = self.variables | {"GOSSIP_NAME": f"terminal{number}"}
        while re.match(r"\w+=", words[0]):
            name, _, value = words.pop(0).partition("=")
            variables[name] = value
        program = Program(words, handles_ctrl_c=False)
        for typed, known in self.programs.items():
            if words[: (length := len(typed.split()))] == typed.split():
                program = known._replace(command=known.command + words[length:])
                self.started.add(typed)
        self.terminals[number] = self.stack.enter_context(Terminal(program.command, self.folder, variables))
        self.terminals[number].name = f"`{line}` in terminal {number}"
        self.running[number] = program

    def stop(self, number: str, key: str = "") -> None:
        if not (program := self.running.pop(number, None)):
            return
        terminal = self.terminals[number]
        if key == "^C" or (not key and program.handles_ctrl_c):
            terminal.press_ctrl_c()
        else:
            terminal.close_input()
        status = terminal.wait()
        assert status == 0, f"{terminal} has ended with {status}\n{terminal.output()[-2000:]}"

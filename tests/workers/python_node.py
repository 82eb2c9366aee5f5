"""Python programs that a trial controls line by line, on any host and as any user."""

import os
import sys
from pathlib import Path
from typing import Any

from rig.paths import ROOT
from rig.process import Process

COMMAND = (sys.executable, "-m", "gossip")
ADA, BOB = 41001, 41002

_LOOP = """
import logging, os, sys, gossip
logging.basicConfig()
for line in sys.stdin:
    try:
        try:
            code = compile(line, "line", "eval")
        except SyntaxError:
            code = compile(line, "line", "exec")
        print(repr(eval(code)), flush=True)
    except Exception as error:
        print(repr(f"{type(error).__name__}: {error}"), flush=True)
"""


def environment(**variables: str) -> dict[str, str]:
    """It has no home folder."""
    package = str(ROOT / "bindings/python/src")
    return {"PATH": os.environ["PATH"], "PYTHONPATH": package, "PYTHONDONTWRITEBYTECODE": "1", **variables}


def as_user(user: int) -> tuple[str, ...]:
    """The prefix of a command. The user may read all files, because the interpreter may be in root's home folder."""
    rights = ("--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search")
    return ("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", *rights)


class Python(Process):
    """An interpreter that has imported `gossip`. `prefix` is a command that runs it."""

    def __init__(self, *prefix: str | Path, **variables: str) -> None:
        super().__init__(*prefix, sys.executable, "-c", _LOOP, name="python", env=environment(**variables))

    def ask(self, line: str) -> Any:
        """The value of an expression, or the text of its exception."""
        self.send(line)
        return self.answer()

    def answer(self) -> Any:
        return eval(self.line())

    def do(self, *statements: str) -> None:
        for statement in statements:
            error = self.ask(statement)
            assert error is None, error

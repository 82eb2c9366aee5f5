"""Python programs that a trial controls line by line, on any host and as any user."""

import os
import sys
from pathlib import Path

from rig.evaluator import Evaluator
from rig.paths import ROOT

COMMAND = (sys.executable, "-m", "gossip")
ADA, BOB = 41001, 41002


def environment(**variables: str) -> dict[str, str]:
    """It has no home folder."""
    package = str(ROOT / "bindings/python/src")
    return {"PATH": os.environ["PATH"], "PYTHONPATH": package, "PYTHONDONTWRITEBYTECODE": "1", **variables}


def as_user(user: int) -> tuple[str, ...]:
    """The prefix of a command. The user may read all files, because the interpreter may be in root's home folder."""
    rights = ("--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search")
    return ("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", *rights)


class Python(Evaluator):
    """An interpreter that has imported `gossip`. `prefix` is a command that runs it."""

    def __init__(self, *prefix: str | Path, **variables: str) -> None:
        program = "import logging, os, gossip; logging.basicConfig(); evaluate()"
        super().__init__(program, *prefix, env=environment(**variables))

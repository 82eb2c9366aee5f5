"""A Python program that a test controls line by line."""

import sys
from ast import literal_eval
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .process import Process

# The program gets this as text, because it may run as a user who can't read the checkout.
_EVALUATE = """
import sys

def evaluate():
    for line in sys.stdin:
        try:
            code = compile(line, "line", "eval")
        except SyntaxError:
            code = compile(line, "line", "exec")
        try:
            print("value", ascii(eval(code, globals())), flush=True)
        except Exception as error:
            print("error", ascii(f"{type(error).__name__}: {error}"), flush=True)
"""


class Evaluator(Process):
    """The program calls `evaluate()`, which returns at the end of the input. `prefix` is a command that runs Python."""

    def __init__(self, program: str, *prefix: str | Path, env: Mapping[str, str]) -> None:
        super().__init__(*prefix, sys.executable, "-c", _EVALUATE + program, name="python", env=env)

    def __call__(self, line: str) -> Any:
        """The value of an expression, or `None` for a statement. An exception fails the test."""
        result = self.ask(line)
        assert self.last_line().startswith("value "), f"{line} has raised {result}"
        return result

    def ask(self, line: str) -> Any:
        """The same, but an exception becomes its text."""
        self.send(line)
        return self.answer()

    def answer(self) -> Any:
        """The result of a line that was sent. A value without a literal becomes its `repr`."""
        text = self.line().partition(" ")[2]
        try:
            return literal_eval(text)
        except SyntaxError, ValueError:
            return text

    def do(self, *statements: str) -> None:
        for statement in statements:
            self(statement)

    def counter(self, name: str) -> Any:
        return self(f"pool.stats().counters[{name!r}]")

"""Skips a test whose tool is missing. With CI=true, the test fails instead."""

import os
import shutil
from typing import NoReturn

import pytest


def skip(reason: str) -> NoReturn:
    if os.environ.get("CI") == "true":
        pytest.fail(reason, pytrace=False)
    pytest.skip(reason)


def need(program: str) -> str:
    """Returns the program's path."""
    return shutil.which(program) or skip(f"needs {program}")

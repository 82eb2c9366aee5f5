"""The steps under "Before you upgrade" in the changelog's newest section, and the tests that follow them."""

import re
from collections.abc import Callable

from rig.paths import ROOT

# The words that the imported tests have quoted.
FOLLOWED: list[str] = []


def upgrade_section() -> str:
    newest = (ROOT / "CHANGELOG.md").read_text("utf-8").split("\n## ")[1]
    return newest.partition("\n### Before you upgrade\n")[2].partition("\n### ")[0]


def upgrade_text() -> str:
    """All steps, in one line."""
    return " ".join(upgrade_section().split())


def all_steps() -> list[str]:
    """The bold text of each item of the list, and each row of the tables."""
    rows = re.findall(r"(?m)^\| (?!if you \||---)(.*) \|$", upgrade_section())
    return [*re.findall(r"- \*\*(.+?)\*\*", upgrade_text()), *rows]


def follows[Test](words: str) -> Callable[[Test], Test]:
    """Marks a test that follows a step from a running release. The words are from the step's bold text or row."""
    FOLLOWED.append(words)
    return lambda test: test

"""Reads the list of intended breaks."""

import tomllib
from pathlib import Path

from steps import upgrade_text

# Each listed item, and the words of its upgrade step.
STEPS: dict[str, str] = {
    item: entry["step"]
    for entry in tomllib.loads(Path(__file__).with_name("breaks.toml").read_text("utf-8")).get("break", [])
    for item in entry["items"]
}


def has_upgrade_step(item: str) -> bool:
    """Whether the item is listed, and the changelog's newest section has its step."""
    words = " ".join(STEPS.get(item, "").split())
    return bool(words) and words in upgrade_text()


def assert_intended(failures: dict[str, object]) -> None:
    """Fails unless each of these items has its upgrade step."""
    found = [f"{item}: {problem}" for item, problem in failures.items() if not has_upgrade_step(item)]
    advice = "Mend this, or list each item in tests/compat/breaks.toml, with its upgrade step in CHANGELOG.md."
    assert not found, "\n\n".join([*found, advice])

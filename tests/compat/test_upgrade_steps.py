"""Each step under "Before you upgrade" has a test that follows it, or its reason in steps.toml."""

import tomllib
from importlib import import_module
from pathlib import Path

from rig.paths import ROOT
from steps import FOLLOWED, all_steps

HERE = Path(__file__).parent
LISTED = tomllib.loads((HERE / "steps.toml").read_text("utf-8")).get("step", [])


def test_each_step_is_followed_or_listed() -> None:
    for file in HERE.glob("test_upgrade_*.py"):
        import_module(file.stem)
    quotes = {*FOLLOWED, *(entry["words"] for entry in LISTED)}
    steps = all_steps()

    assert [step for step in steps if not any(words in step for words in quotes)] == []
    assert [words for words in quotes if sum(words in step for step in steps) != 1] == []


def test_each_listed_step_has_a_reason_and_its_test_exists() -> None:
    for entry in LISTED:
        assert entry["reason"]
        if "test" in entry:
            file, function = entry["test"].split("::")
            assert f"def {function}(" in (ROOT / file).read_text("utf-8"), entry

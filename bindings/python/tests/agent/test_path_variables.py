"""Paths in the agent's variables, as an environment file may deliver them."""

from pathlib import Path

import pytest
from cli import USAGE, run


@pytest.mark.parametrize("variable", ["GOSSIP_KEY_FILE", "GOSSIP_TOKEN_FILE", "GOSSIP_CONFIG"])
@pytest.mark.parametrize(("path", "flaw"), [("/etc/a  # why", "a comment"), ('"/etc/a"', "quotes")])
def test_a_comment_or_quotes_are_refused(tmp_path: Path, variable: str, path: str, flaw: str) -> None:
    done = run(tmp_path, "agent", "--check", **{variable: path})

    assert done.returncode == USAGE and f"{variable} has {flaw}" in done.stderr

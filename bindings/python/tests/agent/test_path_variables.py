"""Paths in the agent's variables, as an environment file may deliver them."""

import pytest
from gossip_agent.cli.parser import parse
from gossip_agent.config.settings import load
from gossip_agent.status import Failure


@pytest.mark.parametrize("variable", ["GOSSIP_KEY_FILE", "GOSSIP_TOKEN_FILE", "GOSSIP_CONFIG"])
@pytest.mark.parametrize(("path", "flaw"), [("/etc/a  # why", "a comment"), ('"/etc/a"', "quotes")])
def test_a_comment_or_quotes_are_refused(variable: str, path: str, flaw: str) -> None:
    with pytest.raises(Failure, match=f"{variable} has {flaw}"):
        load(parse(["agent"]), {variable: path})

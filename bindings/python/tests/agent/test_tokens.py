"""Tokens as people write them into files."""

from pathlib import Path

import pytest
from cli import StartAgent, get, run_here
from gossip_agent.config.tokens import is_token, parse_token, token_warnings
from gossip_agent.status import Failure

TOKEN = "c2VjcmV0IHRva2VuIQ=="


@pytest.mark.parametrize(
    "text",
    [
        f'"{TOKEN}"\n', f"'{TOKEN}'", f"{TOKEN}  # for Prometheus", f"{TOKEN}# note", f'"{TOKEN}" # note',
        f"{TOKEN}\t# für Zoë", f"# for Prometheus\r\n{TOKEN}\r\n\r\n",
    ],
)  # fmt: skip
def test_quotes_and_comments_are_not_part_of_a_token(text: str) -> None:
    token = parse_token(text, "the file")
    assert is_token(TOKEN.encode(), token) and is_token(token.encode(), TOKEN)
    assert not any(is_token(wrong, token) for wrong in (b"", b'""', b" #", TOKEN[:-1].encode(), b"\xff" * 20))


@pytest.mark.parametrize(
    "token", ["#begins-with-a-hash", "has#a#hash#inside#it", '"short" # the rest is long', "a #1 token of mine"]
)
def test_a_token_is_never_cut_to_less_than_a_token(token: str) -> None:
    assert parse_token(token, "the file") == token and is_token(token.encode(), token)
    assert not any(is_token(token[:length].encode(), token) for length in range(len(token)))
    assert bool(token_warnings(token, "token")) == (" #" in token)


def test_a_file_has_one_token() -> None:
    for text in (f"{TOKEN}\n{TOKEN}", "# one\n# two", f"é{TOKEN}"):
        with pytest.raises(Failure, match="the file"):
            parse_token(text, "the file")


def test_an_agent_accepts_its_token_with_and_without_the_comment(agent: StartAgent, tmp_path: Path) -> None:
    line = f"{TOKEN} # for Prometheus"
    (file := tmp_path / "token").write_text(line)
    file.chmod(0o600)
    a = agent("a", "--http", "token", "--read-token-file", str(file))

    assert TOKEN not in a.warning("the read token seems to have quotes or a comment")
    for given, status in ((TOKEN, 200), (line, 200), ("# for Prometheus", 401)):
        assert get(a.endpoint, "/metrics", f"Authorization: Bearer {given}")[0] == status
    same = run_here(tmp_path, "agent", "--check", GOSSIP_TOKEN=f"{TOKEN} # all", GOSSIP_READ_TOKEN=line)
    assert same.returncode == 2 and "the read token is the same as the token" in same.stderr

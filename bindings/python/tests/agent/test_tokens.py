"""Tokens as people write them into files."""

from pathlib import Path

import pytest
from cli import USAGE, StartAgent, get, run

from .effects import allows_commands, warnings_of

TOKEN = "c2VjcmV0IHRva2VuIQ=="


def token_file(folder: Path, text: str) -> str:
    (file := folder / "token").write_bytes(text.encode())
    file.chmod(0o600)
    return str(file)


@pytest.mark.parametrize(
    "text",
    [
        f'"{TOKEN}"\n', f"'{TOKEN}'", f"{TOKEN}  # for Prometheus", f"{TOKEN}# note", f'"{TOKEN}" # note',
        f"{TOKEN}\t# für Zoë", f"# for Prometheus\r\n{TOKEN}\r\n\r\n",
    ],
)  # fmt: skip
def test_quotes_and_comments_are_not_part_of_a_token(agent: StartAgent, tmp_path: Path, text: str) -> None:
    a = agent("a", "--token-file", token_file(tmp_path, text))
    assert allows_commands(a, TOKEN)
    assert not any(allows_commands(a, wrong) for wrong in ("", '""', " #", TOKEN[:-1], "\udcff" * 20))

    # Now it is the client that has the file.
    b = agent("b", GOSSIP_TOKEN=TOKEN)
    assert run(tmp_path, "keys", "list", "--agent", b.address, "--token-file", str(tmp_path / "token")).returncode == 0


@pytest.mark.parametrize(
    "token", ["#begins-with-a-hash", "has#a#hash#inside#it", '"short" # the rest is long', "a #1 token of mine"]
)
def test_a_token_is_never_cut_to_less_than_a_token(agent: StartAgent, tmp_path: Path, token: str) -> None:
    options = ["--token-file", token_file(tmp_path, token)]
    a = agent("a", *options)

    assert allows_commands(a, token)
    assert not any(allows_commands(a, token[:length]) for length in range(len(token)))
    assert bool(warnings_of(tmp_path, *options)) == (" #" in token)


def test_a_file_has_one_token(tmp_path: Path) -> None:
    for text in (f"{TOKEN}\n{TOKEN}", "# one\n# two", f"é{TOKEN}"):
        done = run(tmp_path, "agent", "--check", "--token-file", file := token_file(tmp_path, text))
        assert done.returncode == USAGE and f"token file {file}" in done.stderr


def test_an_agent_accepts_its_token_with_and_without_the_comment(agent: StartAgent, tmp_path: Path) -> None:
    line = f"{TOKEN} # for Prometheus"
    (file := tmp_path / "token").write_text(line)
    file.chmod(0o600)
    a = agent("a", "--http", "token", "--read-token-file", str(file))

    assert TOKEN not in a.warning("the read token seems to have quotes or a comment")
    for given, status in ((TOKEN, 200), (line, 200), ("# for Prometheus", 401)):
        assert get(a.endpoint, "/metrics", f"Authorization: Bearer {given}")[0] == status
    same = run(tmp_path, "agent", "--check", GOSSIP_TOKEN=f"{TOKEN} # all", GOSSIP_READ_TOKEN=line)
    assert same.returncode == 2 and "the read token is the same as the token" in same.stderr

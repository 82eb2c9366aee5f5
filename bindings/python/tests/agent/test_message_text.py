"""Messages may contain secrets, so their text stays out of output that goes to a log."""

import json
import re
from pathlib import Path

import pytest
from cli import StartAgent, environment, start_command
from conftest import MakeNode
from support import DEADLINE, ROOT, eventually, pool_config

from .terminal import Terminal

SECRET = "the next gossip key"
FIELDS = {"time", "event", "pool", "sender", "source", "reliable", "size", "text"}


@pytest.mark.parametrize("message_text", ["auto", "always", "never"])
@pytest.mark.parametrize("output", ["terminal", "log", "json"])
def test_where_the_text_of_a_message_is_printed(
    tmp_path: Path, make_node: MakeNode, output: str, message_text: str
) -> None:
    pool = make_node("b").register_pool(pool_config(suspicion_mult=1000))
    words = ["agent", "--name", "a", "--bind", "127.0.0.1:0", "--seed", pool.local_node.endpoint]
    words += ["--message-text", message_text, *(["--json"] if output == "json" else [])]
    pattern = '.*"event":"message".*' if output == "json" else ".*300 bytes from b.*"

    def send() -> None:
        pool.wait_for(2, timeout=DEADLINE)
        pool.send("a", SECRET.encode().ljust(300, b"."), reliable=True, timeout=DEADLINE)

    if output == "terminal":
        with Terminal(tmp_path, *words) as terminal:
            send()
            [line] = re.findall(pattern, terminal.read(lambda text: re.search(f"{pattern}\n", text)))
    else:
        with start_command(tmp_path, *words) as process:
            send()
            line = process.says(pattern)

    assert (SECRET in line) == {"auto": output != "log", "always": True, "never": False}[message_text]
    assert output != "json" or json.loads(line).keys() == FIELDS


@pytest.mark.slow
@pytest.mark.parametrize(("variables", "is_shown"), [({}, False), ({"GOSSIP_MESSAGE_TEXT": "always"}, True)])
def test_the_log_of_an_agent(tmp_path: Path, make_node: MakeNode, variables: dict[str, str], is_shown: bool) -> None:
    pool = make_node("b").register_pool(pool_config())
    words = ["agent", "--name", "a", "--bind", "127.0.0.1:0", "--seed", pool.local_node.endpoint]
    with start_command(tmp_path, *words, stdout="log", env=environment(tmp_path, **variables)) as agent:
        pool.wait_for(2, timeout=DEADLINE)
        pool.send("a", SECRET.encode(), reliable=True, timeout=DEADLINE)
        eventually(lambda: "19 bytes from b" in agent.log())

    assert (SECRET in agent.log()) == is_shown


@pytest.mark.slow
@pytest.mark.parametrize(
    "options", [["--message-text", "auto"], ["--json", "--all", "--message-text", "never"]], ids=["plain", "json"]
)
def test_a_watch_whose_output_is_a_log(agent: StartAgent, tmp_path: Path, options: list[str]) -> None:
    a = agent("a")
    b = agent("b", "--seed", a.address)
    b.event("join", name="a")

    def is_seen() -> bool:
        assert watch.status() is None
        assert b.tell("send", "a", SECRET, "--reliable").returncode == 0
        return any(part in watch.log() for part in ("19 bytes from b", '"size":19'))

    with start_command(tmp_path, "watch", "--agent", a.ready["control"], *options, stdout="log") as watch:
        eventually(is_seen)

    assert SECRET not in watch.log() and a.event("message")["text"] == SECRET


def test_the_shipped_deployments_log_no_text() -> None:
    for path, setting in (
        ("packaging/gossip-agent.service", " --message-text never\n"),
        ("packaging/Containerfile", "\nENV GOSSIP_MESSAGE_TEXT=never\n"),
        ("examples/agent.yaml", "{name: GOSSIP_MESSAGE_TEXT, value: never}"),
    ):
        assert setting in (ROOT / path).read_text()

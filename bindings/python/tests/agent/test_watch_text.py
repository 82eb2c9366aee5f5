"""Scripts read the texts of messages from `gossip watch`."""

from pathlib import Path

import pytest
from cli import StartAgent, start_command
from conftest import MakeNode
from support import DEADLINE, eventually, pool_config


@pytest.mark.slow
def test_a_watch_prints_the_text_into_a_pipe(agent: StartAgent, make_node: MakeNode, tmp_path: Path) -> None:
    a, pool = agent("a"), make_node("b").register_pool(pool_config())
    pool.join([a.address], timeout=DEADLINE)
    watch = start_command(tmp_path, "watch", "--agent", a.ready["control"])

    def is_seen() -> bool:
        pool.send("a", b"deploy v42", reliable=True, timeout=DEADLINE)
        while watch.has_line():
            watch.line()
        return "10 bytes from b" in watch.output() and watch.output().endswith("\n")

    eventually(is_seen)
    assert "deploy v42" in watch.output()

"""Scripts read the texts of messages from `gossip watch`."""

import os
import subprocess
from pathlib import Path

import pytest
from cli import COMMAND, StartAgent, environment
from conftest import MakeNode
from support import DEADLINE, eventually, pool_config


@pytest.mark.slow
def test_a_watch_prints_the_text_into_a_pipe(agent: StartAgent, make_node: MakeNode, tmp_path: Path) -> None:
    a, pool, output = agent("a"), make_node("b").register_pool(pool_config()), bytearray()
    pool.join([a.address], timeout=DEADLINE)
    command = [*COMMAND, "watch", "--agent", a.ready["control"]]

    def is_seen() -> bool:
        assert watch.poll() is None and watch.stdout is not None
        pool.send("a", b"deploy v42", reliable=True, timeout=DEADLINE)
        os.set_blocking(watch.stdout.fileno(), False)
        output.extend(watch.stdout.read() or b"")
        return b"10 bytes from b" in output and output.endswith(b"\n")

    with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment(tmp_path)) as watch:
        try:
            eventually(is_seen)
        finally:
            watch.kill()

    assert b"deploy v42" in output

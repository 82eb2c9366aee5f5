"""The agent's output agrees with `/readyz`."""

from pathlib import Path

from cli import StartAgent, get, start_command
from conftest import MakeNode
from support import pool_config, reserved_port


def test_an_agent_that_waits_says_ready_afterwards(tmp_path: Path, make_node: MakeNode) -> None:
    with reserved_port() as port:
        a = start_command(tmp_path, "agent", "--name", "a", "--bind", f"127.0.0.1:{port}", "--pool", "1,min_members=2")
        assert "* starting " in a.line() and get(("127.0.0.1", port), "/readyz")[0] == 503

    make_node("b").register_pool(pool_config(seeds=[f"127.0.0.1:{port}"]))

    a.says(r".* \* ready .*")
    assert get(("127.0.0.1", port), "/readyz")[0] == 200


def test_an_agent_without_seeds_is_ready_with_its_first_line(agent: StartAgent) -> None:
    a = agent()

    assert get(a.endpoint, "/readyz")[0] == 200 and a.ready["serving"] is True

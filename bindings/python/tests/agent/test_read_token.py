"""By default, reading over HTTP needs a token that only the agent's own user learns."""

import json
import re
from pathlib import Path

import pytest
from cli import DONE, FAILED, REFUSED, ROUTES, StartAgent, get, run

from .namespace import namespace as namespace
from .terminal import on_a_terminal

TOKEN = "a-token-of-some-length"
PROBES = ("/healthz", "/readyz")


def test_only_the_probes_are_open_by_default(agent: StartAgent) -> None:
    a = agent("a")
    link = json.loads(a.tell("dashboard", "--json").stdout)
    token = link["token"]

    assert link["url"] == a.url == f"{a.ready['dashboard']}?token={token}"
    assert {route for route in ROUTES if get(a.endpoint, route)[0] != 401} == set(PROBES)
    assert get(a.endpoint, "/control/explain", "Content-Length: 0", method="POST")[0] == 401
    assert a.get("/metrics")[0] == get(a.endpoint, f"/metrics?token={token}")[0] == 200
    for wrong in ("", token[:-1], "%ff%00"):
        code, headers, _ = get(a.endpoint, f"/metrics?token={wrong}")
        assert code == 401 and headers["www-authenticate"].startswith("Bearer")
    assert token not in json.dumps(a.seen) and token.encode() not in a.get("/members.json")[2]


def test_commands_read_through_the_socket_or_with_the_token(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a")

    assert run(tmp_path, "members").returncode == DONE
    assert run(tmp_path, "members", GOSSIP_AGENT=a.url).returncode == DONE
    assert "all users can see a command line" in run(tmp_path, "members", "--agent", a.url).stderr
    without = run(tmp_path, "members", "--agent", a.address)
    assert without.returncode == REFUSED and "--token-file" in without.stderr
    for command in ("dashboard", "leave"):
        assert run(tmp_path, command, GOSSIP_AGENT=a.url).returncode == REFUSED


def test_the_token_for_commands_is_in_no_url(agent: StartAgent) -> None:
    a = agent("a", GOSSIP_TOKEN=TOKEN)

    assert TOKEN not in a.url and a.get("/metrics")[0] == 200
    assert get(a.endpoint, f"/metrics?token={TOKEN}")[0] == 401
    assert get(a.endpoint, "/metrics")[1]["www-authenticate"].startswith("Basic")


@pytest.mark.slow
def test_other_modes_need_no_generated_token(agent: StartAgent) -> None:
    local, off = agent("a", "--http", "local"), agent("b", "--http", "off")

    assert local.url == local.ready["dashboard"] and get(local.endpoint, "/metrics")[0] == 200
    done = off.tell("dashboard")
    assert done.returncode == FAILED and "--http off" in done.stderr


@pytest.mark.slow
def test_a_terminal_gets_a_new_token_at_each_start_but_never_a_configured_one(tmp_path: Path) -> None:
    def printed(**variables: str) -> str:
        return on_a_terminal(tmp_path, "agent", "--bind", "127.0.0.1:0", until="control", **variables)

    tokens = {token for _ in range(2) for token in re.findall(r"/\?token=(\w{32,})", printed())}

    assert len(tokens) == 2
    assert TOKEN not in printed(GOSSIP_READ_TOKEN=TOKEN)


def test_an_agent_that_cannot_give_out_its_token_says_so(agent: StartAgent) -> None:
    assert "--read-token-file" in agent("a", "--control", "off").warning("the commands are unavailable")


@pytest.mark.slow
@pytest.mark.usefixtures("namespace")
def test_a_token_goes_only_to_a_named_agent(agent: StartAgent, tmp_path: Path) -> None:
    address = agent("a", "--bind", "127.0.0.1:7946", "--control", "off", GOSSIP_TOKEN=TOKEN).address

    unnamed = run(tmp_path, "members", GOSSIP_TOKEN=TOKEN)

    assert unnamed.returncode == REFUSED and "a token is needed" in unnamed.stderr
    assert "GOSSIP_TOKEN" not in unnamed.stderr and f"--agent {address}" in unnamed.stderr
    assert run(tmp_path, "members", "--agent", address, GOSSIP_TOKEN=TOKEN).returncode == DONE

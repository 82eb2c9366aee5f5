"""Agents for the tests of the HTTP server, and what they report about themselves."""

import base64
import re
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import gossip
import pytest
from cli import FAST_POOL, AgentProcess, StartAgent
from support import DEADLINE, eventually, pool_config

from .wire import ask, command, get

TOKEN = "a-token-of-some-length"
READ_TOKEN = "another-one-for-reading"
OPEN = ("--http", "open")
PATIENT = f"{FAST_POOL},suspicion_mult=1000"
"""A pool that declares no silent member dead, however loaded the machine is."""


@pytest.fixture
def served(agent: StartAgent) -> AgentProcess:
    """The agent `a`, which everyone may read, after it has published its own join."""
    a = agent("a", *OPEN)
    eventually(lambda: pool_of(a)["members"][0]["since"])
    return a


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[AgentProcess]:
    """One such agent for the tests of a module that don't change it."""
    options = ["--name", "a", "--bind", "127.0.0.1:0", "--pool", FAST_POOL, *OPEN]
    with closing(AgentProcess(tmp_path_factory.mktemp("a"), *options)) as a:
        yield a


def bearer(token: str) -> str:
    return f"Authorization: Bearer {token}"


def basic(token: str) -> str:
    return f"Authorization: Basic {encoded(f'anyone:{token}'.encode())}"


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def control(agent: AgentProcess) -> str:
    return str(agent.ready["control"])


def order(agent: AgentProcess, name: str, **body: Any) -> Any:
    """Posts a command to the control socket, and returns its result."""
    return ask(control(agent), command(name, **body)).json()


def snapshot(agent: AgentProcess) -> Any:
    return get(control(agent), "/members.json").json()


def pool_of(agent: AgentProcess) -> Any:
    """The first pool of the snapshot."""
    return snapshot(agent)["pools"][0]


def metric(agent: AgentProcess, name: str) -> int:
    found = re.search(rf"^gossip_agent_{name} (\d+)$", get(control(agent), "/metrics").body.decode(), re.MULTILINE)
    assert found, name
    return int(found[1])


def sockets(agent: AgentProcess) -> int:
    """The number of sockets that the agent has open, or 0 on a system without /proc."""
    count = 0
    for descriptor in Path(f"/proc/{agent.process.pid}/fd").glob("*"):
        with suppress(FileNotFoundError):
            count += str(descriptor.readlink()).startswith("socket:")
    return count


def join(node: gossip.Gossip, agent: AgentProcess, **changes: Any) -> gossip.Pool:
    """Makes a node a member of the agent's pool 1, and waits until the agent has published that."""
    pool = node.register_pool(pool_config(**changes))
    pool.join([agent.endpoint], timeout=DEADLINE)
    agent.event("join", name=node.node_name)
    return pool

"""Finds out from the outside which settings an agent has."""

import json
import signal
import socket
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

import gossip
from cli import DONE, AgentProcess, get, run
from conftest import MakeNode
from support import DEADLINE, eventually, reserved_port


def start(folder: Path, *options: str, **variables: str) -> AgentProcess:
    """An agent on loopback that has no options but these. The end of the test kills it."""
    return AgentProcess(folder, *options, **{"GOSSIP_BIND": "127.0.0.1:0", **variables})


def warnings_of(folder: Path, *options: str, **variables: str) -> list[str]:
    """The warnings of `agent --check` about a valid configuration."""
    done = run(folder, "agent", "--check", *options, **variables)
    assert done.returncode == DONE, done.stderr
    return [line.removeprefix("gossip: warning: ") for line in done.stderr.splitlines()]


def pool_of(agent: AgentProcess, id: int = 1) -> dict[str, Any]:
    [pool] = (pool for pool in agent.snapshot()["pools"] if pool["id"] == id)
    return dict(pool)


def meta_of(agent: AgentProcess, id: int = 1) -> str:
    [own] = (member for member in pool_of(agent, id)["members"] if member["name"] == agent.ready["name"])
    return str(own["meta"])


def ring_of(agent: AgentProcess, id: int = 1) -> list[str]:
    """The fingerprints of a pool's keys, the primary key first."""
    return [key["fingerprint"] for key in agent.command("keys", pool=id, action="list")["keys"]]


def allows_commands(agent: AgentProcess, token: str) -> bool:
    status, _, body = get(agent.endpoint, "/doctor", f"Authorization: Bearer {token}")
    return status == 200 and json.loads(body)["allowed"] is True


def changed_by(agent: AgentProcess, file: Path, text: str) -> list[str]:
    """Reloads the configuration with this text. Returns the settings that differ from those at the start.

    It covers those that need a restart. The agent names them in a warning.
    """
    file.write_text(text, "utf-8")
    before, prefix = len(agent.seen), "restart the agent to apply these changes: "
    agent.process.send_signal(signal.SIGHUP)
    agent.event("reloaded")
    texts = [event["text"] for event in agent.seen[before:] if event["event"] == "log"]
    return [name for text in texts if text.startswith(prefix) for name in text.removeprefix(prefix).split(", ")]


@contextmanager
def systemd(folder: Path) -> Iterator[socket.socket]:
    """The socket that services tell their state to."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as told:
        told.bind(str(folder / "notify"))
        told.settimeout(DEADLINE)
        yield told


def announced_wait(told: socket.socket) -> float:
    """The seconds for which an agent waits for its seeds. It asks systemd for ten more."""
    name, _, microseconds = told.recv(100).partition(b"=")
    assert name == b"EXTEND_TIMEOUT_USEC"
    return int(microseconds) / 1e6 - 10


def ready_timeout_of(folder: Path, *options: str, **variables: str) -> float:
    with systemd(Path(mkdtemp(dir=folder))) as told, reserved_port() as port:
        variables |= {"GOSSIP_SEEDS": f"127.0.0.1:{port}", "NOTIFY_SOCKET": told.getsockname()}
        with closing(start(folder, *options, **variables)):
            return announced_wait(told)


def levels_printed(folder: Path, seed: gossip.Pool, *options: str, **variables: str) -> set[str]:
    """The log levels of an agent that has cause for a warning, joins a pool and leaves it."""
    agent = start(folder, "--set", "packet_queue=1", "--seed", seed.local_node.endpoint, *options, **variables)
    agent.event("join", name=seed.local_node.name)
    assert agent.stop(signal.SIGINT) == DONE
    return {event["level"] for event in map(json.loads, agent.process.output().splitlines()) if event["event"] == "log"}


class Seeds:
    """Nodes that don't know each other, so an agent's members show which of them are its seeds."""

    def __init__(self, make_node: MakeNode, *names: str, pools: dict[int, list[bytes]] | None = None) -> None:
        """`pools` has the keys of each pool."""
        self._addresses = {}
        for name in names:
            node = make_node(name, threads=1)
            for id, keys in (pools or {1: []}).items():
                node.register_pool(gossip.PoolConfig.lan(id, keys=keys, suspicion_mult=100))
            self._addresses[name] = "{}:{}".format(*node.address)

    def __getitem__(self, name: str) -> str:
        return self._addresses[name]

    def assert_joined(self, agent: AgentProcess, *names: str, id: int = 1) -> None:
        def joined() -> set[str]:
            return {member["name"] for member in pool_of(agent, id)["members"]} & self._addresses.keys()

        eventually(lambda: joined() >= set(names), f"pool {id} has the members {names}")
        assert joined() == set(names)

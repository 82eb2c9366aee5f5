"""With the arguments of their manifests, the service and the agent are never ready alone."""

import base64
import re
from pathlib import Path

import gossip
import pytest
from cli import StartAgent, get
from conftest import MakeNode
from rig.process import Process
from support import DEADLINE, ROOT, eventually

from examples.test_examples import ENVIRONMENT
from examples.test_production import KEY, READINESS, Programs, address_of, programs, request

__all__ = ["programs"]


def arguments_of(name: str) -> list[str]:
    manifest = (ROOT / "examples" / name).read_text()
    [(option, value)] = re.findall(r'args: \[(\S+), "(.*)"\]', manifest)
    replicas, surge = map(int, re.findall(r"(?:replicas|maxSurge): (\d+)", manifest))
    assert surge < int(value.rpartition("=")[2]) <= replicas
    return [option, value]


def test_the_agent(agent: StartAgent) -> None:
    alone = agent("a", *arguments_of("agent.yaml"), pool="")
    assert b"is missing 2 of 3 members" in get(alone.endpoint, "/readyz")[2]


@pytest.mark.parametrize("language", ["python", "c"])
def test_the_service(programs: Programs, language: str, make_node: MakeNode, tmp_path: Path) -> None:
    (key_file := tmp_path / "key").write_bytes(base64.b64encode(KEY))
    variables = {"KEY_FILE": str(key_file), "NODE_ADDR": "127.0.0.1", "NODE_PORT": "0", "READY_TIMEOUT": "1"}
    command = [*programs[language], *arguments_of("service.yaml")]
    with Process(*command, env={**ENVIRONMENT, **variables}, stdout="log", stderr="lines") as process:
        address = address_of(process)
        assert request(address, READINESS)[0] == 503
        assert "min_members" in process.says(".*not ready.*")
        assert request(address, READINESS)[0] == 503

        for name in "ab":
            pool = make_node(name).register_pool(gossip.PoolConfig.lan(1, keys=[KEY], map_size=64 << 20))
            pool.join([address], timeout=DEADLINE)
        eventually(lambda: request(address, READINESS)[0] == 200)

"""The examples in Go and Node.js, in a pool with a Python node."""

import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import gossip
import pytest
from machine import code_path as code_path
from support import DEADLINE, ROOT

from examples.test_examples import Process
from examples.test_sharded_cache import LIBRARY

pytestmark = pytest.mark.slow


def require(*tools: str) -> None:
    if not (all(map(shutil.which, tools)) and LIBRARY.exists()):
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(f"{', '.join(tools)} or {LIBRARY} is missing")


def build_go(folder: Path) -> list[str]:
    """tests/install builds it with the installed gossip.pc."""
    require("go", "cc", "pkg-config")
    flags = f'Cflags: "-I{ROOT / "include"}"\nLibs: "-L{LIBRARY.parent}" -lgossip\n'
    (folder / "gossip.pc").write_text(f"Name: gossip\nDescription: the build\nVersion: 0\n{flags}")
    environment = {**os.environ, "CGO_ENABLED": "1", "GOWORK": "off", "PKG_CONFIG_PATH": str(folder)}
    for command in (["build", "-buildvcs=false", "-o", "member"], ["vet"]):
        subprocess.run(["go", *command], cwd=folder, env=environment, check=True)
    return [str(folder / "member")]


def build_node(folder: Path) -> list[str]:
    require("node", "npm")
    subprocess.run(["npm", "install", "--prefer-offline", "--no-audit", "--no-fund"], cwd=folder, check=True)
    return ["node", str(folder / "main.js")]


@pytest.fixture(params=["go", "node"])
def command(request: pytest.FixtureRequest, code_path: Path) -> list[str]:
    """The arguments of `env` that start an example."""
    folder = shutil.copytree(ROOT / "examples" / request.param, code_path / "example")
    for name in ("libgossip.so", f"libgossip.so.{gossip.__version__.rpartition('.')[0]}"):
        (code_path / name).symlink_to(LIBRARY)
    build = build_go if request.param == "go" else build_node
    return [f"LD_LIBRARY_PATH={code_path}", "GOMAXPROCS=1", "UV_THREADPOOL_SIZE=1", *build(folder)]


@pytest.fixture
def pool(node: gossip.Gossip) -> gossip.Pool:
    pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=64 << 20, suspicion_mult=100))
    pool.map.update({"long": b"v" * 5000, "empty": b""})
    return pool


@pytest.fixture
def member(command: list[str], node: gossip.Gossip, pool: gossip.Pool) -> Iterator[Process]:
    process = Process(*command, "example", "0", "{}:{}".format(*node.address), program="env")
    yield process
    process.kill()


def test_the_example_uses_every_feature(command: list[str], member: Process, pool: gossip.Pool) -> None:
    def answer(line: str) -> str:
        member.tell(line)
        return member.lines.get(timeout=DEADLINE)

    member.says("ready")
    assert answer("get long") == f'value "{"v" * 5000}"'
    assert (answer("get empty"), answer("get other")) == ('value ""', "no value")

    for data in (b"", b"a\0b", b"x" * (1 << 20)):
        assert pool.call("shout", data, timeout=DEADLINE).data == data.upper()
    # The example must serve while its own call waits.
    pool.serve("back", lambda request: pool.call("shout", request.data, timeout=DEADLINE).data)
    assert answer("call back Zoë and me") == 'reply "ZOË AND ME"'
    assert answer("call back") == 'reply ""'
    pool.serve("broken", lambda request: b"%d" % int(request.data))
    assert answer("call broken text").startswith("error: ")
    assert "subject" in answer("publish")

    for number in range(1000):
        pool.publish("room:1", b"%d" % number)
    for number in range(1000):
        assert member.lines.get(timeout=DEADLINE) == f'publication "room:1" "{number}"'

    with pool.subscribe("news") as news:
        member.tell("publish news good bye")
        event = news.get(DEADLINE)
        assert isinstance(event, gossip.Publication) and (event.sender, event.data) == ("example", b"good bye")
    member.process.send_signal(signal.SIGTERM)
    assert member.process.wait(DEADLINE) == 0
    pool.wait_for(lambda _: "example" not in pool, timeout=DEADLINE)
    assert pool.explain("example").member.state == gossip.MemberState.LEFT

    def alone(port: str) -> "subprocess.CompletedProcess[bytes]":
        words = ["env", *command, "ada", port]
        return subprocess.run(
            words, input=b"call shout a\ncall shout b", capture_output=True, timeout=DEADLINE, check=False
        )

    ended, refused = alone("0"), alone("http")
    assert (ended.returncode, ended.stdout) == (0, b'ready\nreply "A"\nreply "B"\n')
    assert refused.returncode == 1 and b"bind_port" in refused.stderr

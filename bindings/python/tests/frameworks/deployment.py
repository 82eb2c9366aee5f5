"""What the tests of the frameworks share: the settings of one host, and its processes."""

import json
from base64 import b64encode
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import gossip
import pytest
from examples.test_examples import Process
from support import config, reserved_port

HERE = Path(__file__).parent


class Deployment:
    """Processes that all have the same settings, as the workers of an application do."""

    def __init__(self, stack: ExitStack, folder: Path) -> None:
        self.stack = stack
        self.port = stack.enter_context(reserved_port())
        self.key_file = folder / "key"
        self.key_file.write_bytes(b64encode(bytes(range(32))) + b"\n")
        self.key_file.chmod(0o600)
        self.settings: dict[str, Any] = {"bind_port": self.port, "key_file": str(self.key_file)}

    def start(self, program: str, role: str, **changes: Any) -> Process:
        process = Process(str(HERE / program), role, json.dumps(self.settings | changes))
        self.stack.callback(process.kill)
        return process

    def observer(self) -> gossip.Pool:
        """Joins the processes with a node of the test."""
        node = self.stack.enter_context(gossip.Gossip(config("observer")))
        return node.register_pool(self.pool_config())

    def pool_config(self) -> gossip.PoolConfig:
        return gossip.PoolConfig.lan(1, seeds=[("127.0.0.1", self.port)], key_file=self.key_file)


@pytest.fixture
def deployment(tmp_path: Path) -> Iterator[Deployment]:
    with ExitStack() as stack:
        yield Deployment(stack, tmp_path)

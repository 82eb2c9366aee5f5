"""An agent that the pool refuses stays unready, for Kubernetes and for systemd."""

import signal
import socket
from pathlib import Path

import pytest
from cli import StartAgent, get
from conftest import MakeNode
from support import DEADLINE, pool_config


@pytest.mark.slow
def test_a_refused_agent_is_not_ready_until_the_old_pool_is_gone(
    agent: StartAgent, make_node: MakeNode, tmp_path: Path
) -> None:
    old = make_node("old")
    old.register_pool(pool_config(keys=[bytes(16)]))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(path := str(tmp_path / "notify"))
        systemd.settimeout(DEADLINE)
        new = agent("new", "--seed", "{}:{}".format(*old.address), "--ready-timeout", "1s", NOTIFY_SOCKET=path)

        assert "cannot join the node at" in new.warning("this node is not ready")
        assert [get(new.endpoint, path)[0] for path in ("/readyz", "/healthz")] == [503, 200]
        new.process.send_signal(signal.SIGHUP)
        new.event("reloaded")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as test:
            test.sendto(b"so far", path)
        assert b"READY=1" not in list(iter(lambda: systemd.recv(100), b"so far"))

        old.shutdown()

        assert systemd.recv(100) == b"READY=1" and get(new.endpoint, "/readyz")[0] == 200

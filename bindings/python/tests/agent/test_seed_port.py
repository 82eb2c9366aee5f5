"""An agent among the workers leaves the seed port to those that serve the application's clients."""

import os
import socket
import sys
from contextlib import closing, suppress
from pathlib import Path

import gossip
import pytest
from cli import AgentProcess, get
from support import DEADLINE, eventually

SEED_PORT = 17946


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux hands the port over")
def test_a_server_gets_the_seed_port_from_the_agent_after_each_restart(tmp_path: Path) -> None:
    host = "127.{}.{}.{}".format(*(1 + byte % 254 for byte in os.urandom(3)))
    config, pool = gossip.connect_config("shop", bind_addr=host, bind_port=SEED_PORT)

    def dashboard_answers() -> bool:
        with suppress(OSError, IndexError):
            return get((host, SEED_PORT), "/")[0] == 200
        return False

    with closing(AgentProcess(tmp_path, "--app", "shop", GOSSIP_BIND=f"{host}:{SEED_PORT}")) as agent:
        agent.event("serving")
        for _ in range(2):
            eventually(dashboard_answers)
            with gossip.Gossip(config) as node, node.listen_tcp() as listener:
                node.register_pool(pool)
                eventually(node._core.holds_seed_port)
                listener.settimeout(DEADLINE)
                with socket.create_connection((host, SEED_PORT)) as client:
                    client.sendall(b"GET /healthz")
                    with listener.accept()[0] as accepted:
                        assert accepted.recv(99) == b"GET /healthz"
                assert get(agent.endpoint, "/")[0] == 200

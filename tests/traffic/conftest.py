"""One server runs on plain sockets and on the shared port, and clients must fare alike: pytest -n 3 tests/traffic

With --tools, the clients are ab, wrk, curl, haproxy, socat, dig, dnsperf and ngtcp2's QUIC client.
"""

import resource
from pathlib import Path

import pytest
from rig.sandbox import Sandbox


@pytest.fixture(autouse=True)
def programs(sandbox: Sandbox) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, max(4096, resource.getrlimit(resource.RLIMIT_NOFILE)[1])))
    for name in ("server.c", "without_unix_sockets.c"):
        sandbox.build(Path(__file__).with_name(name))


def pytest_itemcollected(item: pytest.Item) -> None:
    item.add_marker(pytest.mark.needs("prlimit", "setpriv", "ss", "tc"))

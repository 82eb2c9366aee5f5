"""A check of the host's addresses that fails leaves the advertised address as it is."""

import os
import shutil
import subprocess
import sys

import pytest
from support import DEADLINE, PYTHONPATH

NETWORK = """
ip link set lo up
ip link add eth0 up type veth peer name lan
ip link set lan up
ip addr add 10.0.0.3/24 dev eth0
echo $1 > /proc/sys/net/ipv4/ip_nonlocal_bind
exec "$0" -c "$2" $1
"""
WORKER = """
import gossip, os, resource, subprocess, sys
from contextlib import suppress
from support import PYTHONPATH, eventually

resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))
settings = {"seeds": ["10.0.0.1"], "keys": [bytes(32)], "min_hosts": 1, "ready_timeout": 0.1, "tcp_timeout": 0.2}
with gossip.connect("shop", **settings) as pool:
    files, seen = [], set()

    def attempts():
        seen.add(pool.local_node.host)
        with suppress(OSError):
            while True:
                files.append(os.dup(2))
        return pool.stats().counters["rejoins"]

    # Each attempt to join looks at the addresses.
    enough = attempts() + 3
    eventually(lambda: attempts() >= enough)
    for file in files:
        os.close(file)
    assert seen == {"10.0.0.3"}, seen

    subprocess.run("ip addr flush dev eth0; ip addr add 10.0.0.4/24 dev eth0", shell=True, check=True)
    eventually(lambda: pool.local_node.host == "10.0.0.4")
"""


@pytest.mark.slow
@pytest.mark.parametrize("nonlocal_bind", ["0", "1"])
def test_a_worker_without_file_descriptors_keeps_its_address_and_follows_a_later_change(nonlocal_bind: str) -> None:
    if os.getuid() or not shutil.which("ip") or subprocess.run(["unshare", "-n", "true"], check=False).returncode:
        pytest.skip("needs root and iproute2")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GOSSIP_")}
    environment["PYTHONPATH"] = PYTHONPATH

    command = ["unshare", "-n", "sh", "-ec", NETWORK, sys.executable, nonlocal_bind, WORKER]
    subprocess.run(command, env=environment, timeout=3 * DEADLINE, check=True)

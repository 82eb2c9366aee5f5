"""The doctor fills the segments of a real kernel. The simulator's tests cover its rules."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from cli import environment
from support import DEADLINE

NETWORK = """
ip link set lo mtu {mtu} gso_max_segs 1 up
nft 'add table ip f; add chain ip f c {{ type filter hook input priority 0; }}'
nft 'add rule ip f c tcp {port} 7002 meta length {mtu} drop'
exec "$@"
"""
DOCTOR = """
from gossip import Config, Gossip, PoolConfig
a, b = (Gossip(Config(name=str(port), bind_addr="127.0.0.1", bind_port=port)) for port in (7001, 7002))
with a, b:
    b.register_pool(PoolConfig.lan(1))
    print(a.register_pool(PoolConfig.lan(1)).doctor(b.address))
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mtu", "port", "failed", "passed"), [(1500, "dport", "mtu_out", "mtu_in"), (9000, "sport", "mtu_in", "mtu_out")]
)
def test_an_mtu_that_is_one_byte_too_small(tmp_path: Path, mtu: int, port: str, failed: str, passed: str) -> None:
    if not shutil.which("nft") or subprocess.run(["unshare", "--net", "true"], check=False).returncode:
        pytest.skip("needs root and nftables")
    command = ["unshare", "--net", "sh", "-ec", NETWORK.format(mtu=mtu, port=port), "sh", sys.executable, "-c", DOCTOR]

    text = subprocess.check_output(command, env=environment(tmp_path), text=True, timeout=DEADLINE)

    assert f"failed   {failed}" in text and f"ok       {passed}" in text and "\nlarge_segments_lost: " in text, text

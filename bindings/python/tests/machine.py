"""Adapts tests to the machine."""

import os
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from support import ROOT


def _can_bind(host: str) -> bool:
    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as probe:
            probe.bind((host, 0))
    except OSError:
        return False
    return True


# `socket.has_ipv6` says only how Python was built. The wildcard can be bound even if no interface has IPv6.
needs_ipv6 = pytest.mark.skipif(not _can_bind("::1"), reason="needs IPv6 on loopback")
needs_ipv6_sockets = pytest.mark.skipif(not _can_bind("::"), reason="needs IPv6 in the kernel")


@pytest.fixture
def code_path() -> Iterator[Path]:
    """Like `tmp_path`, for programs and libraries. Some systems mount /tmp with `noexec`."""
    target = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve()
    target.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=target) as folder:
        yield Path(folder)

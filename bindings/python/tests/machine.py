"""Adapts tests to the machine."""

import os
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from support import ROOT


def _has_ipv6() -> bool:
    # `socket.has_ipv6` says only how Python was built, and `::` can be bound even if IPv6 is turned off.
    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as probe:
            probe.bind(("::1", 0))
    except OSError:
        return False
    return True


needs_ipv6 = pytest.mark.skipif(not _has_ipv6(), reason="needs IPv6 on loopback")


@pytest.fixture
def code_path() -> Iterator[Path]:
    """Like `tmp_path`, for programs and libraries. Some systems mount /tmp with `noexec`."""
    target = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve()
    target.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=target) as folder:
        yield Path(folder)

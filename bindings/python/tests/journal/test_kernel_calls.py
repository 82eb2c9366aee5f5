"""What a worker asks of the kernel, where the effect shows only on special mounts or after a real suspension."""

import re
import sys
import time
from contextlib import suppress
from pathlib import Path

import pytest
from support import eventually

from .host import Host, host
from .test_volumes import strace

__all__ = ["host"]


@pytest.mark.slow
def test_no_file_is_opened_in_append_mode(host: Host) -> None:
    """The server of a FUSE or 9p mount would stay in that mode, and put each write at the end of the file."""
    worker = host.start(strace(host, "openat"))
    worker.put("tea")
    eventually(lambda: worker.counter("map_saves") > 0)
    worker.leave()

    opens = [line for line in (host.folder / "trace").read_text().splitlines() if host.file.name in line]
    reopened = [line for line in opens if "O_RDWR" in line and "O_EXCL" not in line]
    assert all(any(suffix in line for line in reopened) for suffix in (".lock", ".saver", ".jnl-"))
    assert [line for line in opens if "O_APPEND" in line] == []


@pytest.mark.skipif(sys.platform != "linux", reason="needs timerfd")
def test_the_timers_count_the_time_of_a_suspension(host: Host) -> None:
    """Only a timer of this clock fires when the host wakes (timerfd_create(2))."""
    worker = host.start()
    worker("pool.map.put('session', b'1', ttl=60)")

    clocks = set()
    for descriptor in Path(f"/proc/{worker.pid}/fdinfo").iterdir():
        # A save opens and closes files meanwhile.
        with suppress(FileNotFoundError):
            clocks.update(re.findall(r"clockid: (\d+)", descriptor.read_text()))

    assert clocks == {str(time.CLOCK_BOOTTIME)}

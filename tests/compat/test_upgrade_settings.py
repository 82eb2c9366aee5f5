"""The upgrade steps under "Settings, metrics and code" that change the settings of a running program."""

from pathlib import Path
from typing import Any

from rig.network import Host
from rig.paths import LIBRARY
from steps import follows
from versions import KEY, Version, boot, fill, new, roll
from versions import released_version as released_version

CONNECT_IN_C = """
import ctypes

def connect(library, *settings):
    texts = (ctypes.c_char_p * (len(settings) + 1))(*(text.encode() for text in settings))
    library, pool, error = ctypes.CDLL(library), ctypes.c_void_p(), ctypes.c_void_p()
    library.gossip_error_message.restype = ctypes.c_char_p
    if library.gossip_connect(b"shop", texts, None, 50000, ctypes.byref(pool), ctypes.byref(error)) != 0:
        return library.gossip_error_message(error).decode()
"""


def connect_in_c(host: Host, library: Path, *settings: str) -> Any:
    """Starts a worker through the C interface, and returns the text of its error, or `None`."""
    process = new.python(host, GOSSIP_KEY=KEY)
    process.do(f"exec({CONNECT_IN_C!r})")
    return process.ask(f"connect({str(library)!r}, *{settings!r})")


@follows("Give every duration a unit in the text settings of C, C++ and Rust.")
def test_a_duration_without_a_unit(old: Version, last_release: Path) -> None:
    [host] = boot(1)
    [observer] = fill([old.worker(host, GOSSIP_KEY=KEY)])
    assert connect_in_c(host, last_release / "libgossip.so", "tcp_timeout", "30000") is None
    assert "unit" in str(connect_in_c(host, LIBRARY, "tcp_timeout", "30000"))

    assert connect_in_c(host, LIBRARY, "tcp_timeout", "30s") is None
    assert connect_in_c(host, LIBRARY, "tcp_timeout_ms", "30000") is None

    observer.expect("len(pool)", 4)


@follows("Copy [`alerts.yml`](examples/alerts.yml) again when all hosts are upgraded.")
def test_a_metric_label_with_the_name_seed_host(old: Version) -> None:
    [host] = boot(1)
    workers = fill([old.worker(host, GOSSIP_KEY=KEY, metric_labels="seed_host=web1") for _ in range(2)])
    assert "seed_host" in new.refusal(host, GOSSIP_KEY=KEY, metric_labels="seed_host=web1")

    roll(workers, GOSSIP_KEY=KEY, metric_labels="first_seed=web1")

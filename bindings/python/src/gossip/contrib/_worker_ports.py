"""The setting `worker_ports`, which confines the nodes of a backend to the ports that a firewall admits."""

import errno
import re
from random import SystemRandom

from .._config import Config
from .._node import Gossip

__all__ = ["bind_within", "port_range"]


def port_range(value: object) -> range | None:
    """Reads text such as `7947-7999`, a pair of the first and the last port, one port, or a `range`."""
    text = "-".join(map(str, value)) if isinstance(value, tuple | list) else str(value)
    if value is None or not text.strip():
        return None
    if isinstance(value, range) and value.step == 1:
        text = f"{value.start}-{value.stop - 1}"
    # iptables and ufw write a range with a colon.
    if found := re.fullmatch(r"(\d{1,5})(?:\s*[-:]\s*(\d{1,5}))?", text.strip()):
        first, last = int(found[1]), int(found[2] or found[1])
        if 1 <= first <= last <= 65535:
            return range(first, last + 1)
    raise ValueError(f"worker_ports is {value!r}, must be a range of ports from 1 to 65535, such as '7947-7999'")


def bind_within(ports: range, config: Config, seed_port: int) -> Gossip:
    """Creates a node on any free port of the range, except the seed port."""
    # In random order, because members may still send to the port of a process that has just ended.
    for port in SystemRandom().sample(ports, len(ports)):
        if port == seed_port:
            continue
        try:
            return Gossip(config.replace(bind_port=port))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
    text = f"all worker_ports ({ports[0]}-{ports[-1]}) are in use; widen the range, because each process needs a port"
    raise OSError(errno.EADDRINUSE, text)

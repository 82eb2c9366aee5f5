"""The setting `worker_ports`, which confines the nodes of a backend to the ports that a firewall admits."""

import re

__all__ = ["port_range"]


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

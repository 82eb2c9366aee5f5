"""`make relay-table`: writes the table of relayed broadcasts in bench/reliability.md."""

import sys

from harness import pages
from harness.simulator import printed


def main() -> None:
    """Measures and writes. The arguments are the numbers of members and the shares lost, separated by commas."""
    members, losses = sys.argv[1:]
    lines = printed("relay_table::", GOSSIP_RELAY_NODES=members, GOSSIP_RELAY_LOSS=losses)
    pages.fill(pages.RELIABILITY, "make relay-table", "".join(line for line in lines if line.startswith("|")))


if __name__ == "__main__":
    main()

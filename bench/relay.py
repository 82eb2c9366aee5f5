"""`bench.py relay`: writes the table of relayed broadcasts in design/RELIABILITY.md."""

import sys

from harness import pages
from harness.simulator import printed

# Large pools get only light loss: 3000 members with 20 % take more than five minutes.
LARGE = 1000
LIGHT_LOSS = 0.05


def main() -> None:
    """Measures and writes. The arguments are the numbers of members and the shares lost, separated by commas."""
    members = sys.argv[1] if len(sys.argv) > 1 else "3,30,300,3000"
    losses = sys.argv[2] if len(sys.argv) > 2 else "0,0.05,0.2"
    table: list[str] = []
    for size in members.split(","):
        shares = [share for share in losses.split(",") if int(size) < LARGE or float(share) <= LIGHT_LOSS]
        if shares:
            lines = printed("relay_table::", GOSSIP_RELAY_NODES=size, GOSSIP_RELAY_LOSS=",".join(shares))
            table += [line for line in lines if line.startswith("|") and line not in table]
    pages.fill(pages.RELIABILITY, "bench.py relay", "".join(table))


if __name__ == "__main__":
    main()

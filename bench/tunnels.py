"""`bench.py tunnels`: writes the simulated tables of bench/tunnels.md."""

from harness import pages
from harness.programs import BENCH
from harness.simulator import printed


def main() -> None:
    """Measures and writes."""
    for name in ("loss", "cost"):
        table = [line for line in printed(f"tunnels::table::{name}") if line.startswith("|")]
        pages.fill(BENCH / "tunnels.md", f"bench.py tunnels: {name}", "".join(table))


if __name__ == "__main__":
    main()

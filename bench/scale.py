"""`bench.py scale [MEMBERS]`: simulates a pool whose members join, crash and restart, and maps at their full size.

3000 members take some minutes and 1.1 GB, and 10,000 take half an hour and 13 GB.
"""

import os
import sys

from harness.programs import CARGO

if __name__ == "__main__":
    # With this setting, glibc returns freed memory to the system.
    os.environ["GLIBC_TUNABLES"] = "glibc.malloc.mmap_threshold=65536"
    os.environ["GOSSIP_CROWD"] = sys.argv[1] if len(sys.argv) > 1 else "3000"
    build = [CARGO, "test", "--release", "--locked", "-p", "gossip-core", "--test", "sim"]
    tests = ["crowd::thousands", "crashes::thousands", "map::scale"]
    os.execvp(CARGO, [*build, "--", *tests, "--include-ignored", "--nocapture"])

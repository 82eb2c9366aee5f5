"""`node.py node NAME` runs one node in Python until its input ends. cases/processes.py describes the dialogue."""

import json
import os
import sys
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, os.environ.get("BENCH_PACKAGE") or str(Path(__file__).resolve().parents[1] / "bindings/python/src"))

import gossip

with gossip.Gossip(gossip.Config(name=sys.argv[2], bind_addr="127.0.0.1", bind_port=0)) as node:
    pool = node.register_pool(gossip.PoolConfig.lan(1, allow_unencrypted=True))
    host, port = node.address
    print(json.dumps({"addr": f"{host}:{port}"}), flush=True)
    for line in sys.stdin:
        if seed := line.strip():
            # The harness sees a failure in the number of members, and asks again.
            with suppress(gossip.JoinError):
                pool.join([seed], timeout=5)
        print(json.dumps({"members": len(pool)}), flush=True)

"""A server, a caller or a reader for deployment.py, which describes the input and the output."""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import gossip

THREADS = 8
TIMEOUT = 10


def say(line: str) -> None:
    """One write, so that the lines of several threads don't mix."""
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def call(pool: gossip.Pool, call_id: str, key: str | None = None) -> None:
    try:
        reply = pool.call("work", call_id.encode(), key=key, timeout=TIMEOUT)
        say(f"replied {call_id} {reply.data.decode()}")
    except ConnectionError as error:
        say(f"lost {call_id} {error}")
    except (OSError, gossip.GossipError) as error:
        say(f"failed {call_id} {error}")


def main(role: str, name: str, seeds: str) -> None:
    def work(request: gossip.Message) -> bytes:
        say(f"took {request.data.decode()}")
        time.sleep(3600 if request.data.startswith(b"h") else 0.02)
        pool.map[request.data.decode()] = name.encode()
        return name.encode()

    # The map ends with the last server. Until then, a reader checks that no leave has lost a write.
    config = gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)
    with suppress(gossip.WritesLostError), gossip.Gossip(config) as node:
        map_size = 0 if role == "caller" else 64 << 20
        lan = gossip.PoolConfig.lan(1, seeds=seeds.split(","), map_size=map_size, allow_unencrypted=True)
        pool = node.register_pool(lan)
        say(f"port {node.address[1]}")
        if role == "server":
            with pool.serve("work", work, threads=THREADS):
                sys.stdin.read()
                node.leave(timeout=TIMEOUT)
        elif role == "reader":
            assert pool.wait_ready(TIMEOUT)
            for call_id, server in pool.map.items():
                say(f"stored {call_id} {server.decode()}")
        else:
            with ThreadPoolExecutor(THREADS) as threads:
                for line in sys.stdin:
                    threads.submit(call, pool, *line.split())
            node.leave(timeout=TIMEOUT)


if __name__ == "__main__":
    main(*sys.argv[1:])

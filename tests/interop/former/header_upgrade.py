"""Checks requests with headers between this library and a release that has none, and across a rollback.

    python3 header_upgrade.py FORMER CURRENT

FORMER and CURRENT are folders that have the package gossip, such as bindings/python/src after dev_build.py.
"""

import json
import subprocess
import sys
from contextlib import ExitStack
from typing import Any

DEADLINE = 60
HEADERS = {"traceparent": "00-1", "baggage": "v" * 16000}
SIZES = (0, 100, 1 << 20)


def serve(name: str, port: str, key: str) -> None:
    """Runs a node, and the calls that arrive on standard input."""
    import gossip

    def report(request: gossip.Message) -> bytes:
        return json.dumps([len(request.data), getattr(request, "headers", {})]).encode()

    def request(to: str, size: int, options: dict[str, Any]) -> object:
        return json.loads(pool.request(to, "report", bytes(size), timeout=DEADLINE, **options))

    with gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=int(port))) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, keys=[key.encode()] if key else []))
        pool.serve("report", report)
        calls: dict[str, Any] = {
            "port": lambda: node.address[1],
            "join": lambda port: len(pool.join([f"127.0.0.1:{port}"], timeout=DEADLINE).joined),
            "wait for": lambda other: pool.wait_for(lambda _: other in pool, timeout=DEADLINE),
            "request": request,
            "dropped": lambda: pool.stats().counters["headers_dropped"],
        }
        for line in sys.stdin:
            call, *arguments = json.loads(line)
            print(json.dumps(calls[call](*arguments)), flush=True)


class Node:
    def __init__(self, name: str, source: str, key: str, stack: ExitStack, port: int = 0) -> None:
        command = ["env", f"PYTHONPATH={source}", sys.executable, __file__, "--serve", name, str(port), key]
        self.process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        stack.callback(self.process.kill)
        self.name = name
        self.port: int = self.call("port")

    def call(self, *request: object) -> Any:
        assert self.process.stdin and self.process.stdout
        self.process.stdin.write(f"{json.dumps(request)}\n".encode())
        self.process.stdin.flush()
        return json.loads(self.process.stdout.readline())

    def leave(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        assert self.process.wait(DEADLINE) == 0


def check(former: str, current: str, key: str) -> None:
    """Replaces a server by each version in turn, at the same address."""
    with ExitStack() as stack:
        caller, port, dropped = Node("caller", current, key, stack), 0, 0
        for number, source in enumerate((former, current, former)):
            server = Node(f"server-{number}", source, key, stack, port)
            server.call("join", caller.port)
            server.call("wait for", caller.name)
            caller.call("wait for", server.name)
            for size in SIZES:
                seen = caller.call("request", server.name, size, {"headers": HEADERS})
                assert seen == [size, HEADERS if source == current else {}], seen
                assert server.call("request", caller.name, size, {}) == [size, {}]
            dropped += 0 if source == current else len(SIZES)
            assert caller.call("dropped") == dropped
            port = server.port
            server.leave()
    print(f"{'with' if key else 'without'} a key: every request has its reply, and {dropped} went without headers")


if __name__ == "__main__":
    if sys.argv[1] == "--serve":
        serve(*sys.argv[2:])
    else:
        for key in ("", "k" * 32):
            check(sys.argv[1], sys.argv[2], key)

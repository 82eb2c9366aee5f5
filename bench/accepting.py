"""A server in Python that answers a byte of each connection: accepting.py gossip|socket, until its input ends."""

import json
import os
import socket
import sys
import threading
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, os.environ.get("BENCH_PACKAGE") or str(Path(__file__).resolve().parents[1] / "bindings/python/src"))


def serve(accept: Callable[[], tuple[socket.socket, object]]) -> None:
    """Answers one connection after the other."""
    while True:
        connection, _ = accept()
        with connection:
            try:
                connection.sendall(connection.recv(1))
            except ConnectionError:
                # A client that ends resets its connection.
                continue


def main() -> None:
    """Serves on a thread, as servers of the standard library do."""
    if sys.argv[1] == "gossip":
        import gossip

        node = gossip.Gossip(gossip.Config(bind_addr="127.0.0.1", bind_port=0))
        accept, (host, port) = node.listen_tcp().accept, node.start().address
    else:
        listener = socket.create_server(("127.0.0.1", 0), backlog=1024)
        accept, (host, port) = listener.accept, listener.getsockname()
    threading.Thread(target=serve, args=(accept,), daemon=True).start()
    print(json.dumps({"addr": f"{host}:{port}"}), flush=True)
    sys.stdin.read()


if __name__ == "__main__":
    main()

"""HTTP on the gossip port with nothing but the standard library: `http_service.py NAME [SEED...]`.

curl http://127.0.0.1:PORT/             lists the members
curl http://127.0.0.1:PORT/metrics      for Prometheus
"""

import json
import signal
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import gossip


class Handler(BaseHTTPRequestHandler):
    """Serves the member list and the metrics. Each request has its own thread."""

    node: gossip.Gossip
    timeout = 2  # seconds: a silent client mustn't delay the shutdown

    def do_GET(self) -> None:
        if self.path == "/metrics":
            kind, body = "text/plain; version=0.0.4", self.node.metrics()
        else:
            members = [{"name": member.name, "address": member.endpoint} for member in self.node.pool(1)]
            kind, body = "application/json", json.dumps(members)
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body.encode())))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    """Finishes the running requests when it is closed."""

    daemon_threads = False


def main(name: str, *seeds: str) -> None:
    with gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)) as node:
        Handler.node = node
        # New clients are refused, accepted requests are answered, then the blocks end, and the node leaves.
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda *_: node.stop_accepting())
        pool = node.register_pool(gossip.PoolConfig.local(1))
        # Before the join: members may connect as soon as they see this node.
        listener = node.listen_tcp()
        if seeds:
            pool.join(seeds, timeout=10)
        # The server's own socket is not bound; the listener replaces it.
        with Server(node.address, Handler, bind_and_activate=False) as httpd:
            print("http://{}:{}".format(*node.address), flush=True)
            # Instead of `serve_forever`: this ends when the listener does.
            for connection, address in listener:
                httpd.process_request(connection, address)


if __name__ == "__main__":
    main(*sys.argv[1:])

"""One node of the demonstration: two gossip pools, an echo service, HTTP and datagrams on one port.

    demo_node.py NAME

It reports on standard output, one JSON object per line, and reads commands from standard input:

    join ADDR               join both pools
    members                 list the members of both
    broadcast POOL TEXT     to every member of a pool
    mux ADDR TEXT           ask ADDR's echo service
    http ADDR               ask ADDR's web server
    datagram ADDR TEXT      send a datagram from the shared port
    servers                 list the members that serve the topic "whoami"
    call KEY                call that topic at the owner of KEY
    subscribe PREFIX        report the publications whose subjects begin with PREFIX
    publish SUBJECT TEXT    to every subscriber
    quit                    leave and exit

The end of its input ends it too, without leaving, as a crash would.
"""

import json
import sys
import threading
from collections.abc import Callable
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import StreamRequestHandler, TCPServer, ThreadingTCPServer
from typing import Any

import gossip

POOLS = {1: "blue", 2: "green"}
ECHO = 0x0101
TOPIC = "whoami"
TIMEOUT = 10.0

printing = threading.Lock()


def report(event: str, **facts: Any) -> None:
    """Prints an event."""
    with printing:
        print(json.dumps({"event": event, **facts}), flush=True)


class Reporter(gossip.Delegate):
    """Reports what happens in one pool."""

    def __init__(self, pool: int) -> None:
        self.pool = pool

    def notify_join(self, member: gossip.Member) -> None:
        report("join", pool=self.pool, member=member.name)

    def notify_leave(self, member: gossip.Member) -> None:
        report("leave", pool=self.pool, member=member.name, state=str(member.state))

    def notify_msg(self, message: gossip.Message) -> None:
        report("message", pool=self.pool, text=message.data.decode())


def register_pools(node: gossip.Gossip) -> None:
    """Two pools with the default settings."""
    for id in POOLS:
        config = gossip.PoolConfig.lan(id, meta=b"lang=Python")
        node.register_pool(config, Reporter(id))


def serve_echo(node: gossip.Gossip) -> None:
    """A line-based service, on connections that begin with its id."""

    class Echo(StreamRequestHandler):
        def handle(self) -> None:
            line = self.rfile.readline().decode().rstrip("\n")
            self.wfile.write(f"{node.node_name} echoes: {line}\n".encode())

    class EchoServer(ThreadingTCPServer):
        daemon_threads = True

    run_on(EchoServer(node.address, Echo, bind_and_activate=False), node.listen(ECHO))


def serve_http(node: gossip.Gossip) -> None:
    """The standard library's web server, on connections that belong to no pool or other listener."""

    class Hello(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = f"hello from {node.node_name} (Python)\n".encode()
            self.send_response(200)
            self.send_header("Content-Type", "text/plain")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: object) -> None:
            pass

    run_on(ThreadingHTTPServer(node.address, Hello, bind_and_activate=False), node.listen_tcp())


def run_on(server: TCPServer, listener: gossip.Listener) -> None:
    """Runs a server of the standard library on a listener."""
    server.socket.close()
    server.socket = listener
    threading.Thread(target=server.serve_forever, daemon=True).start()


def serve_datagrams(node: gossip.Gossip) -> gossip.Packets:
    """Answers datagrams, and reports the answers to this node's datagrams."""
    packets = node.packets()

    def serve() -> None:
        for packet in packets:
            text = packet.data.decode(errors="replace")
            if is_answer(text):
                report("datagram", **{"from": "{}:{}".format(*packet.address)}, reply=text)
            else:
                packets.sendto(f"{node.node_name} got: {text}".encode(), packet.address)

    threading.Thread(target=serve, daemon=True).start()
    return packets


def is_answer(text: str) -> bool:
    """Whether a datagram is a node's answer, `NAME got: ...`, which mustn't be answered."""
    name, mark, _ = text.partition(" got: ")
    return bool(mark) and " " not in name


def ask_echo(address: str, text: str) -> str:
    """Asks the echo service of another node."""
    with gossip.dial(address, ECHO, timeout=TIMEOUT) as connection:
        connection.settimeout(TIMEOUT)
        connection.sendall(f"{text}\n".encode())
        return connection.makefile().readline().rstrip("\n")


def ask_http(address: str) -> str:
    """Asks the web server of another node, in whatever language it is written."""
    connection = HTTPConnection(address, timeout=TIMEOUT)
    try:
        connection.request("GET", "/")
        return connection.getresponse().read().decode().partition("\n")[0]
    finally:
        connection.close()


def report_members(node: gossip.Gossip) -> None:
    """Lists the members of every pool."""
    for pool in node.pools.values():
        members = [{"name": m.name, "addr": m.endpoint, "state": str(m.state), "meta": m.meta.decode()} for m in pool]
        report("members", pool=pool.id, members=members)


def call(node: gossip.Gossip, key: str) -> None:
    """Calls the topic, without naming a member."""
    member, reply = node.pool(1).call(TOPIC, key.encode(), key=key, timeout=TIMEOUT)
    report("call", member=member.name, reply=reply.decode())


def subscribe(node: gossip.Gossip, prefix: str) -> None:
    """Reports the publications whose subjects begin with the prefix, until the node shuts down."""
    subscription = node.pool(1).subscribe(prefix, prefix=True)

    def read() -> None:
        for event in subscription:
            if isinstance(event, gossip.Publication):
                report("publication", subject=event.subject, text=event.data.decode(), sender=event.sender)
            else:
                report("publications_lost")

    threading.Thread(target=read, daemon=True).start()
    report("subscribed")


def join(node: gossip.Gossip, address: str) -> None:
    """Joins both pools of the node at this address."""
    for pool in node.pools.values():
        pool.join([address], timeout=TIMEOUT)


def obey(node: gossip.Gossip, packets: gossip.Packets) -> bool:
    """Runs the commands on standard input. Returns whether the last one was `quit`."""
    commands: dict[str, Callable[..., object]] = {
        "join": lambda address: join(node, address),
        "members": lambda: report_members(node),
        "broadcast": lambda pool, text: node.pool(int(pool)).broadcast(text.encode()),
        "mux": lambda address, text: report("mux", reply=ask_echo(address, text)),
        "http": lambda address: report("http", reply=ask_http(address)),
        "datagram": lambda address, text: packets.sendto(text.encode(), address),
        "servers": lambda: report("servers", names=[member.name for member in node.pool(1).servers(TOPIC)]),
        "call": lambda key: call(node, key),
        "subscribe": lambda prefix: subscribe(node, prefix),
        "publish": lambda subject, text: node.pool(1).publish(subject, text.encode(), timeout=TIMEOUT),
    }
    for line in sys.stdin:
        command, *arguments = line.rstrip("\n").split(" ", 2)
        if command == "quit":
            return True
        try:
            commands[command](*arguments)
        except Exception as error:
            report("error", command=command, text=f"{type(error).__name__}: {error}")
    return False


def main() -> None:
    """Runs a node until its input ends."""
    node = gossip.Gossip(gossip.Config(name=sys.argv[1], bind_addr="127.0.0.1", bind_port=0))
    register_pools(node)
    serve_echo(node)
    serve_http(node)
    packets = serve_datagrams(node)
    node.start()
    node.pool(1).serve(TOPIC, lambda _: f"{node.node_name} (Python)".encode())
    report("ready", name=node.node_name, addr="{}:{}".format(*node.address), lang="Python")

    if obey(node, packets):
        node.leave()
    node.shutdown()
    packets.close()


if __name__ == "__main__":
    main()

"""The servers that load.c connects to, and their figures."""

from harness.programs import Missing, Peer, c, gossip_bench
from harness.runs import LOAD, SERVER, Command, Figures, Server, lines, serving

TOKIO = "bare tokio"
MUXED = "0101"
"""The id of a listener, in hexadecimal."""
HELLO = b"GET / HTTP/1.1".hex()


def port() -> Command:
    """A node of this library."""
    return [gossip_bench(), "port"]


def tokio(kind: str) -> Command:
    """Tokio's own sockets."""
    return [gossip_bench(), f"tokio-{kind}"]


def bare(kind: str) -> Command:
    """The system's own sockets, in C."""
    return [c("bare"), kind]


def go(name: str) -> Command:
    """A Go program."""
    return [Peer(name).path()]


def connections(server: Server, first: str, seconds: float, clients: int = 16) -> Figures:
    """How long connections wait for their answer, and what they cost the server."""
    told: Figures = {}
    # The first part warms it up.
    for part in (seconds / 5, seconds):
        before = server.cpu()
        told = lines([c("load"), "tcp", server.host, server.port, first, str(clients), str(part)], LOAD)[0]
        told["cpu"] = server.cpu() - before
    if told["rate"] == 0:
        raise Missing("did not answer any client")
    return {
        "p99": told["p99_us"],
        "cpu_us": told["cpu"] / (told["rate"] * seconds) * 1e6,
        "failed": told["failed"],
    }


def datagrams_of(command: Command, size: int, rate: int, seconds: float) -> Figures:
    """What each datagram costs the server. With a rate of 0, the client sends as fast as it can."""
    with serving(command, SERVER) as server:
        result: Figures = {}
        # The first part warms it up: as many buffers are made as ever wait at once.
        for part in (seconds, seconds):
            load: Command = [c("load"), "udp", server.host, server.port, HELLO, str(size), str(rate), str(part)]
            before, cpu = server.ask("count"), server.cpu()
            lines(load, LOAD)
            after, cpu = server.ask("count"), server.cpu() - cpu
            arrived = after["count"] - before["count"]
            if not arrived:
                raise Missing("did not receive any datagram")
            result = {"cpu_us": cpu / arrived * 1e6}
            if "allocations" in after:
                result["allocations"] = (after["allocations"] - before["allocations"]) / arrived
        return result

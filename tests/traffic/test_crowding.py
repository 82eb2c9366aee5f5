"""The program's datagrams fill the send buffer, and the pool's still leave."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count

import gossip
from rig.commands import run
from rig.waiting import DEADLINE, eventually
from serving import (
    PORT,
)

HERE, OFF = "10.9.0.1", "10.9.0.{}"
DATAGRAM = bytes(1200)
SO_SNDBUFFORCE = 32


def shell(script: str) -> None:
    run("sh", "-ec", script)


def make_lan() -> None:
    """A network on which no host responds. Linux keeps the datagrams for such a host for as long as it tries ARP."""
    shell(
        f"""ip link add lan type veth peer name switch; ip link set switch up
        ip address add {HERE}/24 dev lan; ip link set lan up
        echo 1000 > /proc/sys/net/ipv4/neigh/lan/mcast_solicit"""
    )


def fill(sock: socket.socket, hosts: int = 8, datagram: bytes = DATAGRAM) -> int:
    """Sends to hosts that are off until there is no room, and returns the number of datagrams."""
    for sent in count():
        assert sent < 100_000, "the buffer never fills"
        try:
            sock.sendto(datagram, (OFF.format(10 + sent % hosts), PORT))
        except BlockingIOError:
            break
    return sent


def empty_the_buffer() -> None:
    shell("ip neighbour flush dev lan nud all")


def send_buffer(sock: socket.socket) -> int:
    return sock.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF)


@contextmanager
def beside_a_member(node: gossip.Gossip) -> Iterator[gossip.Pool]:
    """The node's pool, with the member "bob"."""
    with node, gossip.Gossip(gossip.Config(name="bob", bind_addr=HERE, bind_port=0)) as bob:
        pool = node.register_pool(gossip.PoolConfig.lan(1, allow_unencrypted=True))
        bob.register_pool(gossip.PoolConfig.lan(1, allow_unencrypted=True)).join([(HERE, PORT)], timeout=DEADLINE)
        eventually(lambda: len(pool) == 2, "bob is listed")
        yield pool


def own_node() -> gossip.Gossip:
    return gossip.Gossip(gossip.Config(name="ada", bind_addr=HERE))


@contextmanager
def own_sockets() -> Iterator[tuple[socket.socket, socket.socket]]:
    with socket.create_server((HERE, PORT)) as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.bind((HERE, PORT))
        udp.setblocking(False)
        yield tcp, udp


def node_on(tcp: socket.socket, udp: socket.socket) -> gossip.Gossip:
    return gossip.Gossip(gossip.Config(name="ada"), sockets=[tcp.dup(), udp.dup()])


def test_pings_pass_while_hosts_are_off() -> None:
    make_lan()
    for datagram in (b"", DATAGRAM, bytes(65507)):
        node = own_node()
        with beside_a_member(node) as pool, node.packets() as packets:
            for _ in range(20):
                fill(packets, datagram=datagram)
                pool.ping("bob", timeout=DEADLINE)
            assert pool.stats().send_dropped == 0
        empty_the_buffer()


def test_pings_pass_on_a_full_link() -> None:
    shell("ip address add 10.9.0.1/32 dev lo; tc qdisc add dev lo root tbf rate 8mbit burst 70k limit 10m")
    node = own_node()
    with beside_a_member(node) as pool, node.packets() as packets, socket.socket(type=socket.SOCK_DGRAM) as sink:
        sink.bind((HERE, 0))
        for _ in range(10):
            try:
                while True:
                    packets.sendto(DATAGRAM, sink.getsockname())
            except BlockingIOError:
                pool.ping("bob", timeout=DEADLINE)
        assert pool.stats().send_dropped == 0


def expect_room(tcp: socket.socket, udp: socket.socket, room: int) -> None:
    """The program can queue this many datagrams, before and after the pool has found the buffer full."""
    node = node_on(tcp, udp)
    with node, node.packets() as packets:
        pool = node.register_pool(gossip.PoolConfig.lan(1, allow_unencrypted=True))
        assert fill(packets, 200) == room
        pool.send((HERE, 9), b"hello")
        eventually(lambda: node.stats().packets_sent > room or pool.stats().send_dropped, "the pool has tried")
        empty_the_buffer()
        assert fill(packets, 200) == room
    empty_the_buffer()


def test_a_socket_of_the_program_keeps_its_send_buffer() -> None:
    make_lan()
    # Linux limits the first two to `net.core.wmem_max`.
    for option, size in ((socket.SO_SNDBUF, 100_000), (socket.SO_SNDBUF, 5 << 20), (SO_SNDBUFFORCE, 5 << 20)):
        with own_sockets() as (tcp, udp):
            udp.setsockopt(socket.SOL_SOCKET, option, size)
            before, room = send_buffer(udp), fill(udp, 200)
            empty_the_buffer()

            expect_room(tcp, udp, room)

            assert send_buffer(udp) == before, "the next node finds the size that the program has set"


def test_the_reserve_ends_with_the_crowding() -> None:
    make_lan()
    with own_sockets() as (tcp, udp):
        before, node = send_buffer(udp), node_on(tcp, udp)
        with beside_a_member(node) as pool, node.packets() as packets:
            pool.ping("bob", timeout=DEADLINE)
            assert send_buffer(udp) == before

            fill(packets)
            pool.ping("bob", timeout=DEADLINE)
            assert send_buffer(udp) > before

            empty_the_buffer()
            eventually(lambda: pool.ping("bob", timeout=DEADLINE) and send_buffer(udp) == before, "the buffer shrinks")

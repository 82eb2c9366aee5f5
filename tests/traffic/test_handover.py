"""Which process has the seed port. `gossip-core/tests/runtime/seed_port.rs` has the cases that fit into one process."""

import base64
import logging
import os
import re
import socket
import time
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

import gossip
import pytest
from rig.waiting import eventually
from serving import (
    HOSTS,
    PORT,
    REQUEST,
    Server,
    Target,
    failures,
    output,
)

REFUSAL = "a process of another user asks for the seed port"

WITHOUT_UNIX_SOCKETS = ("./without_unix_sockets",)


@pytest.fixture
def shared_key(programs: None) -> None:
    """Workers of several users need a key, and so do those without Unix sockets. The sandbox restores the variables."""
    os.environ["GOSSIP_KEY"] = base64.b64encode(bytes(32)).decode()


def as_user(user: int) -> list[str]:
    return ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"]


def tickets(door: str) -> int:
    """The number of workers that are connected to the holder's door `ask` or `wait`."""
    return len(re.findall(rf" 0001 03 .*@gossip-seed-.*-{door}$", Path("/proc/net/unix").read_text(), re.MULTILINE))


def is_open() -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOSTS[0], PORT)) == 0


def serves(server: Server) -> bool:
    with suppress(ConnectionError):
        return server.holds_port() and failures([Target(server, host).connect(REQUEST) for host in HOSTS]) == 0
    return False


def test_the_next_server_has_the_port_within_50_ms_of_a_kill() -> None:
    """Polling would be this quick in one of five handovers, and a busy machine may delay any one."""
    holder, script = Server("worker"), Server("worker", "nothing")
    times: list[float] = []
    while len(times) < 5 or max(times[-5:]) > 0.05:
        assert len(times) < 100, times
        successor = Server("worker")
        eventually(lambda: (tickets("ask"), tickets("wait")) == (1, 1), "both wait")
        holder.kill()
        begun = time.monotonic()
        eventually(is_open, "the port is open", every=0.01)
        times.append(time.monotonic() - begun)
        eventually(partial(serves, successor), "the successor serves")
        holder = successor
    script.finish()


def test_a_restarted_server_gets_the_port_from_scripts() -> None:
    scripts = [Server("worker", "nothing") for _ in range(3)]
    for _ in range(3):
        eventually(lambda: any(script.holds_port() for script in scripts), "a script has the port")
        server = Server("worker")
        eventually(partial(serves, server), "the server serves")
        server.finish()
    for script in scripts:
        script.assert_quiet()


@pytest.mark.usefixtures("shared_key")
def test_only_the_same_user_and_root_make_a_holder_give_way() -> None:
    holder = Server("worker", "nothing", prefix=as_user(1001))
    stranger = Server("worker", prefix=as_user(1002))

    eventually(lambda: REFUSAL in holder.log(), "the holder refuses")
    assert holder.holds_port() and "user=1002" in holder.log()

    stranger.finish()
    for user in (1001, 0):
        server = Server("worker", prefix=as_user(user))
        eventually(partial(serves, server), f"user {user} serves")
        server.finish()
        eventually(holder.holds_port, "the port returns")


def test_another_user_cannot_take_all_places_at_the_holder() -> None:
    holder = Server("worker", "nothing")
    eventually(lambda: "-ask" in Path("/proc/net/unix").read_text(), "it has a door")
    door = re.findall(r"@(gossip-seed-.*-ask)", Path("/proc/net/unix").read_text())[0]
    with ExitStack() as stack:
        os.seteuid(1002)
        try:
            for _ in range(200):
                stack.enter_context(socket.socket(socket.AF_UNIX)).connect("\0" + door)
        finally:
            os.seteuid(0)
        eventually(lambda: tickets("ask") == 16, "it keeps only a few")
        assert holder.holds_port()

        eventually(partial(serves, Server("worker")), "a server of root serves")


def test_a_server_that_cannot_bind_the_port_stops_asking(caplog: pytest.LogCaptureFixture) -> None:
    """Another program has the port on the server's second address."""
    caplog.set_level(logging.INFO, "gossip")
    config, pool = gossip.connect_config("shop", bind_addr=HOSTS[0])

    def times_given_way() -> int:
        return sum("leaves the seed port" in message for message in caplog.messages)

    with socket.create_server((HOSTS[1], PORT), family=socket.AF_INET6) as other, gossip.Gossip(config) as script:
        script.register_pool(pool)
        server = Server("worker")
        eventually(lambda: "cannot open the seed port" in server.log(), "the server warns")
        eventually(lambda: (tickets("ask"), tickets("wait")) == (0, 1), "it only waits")
        assert is_open() and times_given_way() >= 8
        assert server.log().count("cannot open the seed port") == 1 and f"[{HOSTS[1]}]:{PORT}" in server.log()
        other.close()

    eventually(lambda: serves(server), "the server serves after the holder has ended")


def test_the_seed_port_has_the_configured_receive_buffer() -> None:
    server = Server("worker")
    eventually(server.holds_port, "it has the port")

    sizes = re.findall(r"\brb(\d+)", output("ss", "-Hnlum"))

    assert len(sizes) >= 2 and len(set(sizes)) == 1, sizes


@pytest.mark.usefixtures("shared_key")
def test_a_holder_that_serves_has_no_complaint_about_another_user() -> None:
    holder, other = Server("worker"), Server("worker", prefix=as_user(1002))
    eventually(lambda: tickets("ask") == 1, "the other one asks")
    assert serves(holder)

    holder.finish()

    eventually(lambda: serves(other), "the other one serves")
    holder.assert_quiet()


def test_a_frozen_server_keeps_the_port_closed_only_briefly() -> None:
    first, frozen = Server("worker"), Server("worker")
    script = Server("worker", "nothing")
    eventually(lambda: (tickets("ask"), tickets("wait")) == (1, 1), "both wait")
    frozen.freeze()

    first.kill()

    eventually(script.holds_port, "the script has the port")
    frozen.resume()
    eventually(lambda: serves(frozen), "the server serves")


@pytest.mark.usefixtures("shared_key")
def test_workers_without_unix_sockets_only_poll() -> None:
    script = Server("worker", "nothing", prefix=WITHOUT_UNIX_SOCKETS)
    server = Server("worker", prefix=WITHOUT_UNIX_SOCKETS)
    eventually(lambda: output("ss", "-Hnt", "state", "established"), "they have met")
    assert script.holds_port() and "gossip-seed" not in Path("/proc/net/unix").read_text()

    script.finish()

    eventually(lambda: serves(server), "the server serves")
    script.assert_quiet()
    server.assert_quiet()

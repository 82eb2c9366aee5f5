"""Uses `examples/cpp/service.cpp` as its clients and its operator would, under the sanitizers."""

import re
import socket
from pathlib import Path

import pytest
from copies import Host, ask, built, connect, need_header, response, rest_of_line, stop
from rig.process import Process
from rig.waiting import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
def service() -> Path:
    need_header("asio.hpp")
    return built("cpp/service.cpp", "-fsanitize=address,undefined", "-fno-sanitize-recover=all")


def started(host: Host, service: Path, name: str, drain: str = "0") -> tuple[Process, str]:
    """Returns a copy that is ready, and the address of its own port."""
    copy = host.start(service, name, drain)
    addr = rest_of_line(copy, "listening at ")
    copy.says("ready")
    return copy, addr


def command(addr: str, lines: str) -> str:
    client = connect(addr)
    client.sendall(f"{lines}\n".encode())
    client.shutdown(socket.SHUT_WR)
    return response(client).removesuffix("\n")


def probe(addr: str, path: str = "/readyz") -> tuple[int, str]:
    head, _, body = ask(addr, f"GET {path} HTTP/1.1\r\nHost: shop\r\n\r\n").partition("\r\n\r\n")
    return int(head.split()[1]), body


def servers(addr: str) -> list[str]:
    return re.findall(r'"(\w+)-', command(addr, "copies"))


def test_copies_share_the_prices_and_count_each_item_in_one_place(service: Path) -> None:
    host = Host()
    copies = {name: started(host, service, name) for name in ("ada", "bob", "cy")}
    addrs = [addr for _, addr in copies.values()]
    eventually(lambda: all(servers(addr) == list(copies) for addr in addrs))
    assert [probe(addr) for addr in (*addrs, host.seed_port)] == [(200, "ready\n")] * 4

    assert command(host.seed_port, "price tea\r\nset tea 3.50\r\nprice tea") == "error: unknown item\nok\n3.50"
    eventually(lambda: all(command(addr, "price tea") == "3.50" for addr in addrs))
    views = [command(addr, "view tea") for addr in addrs]
    counter = views[0].split()[-1]
    assert views == [f"{count} counted by {counter}" for count in (1, 2, 3)]

    # The others take over the item of a copy that stops, and keep its prices.
    stop(copies.pop(counter.partition("-")[0])[0])
    for copy, addr in copies.values():
        copy.says(f"{counter} at .* is now left")
        assert servers(addr) == list(copies)
    assert [command(addr, "view tea").split()[0] for _, addr in copies.values()] == ["1", "2"]
    for copy, _ in copies.values():
        stop(copy)


def test_bad_and_slow_clients_harm_no_other(service: Path) -> None:
    copy, addr = started(Host(), service, "ada")
    with connect(addr) as slow:
        slow.sendall(b"price te")
        for line in (" ", "dance", "set tea", "price tea now"):
            assert command(addr, line).startswith("error: send set ITEM PRICE")
        assert command(addr, f"set {'x' * 300} 1").startswith("error: ")
        assert ask(addr, "x" * 10_000) == ""
        assert probe(addr, "/other")[0] == 404
        assert probe(addr)[0] == 200
        stop(copy)


def test_a_copy_that_is_not_ready_says_why_and_can_stop(service: Path) -> None:
    host = Host()
    copy = host.start(service, "ada", "0", GOSSIP_SEEDS=host.seed_port, GOSSIP_MIN_HOSTS="2")
    addr = rest_of_line(copy, "listening at ")

    status, why = probe(addr)
    assert status == 503 and "min_hosts" in why
    assert re.match("error: .*ready", command(addr, "price tea"))
    stop(copy)


def test_after_sigterm_the_probe_fails_while_clients_are_still_served(service: Path) -> None:
    copy, addr = started(Host(), service, "ada", drain="3600")
    for _ in range(2):
        copy.terminate()
        eventually(lambda: probe(addr) == (503, "stopping\n"))
        assert command(addr, "set tea 3.50\nprice tea") == "ok\n3.50"


def test_a_stop_finishes_a_running_request(service: Path) -> None:
    host = Host()
    copies = {name: started(host, service, name) for name in ("ada", "bob")}
    eventually(lambda: all(servers(addr) == list(copies) for _, addr in copies.values()))
    owner = command(copies["ada"][1], "set tea 3.50\nview tea").split()[-1].partition("-")[0]
    counter, _ = copies.pop(owner)
    ((copy, addr),) = copies.values()
    eventually(lambda: command(addr, "price tea") == "3.50")

    counter.freeze()
    client = connect(addr)
    client.sendall(b"price tea\nview tea\n")
    # The copy has read both lines, and goes on to the call.
    assert client.recv(5) == b"3.50\n"
    copy.terminate()
    copy.says("stopping")
    counter.resume()

    assert response(client).startswith(f"2 counted by {owner}-")
    assert copy.wait() == 0, copy.log()
    stop(counter)

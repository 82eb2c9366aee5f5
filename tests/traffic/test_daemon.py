"""examples/c/daemon.c and http_server.c give true answers to probes and scrapes.

tests/examples/test_daemon.py covers the daemon's log, its exit statuses and the order of its stop.
"""

import os
import re
import select
import signal
import socket
import struct
import threading
import time
from contextlib import ExitStack, closing, suppress
from email.utils import parsedate_to_datetime
from http.client import HTTPConnection

import gossip
import pytest
from rig.commands import run
from rig.process import Process
from rig.sandbox import Sandbox
from rig.waiting import DEADLINE, eventually
from shop import (
    AN_HOUR,
    PORT,
    ask,
    read_all,
    read_response,
    request,
    send,
    set_price,
    start,
    start_with_prices,
    status_of,
    with_both_examples,
)

PROBES = {
    "HAProxy": b"OPTIONS / HTTP/1.0\r\n\r\n",
    "HAProxy with a path": b"OPTIONS /readyz HTTP/1.0\r\n\r\n",
    "the kubelet": request("/", headers="User-Agent: kube-probe/1.30\r\nAccept: */*\r\n"),
    "HEAD": request("/readyz", "HEAD"),
    "a query": request("/readyz?verbose"),
    "a long header": request("/readyz", headers=f"Cookie: {'a' * 10_000}\r\n"),
    "the whole server": request("*", "OPTIONS"),
    "after an empty line": b"\r\n" + request("/readyz"),
    "a URL": request("HTTPS://shop:443/readyz"),
    "a URL without a path": request("http://shop"),
    "lines without CR": b"GET /readyz HTTP/1.0\n\n",
}


def probed() -> dict[str, int]:
    return {name: read_response(send(text), has_body=name != "HEAD").status for name, text in PROBES.items()}


def own_port(daemon: Process) -> int:
    return int(eventually(lambda: re.search(r"advertised=127.0.0.1:(\d+)", daemon.log()), "it has started")[1])


def has_read_everything(client: socket.socket) -> bool:
    """Whether the server has read all that this client has sent."""
    port = client.getsockname()[1]
    rows = run("ss", "-Htn", f"( sport = :{port} or dport = :{port} )").splitlines()
    return len(rows) == 2 and all(row.split()[1:3] == ["0", "0"] for row in rows)


@with_both_examples
def test_probes_succeed_until_it_stops(sandbox: Sandbox, example: str) -> None:
    process = start_with_prices(sandbox, example, AN_HOUR)
    assert probed() == dict.fromkeys(PROBES, 200)

    process.send_signal(signal.SIGTERM)

    eventually(lambda: status_of("/readyz") == 503, "the probe fails")
    assert probed() == dict.fromkeys(PROBES, 503)
    assert ask("/readyz").body == b"stopping"
    assert ask("/price/tea").body == b"3.50"


@with_both_examples
def test_probes_fail_while_a_host_is_missing(sandbox: Sandbox, example: str) -> None:
    os.environ.update(GOSSIP_SEEDS="127.0.0.1,127.0.0.2", GOSSIP_BIND="127.0.0.1")
    os.environ.update(GOSSIP_MIN_HOSTS="2", GOSSIP_MAP_FILE="shop.map")
    process = start(sandbox, example, "0")
    eventually(lambda: status_of("/readyz"), "it listens")

    assert probed() == dict.fromkeys(PROBES, 503)
    assert ask("/readyz").body
    assert ask("/price/tea").status == 503
    assert re.search(rb"(?m)^gossip_pool_ready\{.*\} 0$", ask("/metrics").body)
    process.send_signal(signal.SIGTERM)
    process.finish()


@with_both_examples
def test_routes(sandbox: Sandbox, example: str) -> None:
    start_with_prices(sandbox, example)

    assert ask("/price/tea?currency=eur").body == b"3.50"
    assert ask("/price/tea", "HEAD").headers["Content-Length"] == "4"
    assert b"\ngossip_pool_ready{" in ask("/metrics?module=all").body
    assert ask("/metrics", "HEAD").headers["Content-Type"].startswith("text/plain; version=0.0.4")
    for path in ("/price/coffee", "/price/", "/healthz", "/readyz/more", "/metricsx"):
        assert ask(path).status == 404, path


@with_both_examples
def test_invalid_requests_get_no_price(sandbox: Sandbox, example: str) -> None:
    start_with_prices(sandbox, example)
    in_latin_1 = request("/price/caf?").replace(b"?", b"\xe9")

    assert ask("http://shop/price/tea").body == b"3.50"
    assert ask("/price/tea%00x").status in (400, 404)
    assert read_response(send(in_latin_1)).status == 400
    assert read_response(send(b"GET /price/tea HTTP/1.1\r\nConnection: close\r\n\r\n")).status == 400
    assert read_response(send(b"GET /price/tea HTTP/1.1\r\nhOST: shop\r\nConnection: close\r\n\r\n")).status == 200
    assert parsedate_to_datetime(ask("/price/tea").headers["Date"]).timestamp() == pytest.approx(time.time(), abs=600)


def test_only_get_counts_a_view(sandbox: Sandbox) -> None:
    start_with_prices(sandbox, "daemon", CALL_MS=DEADLINE * 1000)

    for method in ("HEAD", "OPTIONS", "POST"):
        assert ask("/view/tea", method).status == 405
    assert ask("/readyz", "DELETE").status == 405
    allowed = [ask(path, "POST").headers["Allow"] for path in ("/view/tea", "/price/tea", "/readyz")]
    assert allowed == ["GET", "GET, HEAD", "GET, HEAD, OPTIONS"]
    assert ask("http://shop/view/tea").body == b"1"


def test_a_long_item_is_not_mistaken_for_its_beginning(sandbox: Sandbox) -> None:
    start_with_prices(sandbox, "daemon")
    set_price(longest := "a" * 255, b"1.00")

    assert ask(f"/price/{longest}b").status == 404
    assert ask(f"/price/{longest * 100}").status == 414
    assert read_all(send(f"price {longest * 100}\n".encode())) == b"400 \n"


def test_the_line_protocol_and_udp_are_unchanged(sandbox: Sandbox) -> None:
    start_with_prices(sandbox, "daemon", CALL_MS=DEADLINE * 1000)
    replies = {
        b"price tea\r\n": b"200 3.50\n",
        b"price  tea and more\n": b"200 3.50\n",
        b"price/tea\n": b"200 3.50\n",
        b"view tea\n": b"200 1\n",
        b"view coffee\n": b"404 \n",
        b"price \n": b"400 \n",
        b"prices tea\n": b"400 \n",
        b"price tea\0x\n": b"400 \n",
        b"PRICE tea\n": b"400 \n",
    }
    for line, reply in replies.items():
        client = send(line)
        client.shutdown(socket.SHUT_WR)  # as `nc -N` does
        assert read_all(client) == reply, line

    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(DEADLINE)
        for datagram in (b"view tea", b"price tea", b"price ", b"price coffee\n"):
            client.sendto(datagram, ("127.0.0.1", PORT))
        assert [client.recv(100) for _ in range(3)] == [b"200 3.50\n", b"400 \n", b"404 \n"]


def test_a_request_may_arrive_in_pieces(sandbox: Sandbox) -> None:
    start_with_prices(sandbox, "daemon")
    # The port itself looks at the first bytes.
    client = send(b"GET ")

    for byte in b"/price/tea HTTP/1.1\r\nHost: shop\r\n\r\n":
        eventually(lambda: has_read_everything(client), "it has read the piece")
        client.sendall(bytes([byte]))

    assert read_response(client).body == b"3.50"


def test_unread_data_does_not_reset_the_response(sandbox: Sandbox) -> None:
    start_with_prices(sandbox, "daemon")
    body = b"x" * 20_000

    response = read_response(send(request("/metrics", headers=f"Content-Length: {len(body)}\r\n") + body))

    assert response.status == 200


@with_both_examples
def test_it_survives_checks_that_end_with_a_reset(sandbox: Sandbox, example: str) -> None:
    process = start_with_prices(sandbox, example, "0")

    for text in (b"", b"GET /rea", request("/readyz"), request("/metrics"), request("/view/tea")) * 10:
        with send(text) as client:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    assert ask("/readyz").status == 200
    process.send_signal(signal.SIGTERM)
    process.finish()


def test_a_probe_gets_in_when_stalled_clients_have_all_places(sandbox: Sandbox) -> None:
    start_with_prices(sandbox, "daemon", files=256)

    with ExitStack() as stack:
        for _ in range(6):
            for _ in range(50):
                stack.enter_context(send(b"GET /price/"))
            assert ask("/readyz").status == 200


@with_both_examples
def test_a_member_can_join_beside_more_clients_than_file_descriptors(sandbox: Sandbox, example: str) -> None:
    start_with_prices(sandbox, example, files=256)

    def price_at_a_new_member() -> bytes | None:
        # Clients that the node has queued can use up the rest for a moment.
        with suppress(OSError), gossip.connect("shop") as pool:
            return pool.map.get("tea")
        return None

    with ExitStack() as stack:
        for _ in range(400):
            # It may close any of them at once.
            with suppress(ConnectionError):
                stack.enter_context(send(b"GET /price/"))

        assert eventually(price_at_a_new_member, "a new member has the price") == b"3.50"


def test_a_probe_and_a_scrape_do_not_wait_behind_stalled_calls(sandbox: Sandbox) -> None:
    daemon = start_with_prices(sandbox, "daemon", "0", files=1200, CALL_MS=3_600_000)
    has_call, may_reply = threading.Event(), threading.Event()

    def stall(_: gossip.Message) -> bytes:
        has_call.set()
        may_reply.wait()
        return b"1"

    def is_stalled(item: str) -> bool:
        set_price(item, b"1.00")
        client = stack.enter_context(send(request(f"/view/{item}")))
        eventually(lambda: has_call.is_set() or select.select([client], [], [], 0)[0], "the call has reached an owner")
        return has_call.is_set()

    config, first = gossip.connect_config("shop")
    with gossip.Gossip(config) as node, ExitStack() as stack:
        stack.callback(may_reply.set)
        node.register_pool(first.further_pool(2)).serve("view", stall)
        item = next(filter(is_stalled, (f"tea{number}" for number in range(1000))))

        # These are more clients than the daemon has places.
        for _ in range(14):
            for _ in range(50):
                stack.enter_context(send(request(f"/view/{item}")))
            assert ask("/readyz").status == 200
        assert ask("/price/tea").status == 200
        assert ask("/metrics").status == 200

    daemon.send_signal(signal.SIGTERM)
    daemon.finish()


def test_a_failed_view_does_not_return_the_price(sandbox: Sandbox) -> None:
    start_with_prices(sandbox, "daemon", CALL_MS=0)

    response = ask("/view/tea")

    assert response.status == 503 and response.body != b"3.50"


def test_a_scrape_has_both_pools_of_each_copy(sandbox: Sandbox) -> None:
    first = start_with_prices(sandbox, "daemon")
    ports = [own_port(first), own_port(start(sandbox, "daemon"))]
    series = [f'gossip_pool_ready{{pool="{pool}",worker="{port}"}} 1' for pool in (1, 2) for port in ports]

    eventually(lambda: {*series} <= {*ask("/metrics").body.decode().splitlines()}, "a scrape has all series")


@pytest.mark.needs("/usr/include/microhttpd.h")
def test_the_http_server_decodes_paths_and_keeps_connections(sandbox: Sandbox) -> None:
    start_with_prices(sandbox, "http_server")
    set_price("green tea", b"4.00")

    with closing(HTTPConnection("127.0.0.1", PORT, timeout=DEADLINE)) as client:
        for body in (None, iter([b"in ", b"chunks"]), None):
            client.request("GET", "/price/green%20tea", body)
            response = client.getresponse()
            assert (response.read(), response.will_close) == (b"4.00", False)

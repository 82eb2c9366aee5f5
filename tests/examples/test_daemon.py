"""Uses every feature of `examples/c/daemon.c`, as its clients and its operator would, also under the sanitizers."""

import re
import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import gossip
import pytest
from copies import PROGRAMS, Host, ask, built, connect, response, stop
from rig.paths import ROOT
from rig.process import Process
from rig.waiting import DEADLINE, eventually

# Opens a connection, and sends the beginning of a request.
Begin = Callable[[str, str], socket.socket]


@pytest.fixture(params=["plain", *(pytest.param(it, marks=pytest.mark.slow) for it in ("address,undefined", "thread"))])
def flags(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    suppressions = ROOT / "cmake/checkers/tsan.supp"
    monkeypatch.setenv("TSAN_OPTIONS", f'ignore_noninstrumented_modules=1 suppressions="{suppressions}"')
    monkeypatch.setenv("ASAN_OPTIONS", "detect_leaks=1")
    return [] if request.param == "plain" else ["-g", f"-fsanitize={request.param}", "-fno-sanitize-recover=all"]


@pytest.fixture
def daemon(flags: list[str]) -> Path:
    return built("c/daemon.c", *flags)


@pytest.fixture
def patient_daemon(flags: list[str]) -> Path:
    """It gives a client an hour for its request instead of 5 s, so that no pause of the test can use up that time."""
    example, source = (ROOT / "examples/c/daemon.c").read_text(), Path(PROGRAMS.name, "patient_daemon.c")
    assert "CLIENT_SECONDS = 5," in example
    source.write_text(example.replace("CLIENT_SECONDS = 5,", "CLIENT_SECONDS = 3600,"))
    return built(source, *flags)


@pytest.fixture
def begin() -> Iterator[Begin]:
    def begin(addr: str, text: str) -> socket.socket:
        client = stack.enter_context(connect(addr))
        client.sendall(text.encode())
        return client

    with ExitStack() as stack:
        yield begin


def logged(copy: Process, beginning: str, count: int = 1) -> list[str]:
    """Waits until so many lines of the log begin like this, and returns the rest of each."""
    pattern = re.compile(f"^{beginning}(.*)\n", re.MULTILINE)
    eventually(lambda: len(pattern.findall(copy.log())) >= count or copy.status() is not None)
    assert len(found := pattern.findall(copy.log())) >= count, copy.log()
    return found


def http(addr: str, path: str) -> tuple[int, str]:
    """The status and the body."""
    head, body = ask(addr, f"GET {path} HTTP/1.1\r\nHost: shop\r\n\r\n").split("\r\n\r\n", 1)
    assert f"Content-Length: {len(body.encode())}\r\n" in head
    return int(head.split()[1]), body


def address_when_ready(copy: Process) -> str:
    addr = logged(copy, "up: ")[0]
    eventually(lambda: http(addr, "/readyz")[0] == 200, "it is ready")
    return addr


def test_the_daemon_serves_and_stops_in_order(patient_daemon: Path, begin: Begin) -> None:
    host = Host()
    first = host.start(patient_daemon, "daemon", "3")
    addr = address_when_ready(first)
    second = host.start(patient_daemon, "daemon", "0")
    other = address_when_ready(second)
    assert logged(first, "up: ", count=2)[1] == other

    items = [f"tea{number}" for number in range(20)]
    config, shop = gossip.connect_config("shop", bind_port=0, seeds=[addr])
    with gossip.Gossip(config) as script:
        pool = script.register_pool(shop)
        pool.wait_ready(timeout=DEADLINE)
        pool.map.update(dict.fromkeys(items, b"3.50"))
    eventually(lambda: all(ask(it, f"price {item}\n") == "200 3.50\n" for it in (addr, other) for item in items))

    silent = begin(addr, "")
    slow = [begin(addr, "GET /price/") for _ in range(50)]
    assert http(addr, "/price/tea0") == (200, "3.50")
    assert ask(addr, "price coffee\n") == "404 \n"
    assert ask(addr, "nonsense\n") == "400 \n"
    with connect(addr, socket.SOCK_DGRAM) as client:
        for request in (b"nonsense", b"view tea0", b"price tea0\n"):
            client.send(request)
        assert client.recv(100) == b"200 3.50\n"
    metrics = http(addr, "/metrics")[1]
    for worker in (addr, other):
        label = f'worker="{worker.rpartition(":")[2]}"'
        for series in (f'{{pool="1",{label}', f'{{pool="2",{label}', f"{{{label},listener="):
            assert series in metrics
    # They still wait, so the requests above weren't served after their deadline.
    for client in slow:
        client.sendall(b"tea0 HTTP/1.1\r\nHost: shop\r\n\r\n")
        assert response(client).endswith("3.50")
    silent.close()

    # The second pool leads both copies to one owner.
    eventually(lambda: all(int(http(addr, f"/view/{it}")[1]) + 1 == int(http(other, f"/view/{it}")[1]) for it in items))

    first.terminate()
    eventually(lambda: http(addr, "/readyz")[0] == 503, "the probe fails")
    running: list[socket.socket] = []

    def keeps_last_client_until_closed() -> bool:
        client = begin(addr, "view ")
        if ask(addr, "price tea0\n") != "200 3.50\n":
            # The daemon may still have accepted this one, and would wait for its request.
            client.close()
            return True
        for former in running:
            former.close()
        running[:] = [client]
        return False

    eventually(keeps_last_client_until_closed)
    assert running, "it doesn't serve after the probe has failed"
    running[0].sendall(b"tea0\n")
    assert response(running[0]).startswith("200 ")
    first.finish()
    eventually(lambda: addr in logged(second, "down: "))
    assert ask(other, "price tea0\n") == "200 3.50\n"
    stop(second)


def test_the_daemon_stops_beside_a_stalled_client(daemon: Path, begin: Begin) -> None:
    copy = Host().start(daemon, "daemon", "0")
    stalled = begin(logged(copy, "up: ")[0], "price ")
    address_when_ready(copy)

    stop(copy)

    assert response(stalled) == ""


def test_the_daemon_answers_beside_many_stalled_clients(patient_daemon: Path, begin: Begin) -> None:
    """The probe must not wait until the time of the stalled clients is over."""
    copy = Host().start(patient_daemon, "daemon", "0")
    addr = address_when_ready(copy)
    stalled = [begin(addr, "GET /price/") for _ in range(300)]

    assert http(addr, "/readyz")[0] == 200

    for client in stalled:
        client.close()
    stop(copy)


def test_the_daemon_stops_before_it_is_ready(daemon: Path, tmp_path: Path) -> None:
    host, absent = Host(), Host()
    seeds, file = f"{host.seed_port},{absent.seed_port}", str(tmp_path / "shop.map")
    # No load balancer uses it yet, so it doesn't wait for this hour.
    copy = host.start(daemon, "daemon", "3600", GOSSIP_SEEDS=seeds, GOSSIP_MIN_HOSTS="2", GOSSIP_MAP_FILE=file)
    addr = logged(copy, "up: ")[0]

    status, why = http(addr, "/readyz")
    assert status == 503 and why
    assert ask(addr, "price tea\n").startswith("503 ")
    assert "gossip_pool_ready" in http(addr, "/metrics")[1]
    stop(copy)


def test_the_daemon_reports_mistakes(daemon: Path) -> None:
    """A misspelt variable is a warning in its log, and a wrong value an error."""
    warned = Host().start(daemon, "daemon", "0", GOSSIP_SEDS="web1")
    logged(warned, "warn: .*GOSSIP_SEDS")
    stop(warned)

    failed = Host().start(daemon, "daemon", "0", GOSSIP_MIN_HOSTS="many")
    failed.finish(status=1)
    assert "GOSSIP_MIN_HOSTS" in failed.log().splitlines()[0]

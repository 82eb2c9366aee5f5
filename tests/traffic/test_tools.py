"""The kinds of traffic, from the programs that people use."""

import re
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from rig.commands import run
from rig.waiting import DEADLINE, eventually
from serving import (
    PORT,
    REQUEST,
    Target,
    background,
    failures,
    output,
    targets,
)

FRONT_PORT, QUIC_PORT = 8000, 4433


def ab(endpoint: str, clients: int, requests: int) -> list[str]:
    return ["ab", "-r", "-v2", f"-s{DEADLINE}", f"-c{clients}", f"-n{requests}", f"http://{endpoint}/"]


@contextmanager
def haproxy(target: Target, *options: str) -> Iterator[None]:
    """A load balancer that checks the server, and never repeats a request."""
    lines = ["global", "maxconn 1000", "nbthread 1", "stats socket /run/haproxy.sock"]
    lines += ["listen front", f"bind 127.0.0.1:{FRONT_PORT}", "retries 0", *options]
    lines += [f"timeout {name} {DEADLINE}s" for name in ("connect", "client", "server")]
    lines += [f"server one {target.host}:{PORT} check", ""]
    Path("/run/haproxy.cfg").write_text("\n".join(lines))
    with background(FRONT_PORT, "haproxy", "-f", "/run/haproxy.cfg"):
        yield


def result_of_check() -> str:
    """Waits for haproxy's first check, and returns a status such as `L7OK`."""

    def status() -> list[str]:
        table = output("socat", "-", "UNIX:/run/haproxy.sock", stdin="show stat\n")
        return re.findall(r"^front,one,.*,(L[47][A-Z]+),", table, re.MULTILINE)

    return eventually(status, "haproxy has checked the server")[0]


@pytest.mark.needs("curl")
def test_curl() -> None:
    for target in targets():
        assert output("curl", "-sg", "--noproxy", "*", f"http://{target.endpoint}/") == "hello\n"


@pytest.mark.needs("ab")
def test_ab_with_400_at_once() -> None:
    for target in targets("slow", files=1024):
        assert output(*ab(target.endpoint, 400, 1200)).count(" 200 OK") == 1200


@pytest.mark.needs("wrk")
def test_wrk_with_400_at_once() -> None:
    for target in targets("slow", files=1024):
        report = output("wrk", "-t1", "-c400", "-d2", f"--timeout={DEADLINE}", f"http://{target.endpoint}/")
        assert re.search(r"\b[1-9]\d* requests in", report) and "Socket errors" not in report, report


@pytest.mark.needs("haproxy", "socat", "ab")
def test_haproxy_with_http_checks() -> None:
    for target in targets():
        with haproxy(target, "mode http", "option httpchk"):
            assert result_of_check() == "L7OK"
            assert output(*ab(f"127.0.0.1:{FRONT_PORT}", 20, 200)).count(" 200 OK") == 200


@pytest.mark.needs("haproxy")
def test_haproxy_with_idle_connections() -> None:
    for target in targets("greeting"):
        with haproxy(target, "mode tcp"):
            clients = [socket.create_connection(("127.0.0.1", FRONT_PORT), DEADLINE) for _ in range(200)]
            assert all(client.recv(99).startswith(b"220") for client in clients)
            for client in clients:
                client.sendall(REQUEST)
            assert failures(clients) == 0


@pytest.mark.needs("haproxy", "socat")
def test_haproxy_checks_a_greeting() -> None:
    """It waits for 2 s, and the shared port for `sniff_timeout`."""
    for target in targets("greeting"):
        with haproxy(target, "mode tcp", "option tcp-check", "tcp-check expect string 220"):
            assert result_of_check() == ("L7OK" if target.is_plain else "L7TOUT")


@pytest.mark.needs("socat")
def test_socat_with_a_half_close() -> None:
    for target in targets():
        assert " 200 OK" in output("socat", f"-t{DEADLINE}", "-", f"TCP:{target.endpoint}", stdin="GET\n")


@pytest.mark.needs("socat")
def test_socat_with_connected_udp() -> None:
    for target in targets():
        address = f"UDP:{target.endpoint},readbytes=6"
        assert run("socat", f"-t{DEADLINE}", "-", address, stdin="hello\n", seconds=DEADLINE, check=False) == "hello\n"


@pytest.mark.needs("dig")
def test_dig() -> None:
    for target in targets("dns"):
        for id in (0x0001, 0xFE01, 0xFE17):
            options = [f"+qid={id}", "+tries=1", f"+time={DEADLINE}", "+noedns"]
            assert "NOERROR" in output("dig", f"-p{PORT}", f"@{target.host}", *options, "a.test")


@pytest.mark.needs("dnsperf")
def test_dnsperf() -> None:
    """Its ids count up, so these queries use all of them."""
    for target in targets("dns"):
        report = output("dnsperf", f"-s{target.host}", f"-p{PORT}", "-t20", stdin="a.test A\n" * 66000)
        assert re.search(r"Queries completed: +66000 ", report), report


@pytest.mark.needs("gtlsclient", "gtlsserver", "openssl")
def test_quic() -> None:
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "/run/key.pem"]
    output("openssl", "req", "-x509", *key, "-subj", "/CN=localhost", "-out", "/run/cert.pem")
    server = ["gtlsserver", "-q", "-d", "/run", "127.0.0.1", str(QUIC_PORT), "/run/key.pem", "/run/cert.pem"]
    for target in targets("relay"):
        with background(QUIC_PORT, *server):
            client = ["gtlsclient", "--exit-on-all-streams-close", target.host, str(PORT), "https://localhost/cert.pem"]
            assert ":status: 200" in output(*client)

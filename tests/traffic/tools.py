"""The kinds of traffic, from the programs that people use."""

import re
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from rig import DEADLINE, PORT, REQUEST, Target, Trial, background, failures, output, targets, wait_until

PROGRAMS = ("ab", "wrk", "curl", "haproxy", "socat", "dig", "dnsperf", "gtlsclient", "gtlsserver", "openssl")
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

    wait_until("haproxy has checked the server", status)
    return status()[0]


def curl() -> None:
    for target in targets():
        assert output("curl", "-sg", "--noproxy", "*", f"http://{target.endpoint}/") == "hello\n"


def ab_with_400_at_once() -> None:
    for target in targets("slow", files=1024):
        assert output(*ab(target.endpoint, 400, 1200)).count(" 200 OK") == 1200


def wrk_with_400_at_once() -> None:
    for target in targets("slow", files=1024):
        report = output("wrk", "-t1", "-c400", "-d2", f"--timeout={DEADLINE}", f"http://{target.endpoint}/")
        assert re.search(r"\b[1-9]\d* requests in", report) and "Socket errors" not in report, report


def haproxy_with_http_checks() -> None:
    for target in targets():
        with haproxy(target, "mode http", "option httpchk"):
            assert result_of_check() == "L7OK"
            assert output(*ab(f"127.0.0.1:{FRONT_PORT}", 20, 200)).count(" 200 OK") == 200


def haproxy_with_idle_connections() -> None:
    for target in targets("greeting"):
        with haproxy(target, "mode tcp"):
            clients = [socket.create_connection(("127.0.0.1", FRONT_PORT), DEADLINE) for _ in range(200)]
            assert all(client.recv(99).startswith(b"220") for client in clients)
            for client in clients:
                client.sendall(REQUEST)
            assert failures(clients) == 0


def haproxy_checks_a_greeting() -> None:
    """It waits for 2 s, and the shared port for `sniff_timeout`."""
    for target in targets("greeting"):
        with haproxy(target, "mode tcp", "option tcp-check", "tcp-check expect string 220"):
            assert result_of_check() == ("L7OK" if target.is_plain else "L7TOUT")


def socat_with_a_half_close() -> None:
    for target in targets():
        assert " 200 OK" in output("socat", f"-t{DEADLINE}", "-", f"TCP:{target.endpoint}", stdin="GET\n")


def socat_with_connected_udp() -> None:
    for target in targets():
        command = ["socat", f"-t{DEADLINE}", "-", f"UDP:{target.endpoint},readbytes=6"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as socat:
            assert socat.communicate(b"hello\n", DEADLINE)[0] == b"hello\n"


def dig() -> None:
    for target in targets("dns"):
        for id in (0x0001, 0xFE01, 0xFE17):
            options = [f"+qid={id}", "+tries=1", f"+time={DEADLINE}", "+noedns"]
            assert "NOERROR" in output("dig", f"-p{PORT}", f"@{target.host}", *options, "a.test")


def dnsperf() -> None:
    """Its ids count up, so these queries use all of them."""
    for target in targets("dns"):
        report = output("dnsperf", f"-s{target.host}", f"-p{PORT}", "-t20", stdin="a.test A\n" * 66000)
        assert re.search(r"Queries completed: +66000 ", report), report


def quic() -> None:
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "/run/key.pem"]
    output("openssl", "req", "-x509", *key, "-subj", "/CN=localhost", "-out", "/run/cert.pem")
    server = ["gtlsserver", "-q", "-d", "/run", "127.0.0.1", str(QUIC_PORT), "/run/key.pem", "/run/cert.pem"]
    for target in targets("relay"):
        with background(QUIC_PORT, *server):
            client = ["gtlsclient", "--exit-on-all-streams-close", target.host, str(PORT), "https://localhost/cert.pem"]
            assert ":status: 200" in output(*client)


TRIALS: list[Trial] = [
    haproxy_with_idle_connections,
    haproxy_checks_a_greeting,
    dnsperf,
    wrk_with_400_at_once,
    ab_with_400_at_once,
    haproxy_with_http_checks,
    curl,
    socat_with_a_half_close,
    socat_with_connected_udp,
    dig,
    quic,
]

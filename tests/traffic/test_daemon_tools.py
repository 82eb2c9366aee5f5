"""Real health checkers and scrapers, with their defaults, against examples/c/daemon.c and http_server.c."""

import csv
import signal
import socket
import subprocess
from pathlib import Path

import pytest
from rig.commands import run
from rig.sandbox import Sandbox
from rig.waiting import DEADLINE, eventually
from serving import background
from shop import AN_HOUR, PORT, URL, read_all, start_with_prices, with_both_examples

CURL = ("curl", "--silent", "--show-error", "--fail", "--noproxy", "*", "--max-time", str(DEADLINE))


def haproxy_reports() -> str:
    client = socket.socket(socket.AF_UNIX)
    client.connect("/run/haproxy.sock")
    client.sendall(b"show stat\n")
    row = next(row for row in csv.DictReader(read_all(client).decode().splitlines()) if row["svname"] == "one")
    return f"{row['status']} {row['check_code']}"


@with_both_examples
@pytest.mark.needs("haproxy")
def test_haproxy_follows_the_readiness(sandbox: Sandbox, example: str) -> None:
    process = start_with_prices(sandbox, example, AN_HOUR)
    lines = ["global", "maxconn 100", "stats socket /run/haproxy.sock", "listen front", "bind 127.0.0.1:8000"]
    lines += [f"timeout {name} {DEADLINE}s" for name in ("connect", "client", "server")]
    lines += ["option httpchk", f"server one 127.0.0.1:{PORT} check fastinter 200ms", ""]
    Path("/run/haproxy.cfg").write_text("\n".join(lines))

    with background(8000, "haproxy", "-f", "/run/haproxy.cfg"):
        eventually(Path("/run/haproxy.sock").exists, "HAProxy has its socket")
        eventually(lambda: haproxy_reports() == "UP 200", "HAProxy uses it")
        process.send_signal(signal.SIGTERM)
        eventually(lambda: haproxy_reports() == "DOWN 503", "HAProxy has stopped using it")


@with_both_examples
@pytest.mark.needs("curl")
def test_curl(sandbox: Sandbox, example: str) -> None:
    start_with_prices(sandbox, example)

    assert run(*CURL, "--head", f"{URL}/readyz").startswith("HTTP/1.1 200 OK")
    assert run(*CURL, "--http2", f"{URL}/readyz?verbose", URL, f"{URL}/price/tea") == "3.50"


@with_both_examples
@pytest.mark.needs("curl", "promtool")
def test_prometheus_parses_a_scrape(sandbox: Sandbox, example: str) -> None:
    start_with_prices(sandbox, example)
    text = run(*CURL, f"{URL}/metrics?module=all")

    checked = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, check=False)

    # The names of Go's memberlist break the conventions of Prometheus.
    assert [line for line in checked.stderr.splitlines() if not line.startswith("memberlist_")] == []
    assert "\ngossip_pool_ready{" in text

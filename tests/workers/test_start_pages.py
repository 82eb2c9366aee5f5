"""Follows the pages of docs/start with their own services and commands, on three hosts. The trial stands in for systemd."""

import re
import shlex
import shutil
import sys
import textwrap
from collections.abc import Iterable

import pytest
from lab import Host, Lab, Process
from rig.namespaces import SCRATCH
from rig.network import register_names
from rig.paths import ROOT, TARGET
from rig.sandbox import Sandbox
from rig.waiting import eventually

pytestmark = pytest.mark.needs("curl", "openssl")

LOAD_VARIABLES = "set -a; . /etc/shop.env\n"


def section(page: str, heading: str = "") -> str:
    text = (ROOT / f"docs/start/{page}.md").read_text()
    return (text.split(f"\n## {heading}\n")[1] if heading else text).split("\n## ")[0]


def blocks(page: str, heading: str = "", language: str = "sh") -> list[str]:
    found = re.findall(rf"(?s)```{language}\n(.*?) *```", section(page, heading))
    return [textwrap.dedent(block) for block in found]


def inline(page: str, heading: str, start: str) -> str:
    """The only code in the section's prose that begins with this text."""
    [code] = re.findall(rf"(?<!`)`({re.escape(start)}[^`]*)`", section(page, heading))
    return str(code)


def shell(host: Host, script: str, status: int = 0) -> str:
    """Returns the output and the errors. The host's folder stands for the folders of the pages."""
    script = script.replace("/etc/shop.env", "./shop.env").replace("curl ", "curl --silent ")
    process = host.spawn("sh", "-ec", f'PATH="{TARGET}/debug:$PATH"\n{script}')
    return process.finish(status) + process.log()


def administer(host: Host, script: str) -> str:
    return shell(host, LOAD_VARIABLES + script)


class Shop:
    """The hosts web1, web2 and web3, which have followed the checklist, and a spare machine."""

    def __init__(self, lab: Lab, command: list[str], port: int) -> None:
        *self.hosts, self.spare = lab.make(others=1)
        self.command, self.port = command, port
        self.services: dict[Host, Process] = {}
        self.name_hosts(self.hosts)
        shell(self.spare, inline("production", "Checklist for production", "(umask"))
        [variables] = blocks("production", "Checklist for production")
        for host in lab.hosts:
            host.variables = {}
            (host.folder / "shop.env").write_text(variables.replace("/var/lib/shop", str(host.folder)))
        for host in self.hosts:
            shutil.copy(self.spare.folder / "shop.key", host.folder)

    def name_hosts(self, hosts: Iterable[Host]) -> None:
        register_names((host.address, f"web{number}") for number, host in enumerate(hosts, 1))

    def start(self, *hosts: Host) -> None:
        for host in hosts:
            variables = dict(line.split("=") for line in (host.folder / "shop.env").read_text().splitlines())
            self.services[host] = host.spawn(*self.command, PYTHONPATH=str(ROOT / "bindings/python/src"), **variables)

    def stop(self, *hosts: Host) -> None:
        for host in hosts:
            (service := self.services.pop(host)).terminate()
            service.finish()

    def lose(self, host: Host) -> None:
        host.namespace.unplug()
        if service := self.services.pop(host, None):
            service.kill()

    def fetch(self, host: Host, path: str, method: str = "GET") -> str:
        """The body and then the status, which is 000 without a connection."""
        return shell(host, f"curl -X {method} -w '%{{http_code}}' 'localhost:{self.port}{path}' || true")

    def expect(self, path: str, pattern: str, *hosts: Host) -> None:
        for host in hosts:
            eventually(lambda: re.search(pattern, self.fetch(host, path), re.DOTALL), f"{path} has {pattern}")  # noqa: B023

    def expect_ready(self, *hosts: Host) -> None:
        self.expect("/readyz", "200$", *hosts)

    def expect_waiting(self, *hosts: Host) -> None:
        for service in map(self.services.__getitem__, hosts):
            eventually(lambda: "waits for the maps" in service.log(), "the log says why")  # noqa: B023
        self.expect("/readyz", "503$", *hosts)

    def set_price(self, host: Host, price: str) -> None:
        self.expect_ready(host)
        assert self.fetch(host, f"/prices/tea?price={price}", "PUT").endswith("200")
        self.expect_price(price, *self.services)

    def expect_price(self, price: str, *hosts: Host) -> None:
        self.expect("/prices/tea", rf"{re.escape(price)}.*200$", *hosts)

    def deploy(self) -> list[Host]:
        self.start(*self.hosts)
        self.set_price(self.hosts[0], "4.50")
        return self.hosts

    def expect_no_warning(self) -> None:
        [look] = blocks("runbook")

        def is_healthy() -> bool:
            output = shell(next(iter(self.services)), look)
            return "warning" not in output and all(host.address in output for host in self.services)

        eventually(is_healthy, "the command lists all hosts, without a warning")

    def retire(self, gone: Host) -> None:
        for host in list(self.services):
            file = host.folder / "shop.env"
            file.write_text(file.read_text().replace(f",web{self.hosts.index(gone) + 1}", ""))
            self.stop(host)
            self.start(host)
            self.expect_ready(host)


@pytest.fixture
def shop(lab: Lab, sandbox: Sandbox) -> Shop:
    return Shop(lab, [str(sandbox.build(ROOT / "examples/start/shop.c", "-std=c23", "-pedantic"))], 7946)


def test_the_service_in_c(lab: Lab, sandbox: Sandbox) -> None:
    [host] = lab.make(1)
    host.variables = {}
    shop = host.spawn(str(sandbox.build(ROOT / "examples/start/shop.c", "-std=c23", "-pedantic")))
    [requests] = blocks("service-c", "The program")
    put, get, probe, scrape = requests.splitlines()
    eventually(lambda: "HTTP/1.0 200" in shell(host, f"{probe} || true"), "the service is ready")

    shell(host, put)
    assert shell(host, get) == "4.50\n"
    assert "gossip_pool_ready" in shell(host, scrape)
    for path in ("prices/milk", "prices/", "prices/" + "x" * 5000, "other"):
        assert "4.50" not in shell(host, f"curl localhost:7946/{path} || true")
    assert "HTTP/1.0 404" in shell(host, "curl -i localhost:7946/prices/milk")

    shop.terminate()
    eventually(lambda: "HTTP/1.0 503" in shell(host, probe), "the probe fails")
    assert shell(host, get) == "4.50\n"
    shop.terminate()
    shop.finish()


def test_the_service_in_python(lab: Lab) -> None:
    [program], [metrics] = (blocks("service-python", heading, "python") for heading in ("The program", "Metrics"))
    (SCRATCH / "shop.py").write_text(program + metrics)
    line = inline("production", "A unit for systemd", "ExecStart=/opt/shop/bin/")
    words = shlex.split(line.removeprefix("ExecStart=/opt/shop/bin/").replace("/opt/shop", str(SCRATCH)))
    shop = Shop(lab, [sys.executable, "-m", *words[:-1], "1"], 8000)
    first, *_ = shop.deploy()
    shop.expect("/metrics", "gossip_pool_ready.*200$", first)
    shop.expect_no_warning()

    (server := shop.services.pop(first)).terminate()
    server.wait()
    assert "Application shutdown complete" in server.log() and "Traceback" not in server.log(), server.log()
    assert "lost" not in administer(shop.hosts[1], "gossip members --app shop")


def test_hosts_that_start_without_waiting_for_each_other(shop: Shop) -> None:
    first, second, third = shop.hosts
    shop.start(first)
    shop.expect_waiting(first)
    shop.start(second)
    shop.set_price(first, "4.50")
    shop.start(third)
    shop.expect_price("4.50", third)

    members, doctor = (inline("production", "The first deployment", f"gossip {it}") for it in ("members", "doctor"))
    output = administer(first, f"{members}\n{doctor}")
    assert all(host.address in output for host in shop.hosts), output


def test_one_host_at_a_time_and_a_full_stop_whose_last_host_never_returns(shop: Shop) -> None:
    first, second, last = shop.hosts
    _, end_the_first_wait = blocks("production", "The first deployment")
    shop.start(first)
    shop.expect_waiting(first)
    shell(first, end_the_first_wait)
    shop.set_price(first, "4.50")
    for host in (second, last):
        shop.start(host)
        shop.expect_price("4.50", host)

    shop.stop(first, second, last)
    shop.lose(last)
    shop.start(first, second)
    shop.expect_waiting(first, second)
    [look], (accept_the_loss, _) = blocks("runbook"), blocks("runbook", "A host is lost")
    assert "web3" in shell(first, look)
    administer(first, accept_the_loss)
    shop.expect_price("4.50", first, second)
    shop.retire(last)
    shop.expect_no_warning()


def test_a_new_machine_gets_the_folder_of_the_host_that_stopped_last(shop: Shop) -> None:
    first, second, last = shop.deploy()
    shop.stop(first, second)
    shop.set_price(last, "5.00")
    shop.stop(last)
    shop.lose(last)
    shop.start(first, second)
    shop.expect_waiting(first, second)

    shutil.copytree(last.folder, shop.spare.folder, ignore=shutil.ignore_patterns("shop.env"), dirs_exist_ok=True)
    shop.name_hosts([first, second, shop.spare])
    shop.start(shop.spare)
    shop.expect_price("5.00", first, second, shop.spare)
    shop.expect_no_warning()


@pytest.mark.parametrize("is_replaced", [True, False], ids=["replaced", "retired"])
def test_a_host_dies_while_the_others_run(shop: Shop, is_replaced: bool) -> None:
    first, second, gone = shop.deploy()
    shop.lose(gone)
    shop.expect("/metrics", r"\ngossip_pool_members_lost\S* 1\n", first, second)
    if is_replaced:
        shutil.copy(first.folder / "shop.key", shop.spare.folder)
        shop.name_hosts([first, second, shop.spare])
        shop.start(shop.spare)
    else:
        _, forget = blocks("runbook", "A host is lost")
        administer(first, forget.replace("10.0.0.3", gone.address))
        shop.retire(gone)
    shop.expect_price("4.50", *shop.services)
    shop.expect_no_warning()


def test_a_rotation_and_then_a_power_cut(shop: Shop) -> None:
    first, second, third = shop.deploy()
    [rotation] = blocks("runbook", "Rotate the encryption key")
    administer(first, rotation)
    [key] = {(host.folder / "shop.key").read_text() for host in shop.hosts}
    assert key != (shop.spare.folder / "shop.key").read_text()
    assert len({administer(host, rotation.splitlines()[1]).replace(str(host.folder), "") for host in shop.hosts}) == 1

    for host in shop.hosts:
        host.namespace.unplug()
    for host in shop.hosts:
        shop.lose(host)
    for host in (first, third):
        host.namespace.plug_in()
    shop.start(first, third)
    shop.expect_price("4.50", first, third)
    second.namespace.plug_in()
    shop.start(second)
    shop.expect_price("4.50", second)
    shop.expect_no_warning()

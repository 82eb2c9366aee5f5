"""Each step of the checklist for production goes wrong, and a line in the log or the error must name the cause.

Most of these lines follow seconds of waiting, so many mistakes run at the same time, each on two hosts of its own.
"""

import base64
import sys
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from lab import (
    KEY,
    Host,
    Lab,
    Process,
    kill,
)
from rig.waiting import eventually

# More pairs of workers would overload a small machine.
AT_ONCE = 20
OTHER_KEY = base64.b64encode(bytes(range(1, 33))).decode()
OTHER_PROGRAM = """
import socket, sys
port = socket.socket(type=socket.SOCK_DGRAM if sys.argv[1] == "udp" else socket.SOCK_STREAM)
port.bind(("", 7946))
if sys.argv[1] != "udp":
    port.listen(128)
print("{}", flush=True)
while sys.argv[1] == "closes":
    port.accept()[0].close()
sys.stdin.read()
"""

# It gets the host with the mistake, and the other host.
Make = Callable[[Host, Host], object]


@dataclass
class Mistake:
    name: str
    make: Make
    line: str
    application: str = "shop"


def variables(**changes: str) -> Make:
    def make(wrong: Host, right: Host) -> None:
        wrong.variables |= {name: value.format(wrong.address, right.address) for name, value in changes.items()}

    return make


def on_both(make: Make) -> Make:
    return lambda wrong, right: (make(wrong, right), make(right, wrong))


def firewall(*rules: str) -> Make:
    return on_both(
        lambda host, _: [host.run("nft", f"insert rule inet firewall arriving iif eth0 {it}") for it in rules]
    )


def other_program(kind: str) -> Make:
    return on_both(lambda host, _: host.spawn(sys.executable, "-S", "-c", OTHER_PROGRAM, kind).report())


def containers(first: Host, second: Host) -> None:
    first.variables = second.variables = {"GOSSIP_MAP_FILE": str(first.folder / "shop.map")}


def script_with_other_ports(host: Host, _: Host) -> None:
    host.variables = {"GOSSIP_MAP_FILE": "shop.map"}
    host.worker(GOSSIP_BIND=":8946").report()


def script_without_variables(host: Host, _: Host) -> None:
    host.worker(GOSSIP_MIN_HOSTS="1", GOSSIP_SEEDS=host.address).report()
    host.variables = {}


def exported(host: Host, _: Host) -> None:
    host.variables = {f"export {name}": value for name, value in host.variables.items()}


MISTAKES = [
    Mistake("a host lacks the variables", lambda host, _: host.variables.clear(), "have the seeds too"),
    Mistake("a script lacks the variables", script_without_variables, "the same GOSSIP_ variables"),
    Mistake("a script lacks GOSSIP_BIND", script_with_other_ports, "a worker with other ports"),
    Mistake("export in an env file", exported, "rename it to GOSSIP_SEEDS"),
    Mistake("YAML in an env file", variables(**{f"GOSSIP_KEY: {KEY[:-1]}": ""}), "write NAME=VALUE"),
    Mistake("quotes in an env file", variables(GOSSIP_SEEDS='"{},{}"'), "GOSSIP_SEEDS"),
    Mistake("another name of the application", variables(), "the application's name", application="Shop"),
    Mistake("no folder for the map", variables(GOSSIP_MAP_FILE="missing/shop.map"), "needs the folder"),
    Mistake("the folder as the map file", variables(GOSSIP_MAP_FILE="."), "is a folder"),
    Mistake("containers share only the file", containers, "cannot meet without seeds"),
    Mistake("misspelt seeds", on_both(variables(GOSSIP_SEEDS="{0},wbe2.test")), "wbe2.test"),
    Mistake("seeds with a wrong port", on_both(variables(GOSSIP_SEEDS="{}:7990,{}:7990")), "their bind_port"),
    Mistake("each host lists only itself", on_both(variables(GOSSIP_SEEDS="{0}")), "list only 1 of 2"),
    Mistake("each host lists only the other", on_both(variables(GOSSIP_SEEDS="{1}")), "list only 1 of 2"),
    Mistake("no key", variables(GOSSIP_KEY=""), "the same GOSSIP_KEY"),
    Mistake("each host has its own key", variables(GOSSIP_KEY=OTHER_KEY), "no installed key"),
    Mistake("the key file isn't copied", variables(GOSSIP_KEY="", GOSSIP_KEY_FILE="shop.key"), "shop.key"),
    Mistake("the key as the key file", variables(GOSSIP_KEY="", GOSSIP_KEY_FILE=KEY), "<an encryption key>"),
    Mistake("min_hosts counts workers", on_both(variables(GOSSIP_MIN_HOSTS="8")), "list only 2 of 8"),
    Mistake("a closed firewall", firewall("drop"), "firewall"),
    Mistake("a firewall that rejects", firewall("tcp dport 7946-7999 reject with tcp reset"), "no firewall rejects"),
    Mistake("only TCP is open", firewall("udp dport 7946-7999 drop"), "not over udp"),
    Mistake("only UDP is open", firewall("tcp dport 7946-7999 drop"), "firewall"),
    Mistake("only the seed port is open", firewall("th dport 7947-7999 drop"), "open all worker_ports"),
    Mistake("only UDP for the range", firewall("tcp dport 7947-7999 drop"), "open all worker_ports"),
    Mistake("the range is rejected", firewall("ct state new th dport 7947-7999 reject"), "open all worker_ports"),
    Mistake("a server has the seed port", other_program("closes"), "another program has the seed port"),
    Mistake("a silent program has it", other_program("silent"), "another program has the seed port"),
    Mistake("a program has its UDP side", other_program("udp"), "another program has the seed port"),
    Mistake("GOSSIP_BIND on one host", variables(GOSSIP_BIND=":7970"), "their bind_port"),
    Mistake("GOSSIP_BIND on loopback", variables(GOSSIP_BIND="127.0.0.1"), "only a loopback address"),
    Mistake("GOSSIP_ADVERTISE is copied", variables(GOSSIP_ADVERTISE="{1}"), "advertise_addr"),
]


def lines_of(workers: list[Process]) -> list[str]:
    for worker in workers:
        if not worker.latest and worker.has_line():
            worker.report()
    return [line for it in workers for line in (*it.log().splitlines(), it.latest.get("error", ""))]


def await_line(mistake: Mistake, workers: list[Process]) -> None:
    eventually(lambda: any(mistake.line in line for line in lines_of(workers)), f"a line explains: {mistake.name}")
    assert not any(KEY[:20] in line for line in lines_of(workers)), mistake.name


def test_mistakes_in_the_checklist(lab: Lab) -> None:
    await_lines(lab, MISTAKES)


def test_only_the_seed_ports_are_open(lab: Lab) -> None:
    """The hosts keep suspecting each other, in an order that differs from pair to pair."""
    mistakes = [mistake for mistake in MISTAKES if mistake.name == "only the seed port is open"]
    await_lines(lab, mistakes * (30 if lab.is_full else 3))


def await_lines(lab: Lab, mistakes: list[Mistake]) -> None:
    hosts = lab.make(2 * len(mistakes), GOSSIP_MAP_FILE="shop.map", GOSSIP_MIN_HOSTS="2")
    started: deque[tuple[Mistake, list[Process]]] = deque()

    def finish_oldest() -> None:
        mistake, workers = started.popleft()
        await_line(mistake, workers)
        kill(workers)

    for mistake, wrong, right in zip(mistakes, hosts[::2], hosts[1::2], strict=True):
        if len(started) == AT_ONCE:
            finish_oldest()
        on_both(variables(GOSSIP_SEEDS="{},{}"))(wrong, right)
        mistake.make(wrong, right)
        started.append((mistake, [wrong.worker(mistake.application), right.worker()]))
    while started:
        finish_oldest()

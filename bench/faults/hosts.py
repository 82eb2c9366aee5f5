"""Hosts on one machine: each a network namespace behind a common bridge, with faults of its own."""

import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import NoReturn

TOOLS = {"unshare": "util-linux", "ip": "iproute2", "nft": "nftables"}
INSIDE = "GOSSIP_FAULTS_INSIDE"


def check() -> None:
    """Ends the program if it cannot make hosts here."""
    if os.geteuid() != 0:
        stop("network namespaces need root: sudo make faults")
    for tool, package in TOOLS.items():
        if not shutil.which(tool):
            stop(f"{tool} is missing; Debian has it in {package}")


def enter() -> None:
    """Starts this program anew in namespaces of its own: nothing that it makes is seen outside, or outlives it."""
    if os.environ.get(INSIDE):
        # Where `ip netns` keeps the names of namespaces; the machine's own names stay out of it.
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)
        end_on_signals()
        return
    alone = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    os.environ[INSIDE] = "1"
    os.execvp(alone[0], [*alone, *sys.orig_argv])


def end_on_signals() -> None:
    """Lets `timeout`, Ctrl-C and a closed terminal end the program.

    The first process of a PID namespace gets only the signals that it handles (pid_namespaces(7)). The members share
    its process group, so they would end alone, and that would look like their fault.
    """

    def end(number: int, _: object) -> None:
        with suppress(OSError):
            os.write(2, f"faults: stopped by {signal.Signals(number).name}\n".encode())
        # At once, so that no result is stored. The kernel ends the rest of the namespace.
        os._exit(128 + number)

    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        # Under nohup, for example, the members ignore the signal too.
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, end)


def stop(why: str) -> NoReturn:
    """Ends the program with a reason."""
    sys.exit(f"faults: {why}")


def ip(commands: Iterable[str], *options: str) -> None:
    """Runs commands of `ip`."""
    subprocess.run(["ip", *options, "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


@dataclass(frozen=True)
class Host:
    """A namespace with one address."""

    network: int
    number: int

    @property
    def name(self) -> str:
        return f"host{self.network}-{self.number}"

    @property
    def address(self) -> str:
        return f"10.77.{self.network}.{self.number + 1}"

    @property
    def mac(self) -> str:
        return f"02:77:00:00:{self.network:02x}:{self.number:02x}"

    def inside(self, *command: str) -> list[str]:
        """The command that runs another one on this host."""
        return ["ip", "netns", "exec", self.name, *command]

    def lose(self, percent: int) -> None:
        """Loses so many of the packets that arrive, chosen at random."""
        self._filter(f"numgen random mod 100 < {percent} drop")

    def cut_off(self, reachable: Iterable["Host"]) -> None:
        """Loses all that arrives and all that is sent, except from and to these hosts."""
        addresses = ", ".join(host.address for host in reachable)
        self._filter(f"ip saddr != {{ {addresses} }} drop", f"ip daddr != {{ {addresses} }} drop")

    def mend(self) -> None:
        """Loses nothing any more."""
        self._filter()

    def _filter(self, arriving: str = "", leaving: str = "") -> None:
        rules = f"""
            table ip faults
            delete table ip faults
            table ip faults {{
                chain arriving {{
                    type filter hook input priority 0
                    {arriving}
                }}
                chain leaving {{
                    type filter hook output priority 0
                    {leaving}
                }}
            }}
        """
        subprocess.run(self.inside("nft", "-f", "-"), input=rules, text=True, check=True)


def make(network: int, count: int) -> list[Host]:
    """Makes the hosts of a network, and their bridge."""
    bridge = f"bridge{network}"
    hosts = [Host(network, number) for number in range(count)]
    commands = ["link set lo up", f"link add {bridge} type bridge", f"link set {bridge} up"]
    for host in hosts:
        commands += [
            f"netns add {host.name}",
            f"link add {host.name} type veth peer name eth0 address {host.mac} netns {host.name}",
            f"link set {host.name} master {bridge} up",
        ]
    ip(commands)
    for host in hosts:
        commands = ["link set lo up", f"address add {host.address}/24 dev eth0", "link set eth0 up"]
        # All namespaces together may learn only 1024 neighbours (gc_thresh3). Permanent entries don't count.
        commands += [f"neighbour add {to.address} lladdr {to.mac} dev eth0 nud permanent" for to in hosts if to != host]
        ip(commands, "-n", host.name)
    return hosts

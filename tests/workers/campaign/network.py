"""The hosts' network namespaces and their bridge. Unlike those of the trials, they can lose their power and move."""

from __future__ import annotations

import subprocess

from faults import hosts
from lab import FIREWALL, NAMES

from .timeline import LONG_AGO, now

BRIDGE = "lan"
# More than any plan needs for its moves.
ADDRESSES = 30
# Per cent of the packets. A host that loses more isn't healthy.
LIGHT_LOSS = 5


class Network:
    def __init__(self, count: int, is_cloud: bool) -> None:
        hosts.ip(["link set lo up", f"link add {BRIDGE} up type bridge"])
        self.is_cloud = is_cloud
        self.interfaces = [Interface(self, f"web{number}", number) for number in range(count)]

    def register_names(self) -> None:
        lines = "".join(f"{it.namespace.address} {it.host_name}\n" for it in self.interfaces)
        # One write of a fixed length, so that no lookup finds the file empty.
        with NAMES.open("r+") as names:
            names.write(f"127.0.0.1 localhost\n{lines}".ljust(1000, "\n"))


class Interface:
    """The connection of one host."""

    def __init__(self, network: Network, host_name: str, number: int) -> None:
        self.network, self.host_name = network, host_name
        self.namespace = hosts.Host(0, number)
        self.has_power = False
        self.is_cut = False
        # It reaches only the hosts that aren't isolated.
        self.is_isolated = False
        self.loss = 0
        self.healed = LONG_AGO

    def reaches(self, other: Interface) -> bool:
        """Whether the path between the two hosts is healthy."""
        if self is other:
            return True
        if self.is_isolated and other.is_isolated:
            return False
        return all(it.has_power and not it.is_cut and it.loss <= LIGHT_LOSS for it in (self, other))

    def boot(self) -> None:
        self.network.register_names()
        name, mac = self.namespace.name, self.namespace.mac
        peer = f"peer name eth0 address {mac} netns {name}"
        hosts.ip([f"netns add {name}", f"link add {name} up master {BRIDGE} type veth {peer}"])
        commands = ["link set lo up", f"address add {self.namespace.address}/24 dev eth0", "link set eth0 up"]
        if self.network.is_cloud:
            others = [hosts.Host(0, number) for number in range(ADDRESSES) if number != self.namespace.number]
            commands += [f"neighbour replace {it.address} lladdr {it.mac} dev eth0 nud permanent" for it in others]
        hosts.ip(commands, "-n", name)
        self._nft(FIREWALL)
        self.has_power = True

    def power_off(self) -> None:
        """Call `cut` before the processes are killed. Their sockets go with the namespace, so no peer sees them close."""
        hosts.ip([f"link delete {self.namespace.name}", f"netns delete {self.namespace.name}"])
        self.has_power, self.is_cut, self.is_isolated, self.loss = False, False, False, 0

    def take_new_address(self) -> None:
        assert not self.has_power
        number = max(it.namespace.number for it in self.network.interfaces) + 1
        self.namespace = hosts.Host(0, number)

    def cut(self) -> None:
        hosts.ip([f"link set {self.namespace.name} nomaster"])
        self.is_cut = True

    def isolate(self) -> None:
        hosts.ip([f"link set {self.namespace.name} type bridge_slave isolated on"])
        self.is_isolated = True

    def reconnect(self) -> None:
        """Ends `cut` and `isolate`."""
        hosts.ip([f"link set {self.namespace.name} nomaster", f"link set {self.namespace.name} master {BRIDGE}"])
        self.is_cut, self.is_isolated, self.healed = False, False, now()

    def lose(self, percent: int) -> None:
        """Loses so many of the packets that arrive from other hosts."""
        rule = f"iifname eth0 numgen random mod 100 < {percent} drop" if percent else ""
        chain = f"chain arriving {{ type filter hook input priority -1; {rule}\n }}"
        self._nft(f"table ip loss\n delete table ip loss\n table ip loss {{\n {chain}\n }}")
        if self.loss > LIGHT_LOSS:
            self.healed = now()
        self.loss = percent

    def run(self, *command: str) -> str:
        return subprocess.check_output([*self.enter(), *command], text=True)

    def enter(self) -> list[str]:
        """The start of a command that runs on this host."""
        return ["nsenter", f"--net=/run/netns/{self.namespace.name}"]

    def _nft(self, rules: str) -> None:
        subprocess.run([*self.enter(), "nft", "-f", "-"], input=rules, text=True, check=True)

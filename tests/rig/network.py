"""Hosts on one machine: network namespaces behind a bridge. Use them inside `namespaces.own_network`."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from .commands import run
from .namespaces import SCRATCH, mounted

_NAMES = SCRATCH / "names"


class Network:
    """A bridge. Networks with different numbers can exist side by side."""

    def __init__(self, number: int = 0) -> None:
        self.number, self.bridge = number, f"bridge{number}"
        _ip(f"link add {self.bridge} up type bridge")

    def boot(self, count: int) -> list[Host]:
        """Boots the first hosts."""
        hosts = [Host(self, number) for number in range(count)]
        for host in hosts:
            # All namespaces together may learn only 1024 neighbours (gc_thresh3). Permanent entries don't count.
            host.boot(neighbours=hosts)
        return hosts


@dataclass(frozen=True)
class Host:
    """A namespace with one address on the interface eth0. It exists from `boot` to `power_off`."""

    network: Network
    number: int

    @property
    def name(self) -> str:
        return f"host{self.network.number}-{self.number}"

    @property
    def address(self) -> str:
        return f"10.77.{self.network.number}.{self.number + 1}"

    @property
    def mac(self) -> str:
        return f"02:77:00:00:{self.network.number:02x}:{self.number:02x}"

    def boot(self, neighbours: Iterable[Host] = ()) -> None:
        """The host reaches `neighbours` without ARP, so it gets no error if they are off."""
        peer = f"peer name eth0 address {self.mac} netns {self.name}"
        _ip(f"netns add {self.name}", f"link add {self.name} up master {self.network.bridge} type veth {peer}")
        commands = ["link set lo up", f"address add {self.address}/24 dev eth0", "link set eth0 up"]
        others = (it for it in neighbours if it != self)
        commands += [f"neighbour replace {it.address} lladdr {it.mac} dev eth0 nud permanent" for it in others]
        self.run("ip", "-batch", "-", stdin="\n".join(commands) + "\n")

    def power_off(self) -> None:
        """Call `unplug` before the processes are killed, so that no peer sees their sockets close."""
        _ip(f"link delete {self.name}", f"netns delete {self.name}")

    def inside(self, *command: str | Path) -> list[str | Path]:
        """The command that runs another one on this host."""
        return ["nsenter", f"--net=/run/netns/{self.name}", *command]

    def run(self, *command: str | Path, stdin: str = "") -> str:
        return run(*self.inside(*command), stdin=stdin)

    def unplug(self) -> None:
        _ip(f"link set {self.name} nomaster")

    def isolate(self) -> None:
        """From now on, it reaches only the hosts that aren't isolated."""
        _ip(f"link set {self.name} type bridge_slave isolated on")

    def plug_in(self) -> None:
        """Ends `unplug` and `isolate`."""
        _ip(f"link set {self.name} nomaster", f"link set {self.name} master {self.network.bridge}")

    def lose(self, percent: int) -> None:
        """Loses so many of the packets from other hosts, chosen at random."""
        self._filter(f"iifname eth0 numgen random mod 100 < {percent} drop" if percent else "")

    def cut_off(self, reachable: Iterable[Host] = ()) -> None:
        """Loses all packets in both directions, except for those of the host itself and of `reachable`."""
        addresses = ", ".join({host.address for host in (self, *reachable)})
        self._filter(f"ip saddr != {{ {addresses} }} drop", f"ip daddr != {{ {addresses} }} drop")

    def mend(self) -> None:
        """Ends `lose` and `cut_off`."""
        self._filter()

    def _filter(self, arriving: str = "", leaving: str = "") -> None:
        rules = f"""
            table ip faults
            delete table ip faults
            table ip faults {{
                chain arriving {{ type filter hook input priority -1; {arriving}
                }}
                chain leaving {{ type filter hook output priority -1; {leaving}
                }}
            }}
        """
        self.run("nft", "-f", "-", stdin=rules)


@contextmanager
def own_names() -> Iterator[None]:
    """During the block, only the names of `register_names` resolve."""
    _NAMES.touch()
    (switch := SCRATCH / "nsswitch").write_text("hosts: files\n")
    with mounted("/etc/hosts", "--bind", _NAMES), mounted("/etc/nsswitch.conf", "--bind", switch):
        yield


def register_names(entries: Iterable[tuple[str, str]]) -> None:
    """Replaces all names. Each entry has an address and a name."""
    # One write of a fixed length, so that no lookup finds the file empty.
    with _NAMES.open("r+") as names:
        names.write("".join(f"{address} {name}\n" for address, name in entries).ljust(1000, "\n"))


def _ip(*commands: str) -> None:
    run("ip", "-batch", "-", stdin="\n".join(commands) + "\n")

"""What the campaign has done to each host's connection."""

from lab import FIREWALL
from rig.network import Host, Network, register_names

from .timeline import LONG_AGO, now

# More than any plan needs for its moves.
ADDRESSES = 30
# The name that lists the running hosts.
PODS = "pods"
# Per cent of the packets. A host that loses more isn't healthy.
LIGHT_LOSS = 5
# It comes before the stateful firewall, which would take the other side's datagrams for responses.
UDP_FILTER = """
    table inet udp_filter
    delete table inet udp_filter
    table inet udp_filter {
        chain arriving {
            type filter hook input priority -10
            iif != lo udp dport 7946-7999 %s
        }
    }
"""
TCP_FILTER = """
    table inet tcp_filter
    delete table inet tcp_filter
    table inet tcp_filter {
        chain arriving {
            type filter hook input priority -10
            iif != lo meta l4proto tcp %s
        }
    }
"""


class Lan(Network):
    def __init__(self, count: int, is_cloud: bool) -> None:
        super().__init__()
        self.neighbours = [Host(self, number) for number in range(ADDRESSES)] if is_cloud else []
        self.interfaces = [Interface(self, f"web{number}", number) for number in range(count)]
        self.job_interface = Interface(self, "job", ADDRESSES - 1)
        self._pods: list[str] = []

    def list_pods(self, running: list[Interface]) -> None:
        addresses = [it.namespace.address for it in running]
        if addresses != self._pods:
            self._pods = addresses
            self.register_names()

    def register_names(self) -> None:
        names = [(it.namespace.address, it.host_name) for it in self.interfaces]
        register_names([("127.0.0.1", "localhost"), *names, *((address, PODS) for address in self._pods)])

    @property
    def blocks_udp(self) -> bool:
        return any(it.udp_verdict != "accept" for it in self.interfaces)


class Interface:
    """The connection of one host."""

    def __init__(self, network: Lan, host_name: str, number: int) -> None:
        self.network, self.host_name = network, host_name
        self.namespace = Host(network, number)
        self.has_power = False
        self.is_cut = False
        # It reaches only the hosts that aren't isolated.
        self.is_isolated = False
        self.loss = 0
        self.lacks_tcp = False
        self.healed = LONG_AGO
        # What happens to arriving datagrams. Tunnels make up for them, so the host stays healthy.
        self.udp_verdict = "accept"

    def reaches(self, other: Interface) -> bool:
        """Whether the path between the two hosts is healthy."""
        if self is other:
            return True
        if self.is_isolated and other.is_isolated:
            return False
        if self.lacks_tcp or other.lacks_tcp:
            return False
        return all(it.has_power and not it.is_cut and it.loss <= LIGHT_LOSS for it in (self, other))

    def boot(self) -> None:
        self.network.register_names()
        self.namespace.boot(self.network.neighbours)
        self.namespace.run("nft", FIREWALL)
        self.has_power = True
        if self.udp_verdict != "accept":
            self.filter_udp(self.udp_verdict)

    def filter_udp(self, verdict: str) -> None:
        """Sets a verdict of nftables, which outlasts a reboot."""
        self.udp_verdict = verdict
        if self.has_power:
            self.namespace.run("nft", UDP_FILTER % verdict)

    def drop_tcp(self) -> None:
        self.namespace.run("nft", TCP_FILTER % "drop")
        self.lacks_tcp = True

    def allow_tcp(self) -> None:
        self.namespace.run("nft", TCP_FILTER % "accept")
        self.lacks_tcp, self.healed = False, now()

    def power_off(self) -> None:
        self.namespace.power_off()
        self.lacks_tcp = False
        self.has_power, self.is_cut, self.is_isolated, self.loss = False, False, False, 0

    def take_new_address(self) -> None:
        assert not self.has_power
        number = max(it.namespace.number for it in self.network.interfaces) + 1
        self.namespace = Host(self.network, number)

    def cut(self) -> None:
        self.namespace.unplug()
        self.is_cut = True

    def isolate(self) -> None:
        self.namespace.isolate()
        self.is_isolated = True

    def reconnect(self) -> None:
        """Ends `cut` and `isolate`."""
        self.namespace.plug_in()
        self.is_cut, self.is_isolated, self.healed = False, False, now()

    def lose(self, percent: int) -> None:
        self.namespace.lose(percent)
        if self.loss > LIGHT_LOSS:
            self.healed = now()
        self.loss = percent

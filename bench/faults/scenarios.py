"""What is done to the hosts, and what is counted. Both clusters live on the same hosts, so that a fault meets both."""

import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from math import inf
from signal import SIGCONT, SIGSTOP
from statistics import mean

from harness.members import Cluster, wait
from harness.programs import Broken
from harness.runs import Command
from rig.network import Host

PATIENCE = 90.0
FIRST_PORT = 7946
# A starved host runs for a fifth of each period. Its pauses are longer than a whole probe, which takes a second.
STARVED_PERIOD = 2.0

Figures = dict[str, list[float]]
"""For each column of the table, a figure of each cluster. inf is a time that was longer than `PATIENCE`."""


@dataclass
class Run:
    """One fault: a new cluster for each program, on the same hosts. The first program is this library."""

    hosts: Sequence[Host]
    programs: Sequence[Command]
    # Part of the usual length of each fault.
    length: float = 1.0
    # How often members end under each fault, three at a time.
    kills: int = 4
    clusters: list[Cluster] = field(default_factory=list)

    @property
    def victims(self) -> list[Host]:
        """Three hosts; never the first one, through which restarted members join."""
        return [self.hosts[len(self.hosts) // 4], self.hosts[len(self.hosts) // 2], self.hosts[-1]]

    def begin(self) -> None:
        """Starts the clusters, and returns when they are at rest."""
        self.clusters = [Cluster() for _ in self.programs]
        self.start(self.hosts)
        if inf in self.whole():
            raise Broken("the members did not list each other before the fault")
        self.look(5 * self.length)

    def start(self, hosts: Sequence[Host]) -> None:
        """Starts the members of these hosts, which join through the first host."""
        for host in hosts:
            for port, (cluster, program) in enumerate(zip(self.clusters, self.programs, strict=True), FIRST_PORT):
                addresses = f"{host.address}:{port}", f"{self.hosts[0].address}:{port}"
                cluster.start(host.name, [*host.inside(), *program, host.name, *addresses])

    def whole(self) -> list[float]:
        """Waits until in each cluster all members list exactly each other, and returns how long that took."""
        return wait(self.clusters, Cluster.is_whole, PATIENCE)

    def look(self, seconds: float) -> None:
        """Lets time pass."""
        wait(self.clusters, lambda _: False, seconds)

    def deaths(self, begun: float, subjects: Collection[str], observers: Collection[str]) -> list[float]:
        """How often these observers have declared one of these subjects dead."""
        return [len(cluster.since(begun, "leave", subjects, observers)) for cluster in self.clusters]

    def pause(self, on: bool) -> None:
        """Stops the processes of the victims, or lets them go on."""
        for cluster in self.clusters:
            cluster.signal(names(self.victims), SIGSTOP if on else SIGCONT)

    def end(self) -> None:
        """Ends the clusters, and leaves the hosts without faults."""
        for cluster in self.clusters:
            cluster.end()
        for host in self.hosts:
            host.mend()


def names(hosts: Sequence[Host]) -> list[str]:
    """The names of the members on these hosts."""
    return [host.name for host in hosts]


def loss(run: Run, percent: int) -> Figures:
    """Every host loses some of what arrives; then members are killed."""
    for host in run.hosts:
        host.lose(percent)
    begun = time.time()
    run.look(60 * run.length)
    return {"by others": run.deaths(begun, names(run.hosts), names(run.hosts))} | kill(run)


def kill(run: Run) -> Figures:
    """Three members are killed and start again, several times over."""
    victims = names(run.victims)
    known: list[list[float]] = []
    back: list[list[float]] = []
    for _ in range(run.kills):
        begun = [0.0] * len(run.clusters)
        for at, cluster in enumerate(run.clusters):
            begun[at] = time.time()
            cluster.kill(victims)
        wait(run.clusters, lambda cluster: cluster.known_dead_after(0, victims) < inf, PATIENCE)
        known.append([cluster.known_dead_after(begun[at], victims) for at, cluster in enumerate(run.clusters)])
        run.start(run.victims)
        back.append(run.whole())
        if inf in known[-1] + back[-1]:
            break
        run.look(2 * run.length)
    return {"known": means(known), "back": means(back)}


def means(rounds: list[list[float]]) -> list[float]:
    """The mean of each cluster."""
    return [mean(cluster) for cluster in zip(*rounds, strict=True)]


def suspended(run: Run, seconds: int) -> Figures:
    """Three hosts stand still."""

    def fault() -> None:
        run.pause(on=True)
        run.look(seconds)
        run.pause(on=False)

    return disturbed(run, fault)


def cut_off(run: Run, seconds: int, together: bool = False) -> Figures:
    """Three hosts lose their network. If they are cut off together, they still reach each other."""

    def fault() -> None:
        for host in run.victims:
            host.cut_off(run.victims if together else [host])
        run.look(seconds)
        for host in run.victims:
            host.mend()

    return disturbed(run, fault)


def starved(run: Run) -> Figures:
    """Three hosts run for a fifth of the time."""

    def fault() -> None:
        end = time.monotonic() + 60 * run.length
        while time.monotonic() < end:
            run.pause(on=True)
            time.sleep(STARVED_PERIOD * 0.8)
            run.pause(on=False)
            time.sleep(STARVED_PERIOD * 0.2)

    return disturbed(run, fault)


def disturbed(run: Run, fault: Callable[[], None]) -> Figures:
    """Counts the deaths during a fault of the victims and after it, by subject and by observer."""
    victims = names(run.victims)
    others = [name for name in names(run.hosts) if name not in victims]
    begun = time.time()
    fault()
    back = run.whole()
    run.look(10 * run.length)
    return {
        "by others": run.deaths(begun, others, others),
        "by victims": run.deaths(begun, others, victims),
        "of victims": run.deaths(begun, victims, others),
        "back": back,
    }

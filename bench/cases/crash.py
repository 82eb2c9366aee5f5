"""How long it takes until all members know that others are gone, with one member in each process."""

import socket
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from itertools import count
from secrets import token_hex
from signal import SIGSTOP

from harness.case import Options
from harness.members import Cluster, wait
from harness.peers import GO, JGROUPS, erlang
from harness.programs import Missing, erlang_modules, jgroups_classes
from harness.runs import Command, Figures, Samples, attempt, note
from harness.tables import Table, label, ratio, value
from harness.units import cost, duration

from .clusters import program

MEMBERS, TIMES = 8, 3
MANY, SURVIVORS = 23, 3
START_LIMIT = 60.0
PATIENCE = 170.0
# Below the ports that the system chooses for outgoing connections. JGroups also listens 100 above a member's port,
# and a step of 7 keeps that port free.
PORTS = count(22_000, 7)


def crash(table: Table, options: Options) -> None:
    """processes are killed or go silent, until all other members know; default settings"""
    members, times = options.count(MEMBERS, 3), options.rounds(TIMES)
    many, survivors = options.count(MANY, 4), options.count(SURVIVORS, 2)
    rest = options.of(2, 0.5)
    one, most = Samples(), Samples()
    with ExitStack() as stack:
        # Failures that take minutes to be found are caused first, and looked at last.
        pending: list[tuple[Samples, str, Callable[[], list[Figures]]]] = []

        def lose_most(name: str, how: str) -> list[Figures]:
            cluster = stack.enter_context(running(name, many, rest))
            pending.append((most, name, cluster.lose(how, many - survivors)))
            return []

        def lose_one(name: str) -> list[Figures]:
            cluster = stack.enter_context(running(name, members, rest))
            kills = cluster.lose_in_turn("killed", times, rest)
            one.rounds[name].extend(kills)
            if name in ("ours", GO):
                return cluster.lose_in_turn("silent", times, rest)
            if not options.short:
                pending.append((one, name, cluster.lose("silent", 1)))
            return []

        for name in (GO, "ours"):
            for how in ("killed", "silent"):
                attempt(most, name, partial(lose_most, name, how))
        for name in ("ours", erlang(), JGROUPS, GO):
            note(f"one member of {label(name)} fails")
            attempt(one, name, partial(lose_one, name))
        for samples, name, outcome in pending:
            attempt(samples, name, outcome)

    figure = f"1 of {members} processes is killed: until all know"
    table.add(figure, duration(), one, "killed", GO, value(0.1))
    table.headline(readme=True)
    for peer in (JGROUPS, erlang()):
        table.add(figure, duration(), one, "killed", peer)
        table.headline()
    for peer in (GO,) if options.short else (GO, JGROUPS, erlang()):
        table.add(f"1 of {members} goes silent: until all know", duration(), one, "silent", peer)
        table.headline(readme=peer == GO)
    figure = f"1 of {members} goes silent: from the first suspicion until all know"
    table.add(figure, duration(), one, "silent, suspected", GO, ratio(1.05))
    for how, words, goal in (("killed", "are killed", 15), ("silent", "go silent", 20)):
        table.add(f"{many - survivors} of {many} {words}: until all know", duration(), most, how, GO, value(goal))
        table.headline()
    table.add(f"{many - survivors} of {many} fail: survivors declared dead", cost(), most, "false", GO, value(0))
    explain(table, times)
    for samples in (one, most):
        for name, rounds in samples.rounds.items():
            if any(PATIENCE in figures.values() for figures in rounds):
                table.note(
                    f"A failure was not known to all members of {label(name)} within {PATIENCE:.0f} s, and counts as that."
                )


def explain(table: Table, times: int) -> None:
    """The notes that are the same in every run."""
    table.note(
        "The processes get `SIGKILL`, or `SIGSTOP` to go silent. A stopped process still has its sockets; `make faults` "
        "also cuts hosts off. The time ends with the last member's callback."
    )
    table.note(
        f"Single failures are repeated {times} times, and a new member replaces each victim. The failures of many members, "
        "and the silent members of JGroups and Erlang, run once, while the other clusters are measured: they mostly wait."
    )
    table.note(
        "The time until the first suspicion depends on when the member happens to be probed; the time after it doesn't. "
        "Go's first suspicion is read from its log."
    )
    table.note(
        "JGroups runs its stack `tcp.xml`, on loopback with a fixed seed. Erlang runs plain distribution without a port mapper. It "
        "treats any broken connection as a death, whereas JGroups and this library check first."
    )


class Local:
    """A cluster on loopback."""

    def __init__(self, contender: str) -> None:
        self.contender = contender
        self.command = command_of(contender)
        self.cluster = Cluster()
        self.seed = ""

    def grow(self, members: int, rest: float) -> None:
        """Starts members, and returns `rest` seconds after all list each other."""
        for _ in range(members):
            port = free_port()
            address = f"127.0.0.1:{port}"
            self.seed = self.seed or address
            name = f"member{port}"
            self.cluster.start(name, [*self.command, name, address, self.seed])
            # One by one, so that a crowd of starting processes doesn't disturb the other clusters.
            if address == self.seed and self.contender == JGROUPS:
                # The seed listens before it has founded the cluster. A member that came then would found its own.
                self.wait_until(lambda cluster: bool(cluster.listing_themselves))
            elif address == self.seed:
                self.wait_until(lambda _: is_listening(self.seed))
            else:
                self.wait_until(partial(has_joined, name))
        self.wait_until(Cluster.is_whole)
        time.sleep(rest)

    def wait_until(self, is_done: Callable[[Cluster], bool]) -> None:
        """Waits for members to list each other."""
        if wait([self.cluster], is_done, START_LIMIT)[0] > START_LIMIT:
            raise Missing(f"its members did not list each other within {START_LIMIT:.0f} s")

    def lose(self, how: str, members: int) -> Callable[[], list[Figures]]:
        """Kills or stops the oldest members except the seed, and returns a function that waits until the others know."""
        cluster = self.cluster
        victims = list(cluster.views)[1 : 1 + members]
        begun = time.time()
        if how == "killed":
            cluster.kill(victims)
        else:
            cluster.signal(victims, SIGSTOP)
            cluster.give_up(victims)

        def outcome() -> list[Figures]:
            wait([cluster], Cluster.is_whole, begun + PATIENCE - time.time())
            seconds = min(cluster.known_dead_after(begun, victims), PATIENCE)
            figures = {how: seconds, "false": float(len(cluster.since(begun, "leave", cluster.views, cluster.views)))}
            if suspicions := cluster.since(begun, "suspect", victims, cluster.views):
                figures[f"{how}, suspected"] = begun + seconds - min(report.at for report in suspicions)
            cluster.kill([victim for victim in victims if victim in cluster.processes])
            return [figures]

        return outcome

    def lose_in_turn(self, how: str, times: int, rest: float) -> list[Figures]:
        """Loses one member after the other, and replaces each."""
        samples = []
        for _ in range(times):
            samples += self.lose(how, 1)()
            self.grow(1, rest / 2)
        return samples


@contextmanager
def running(name: str, members: int, rest: float) -> Iterator[Local]:
    """A cluster of the contender `name`."""
    local = Local(name)
    try:
        local.grow(members, rest)
        yield local
    finally:
        local.cluster.end()


def command_of(name: str) -> Command:
    """The program of a member, without its arguments."""
    if name == JGROUPS:
        # The options only shorten the start.
        options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
        return ["java", *options, "-Djava.net.preferIPv4Stack=true", "-cp", jgroups_classes(), "Member"]
    if name == erlang():
        alone = ["-start_epmd", "false", "-epmd_module", "member", "-kernel", "inet_dist_use_interface", "{127,0,0,1}"]
        return ["erl", "-noshell", "-pa", erlang_modules(), *alone, "-setcookie", token_hex(), "-run", "member", "main"]
    return [*program(name), "member"]


def has_joined(name: str, cluster: Cluster) -> bool:
    """Whether a member lists another."""
    return bool(cluster.views[name])


def is_listening(address: str) -> bool:
    """Whether a seed is ready."""
    host, _, port = address.rpartition(":")
    with socket.socket() as client:
        return client.connect_ex((host, int(port))) == 0


def free_port() -> int:
    """A port that no member has had before, and that nothing listens on."""
    while True:
        port = next(PORTS)
        with suppress(OSError), ExitStack() as sockets:
            for kind, offset in ((socket.SOCK_DGRAM, 0), (socket.SOCK_STREAM, 0), (socket.SOCK_STREAM, 100)):
                sockets.enter_context(socket.socket(type=kind)).bind(("127.0.0.1", port + offset))
            return port

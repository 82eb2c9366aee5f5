"""How long it takes until all members know that others are gone, with one member in each process."""

import socket
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from secrets import token_hex
from signal import SIGSTOP
from typing import NamedTuple

from harness.case import Options
from harness.members import Cluster, wait
from harness.peers import GO, erlang
from harness.ports import free_port
from harness.programs import Missing, erlang_modules
from harness.runs import Command, Figures, Samples, attempt, note
from harness.tables import HEADLINE_SAMPLES, SAMPLES, Table, label
from harness.units import cost, duration

from .clusters import program

MEMBERS = 8
MANY, SURVIVORS = 23, 3
HOW = ("killed", "silent")
# The seconds for which a cluster is left alone after a join.
REST = 1.5
START_LIMIT = 60.0
PATIENCE = 170.0
# The default settings that decide how long a peer needs.
GO_TIMEOUTS = "`ProbeInterval` 1 s, `SuspicionMult` 4"
ERLANG_TIMEOUT = "`net_ticktime` 60 s"


def crash(table: Table, options: Options) -> None:
    """a process is killed or goes silent, until all other members know; default settings"""
    members, times = options.count(MEMBERS, 3), options.rounds(HEADLINE_SAMPLES)
    samples = Samples()
    for name in ("gossip", erlang()):
        attempt(samples, name, partial(kill_in_turn, name, members, times, options))
    slow = [(GO, "killed"), (GO, "silent"), ("gossip", "silent")]
    side_by_side([Failure(samples, name, how, members, 1) for name, how in slow] * times, options)

    figure = f"1 of {members} processes is killed: time until all know"
    table.add(figure, duration(), samples, "killed", GO, settings=GO_TIMEOUTS, limit=PATIENCE)
    table.headline()
    table.add(figure, duration(), samples, "killed", erlang(), limit=PATIENCE)
    table.headline()
    figure = f"1 of {members} goes silent"
    table.add(f"{figure}: time until all know", duration(), samples, "silent", GO, settings=GO_TIMEOUTS, limit=PATIENCE)
    table.headline()
    figure += ": from the first suspicion until all know"
    table.add(figure, duration(), samples, "silent, suspected", GO, settings=GO_TIMEOUTS)
    explain(table)
    table.note(
        "The time until the first suspicion depends on when the member happens to be probed; the time after it doesn't. "
        "Go's first suspicion is read from its log."
    )


def outage(table: Table, options: Options) -> None:
    """most processes fail at once, and the failures that other libraries need long to find; default settings"""
    members, times = options.count(MEMBERS, 3), options.rounds(SAMPLES)
    many, survivors = options.count(MANY, 4), options.count(SURVIVORS, 2)
    one, most = Samples(), Samples()
    timeouts = {} if options.short else {erlang(): ERLANG_TIMEOUT}
    failures = [Failure(one, name, "silent", members, 1) for name in ("gossip", *timeouts)]
    failures += [Failure(most, name, how, many, many - survivors) for name in (GO, "gossip") for how in HOW]
    side_by_side(failures * times, options)

    add = partial(table.add, limit=PATIENCE)
    for peer, settings in timeouts.items():
        add(f"1 of {members} goes silent: time until all know", duration(), one, "silent", peer, settings=settings)
    where = f"{many - survivors} of {many}"
    for how, words in (("killed", "are killed"), ("silent", "go silent")):
        add(f"{where} {words}: time until all know", duration(), most, how, GO, settings=GO_TIMEOUTS)
    table.add(f"{where} fail: survivors declared dead", cost(), most, "false", GO)
    explain(table)
    table.note("The row of Erlang mostly shows its default timeout, which users can shorten.")


def explain(table: Table) -> None:
    """The notes of both cases."""
    table.note(
        "The processes get `SIGKILL`, or `SIGSTOP` to go silent. A stopped process still has its sockets; `make faults` "
        "also cuts hosts off. The time ends with the last member's callback. This library has the same probe interval "
        "and suspicion timeout as Go."
    )
    table.note(
        "Failures that a timer finds are measured side by side, in a cluster for each sample. The others are measured "
        "alone, and a new member replaces each victim."
    )
    table.note(
        "Erlang runs plain distribution without a port mapper. It treats any broken connection as a death, whereas "
        "this library checks first."
    )


class Failure(NamedTuple):
    """What happens to one cluster, and where its figures go."""

    samples: Samples
    contender: str
    how: str
    members: int
    victims: int


def kill_in_turn(name: str, members: int, times: int, options: Options) -> list[Figures]:
    """Kills one member after the other, and replaces each."""
    note(f"one member of {label(name)} is killed")
    samples = []
    with running(name, members) as local:
        for _ in range(times):
            local.wait_until(Cluster.is_whole)
            time.sleep(options.of(REST, 0.5))
            samples += local.lose("killed", 1)()
            local.grow(1)
    return samples


def side_by_side(failures: Sequence[Failure], options: Options) -> None:
    """Starts a cluster for each failure, and causes the failures once all are at rest. Then they only wait."""
    note(f"{len(failures)} clusters lose members")
    with ExitStack() as stack:
        clusters: list[tuple[Failure, Local]] = []

        def start(failure: Failure) -> list[Figures]:
            clusters.append((failure, stack.enter_context(running(failure.contender, failure.members))))
            return []

        def complete(local: Local) -> list[Figures]:
            local.wait_until(Cluster.is_whole)
            return []

        for failure in failures:
            attempt(failure.samples, failure.contender, partial(start, failure))
        # Only now, because a Go member that has missed a join waits for its next push/pull.
        for failure, local in clusters:
            attempt(failure.samples, failure.contender, partial(complete, local))
        time.sleep(options.of(2 * REST, 0.5))
        outcomes = [(failure, local.lose(failure.how, failure.victims)) for failure, local in clusters]
        for failure, outcome in outcomes:
            attempt(failure.samples, failure.contender, outcome)


class Local:
    """A cluster on loopback."""

    def __init__(self, contender: str) -> None:
        self.command = command_of(contender)
        self.cluster = Cluster()
        self.seed = ""

    def grow(self, members: int) -> None:
        """Starts members, and returns when each has joined."""
        for _ in range(members):
            port = free_port()
            address = f"127.0.0.1:{port}"
            self.seed = self.seed or address
            name = f"member{port}"
            self.cluster.start(name, [*self.command, name, address, self.seed])
            # One by one, so that a crowd of starting processes doesn't disturb the other clusters.
            if address == self.seed:
                self.wait_until(lambda _: is_listening(self.seed))
            else:
                self.wait_until(partial(has_joined, name))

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


@contextmanager
def running(name: str, members: int) -> Iterator[Local]:
    """A cluster of the contender `name`."""
    local = Local(name)
    try:
        local.grow(members)
        yield local
    finally:
        local.cluster.end()


def command_of(name: str) -> Command:
    """The program of a member, without its arguments."""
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

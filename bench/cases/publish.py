"""Publish and subscribe, beside NATS, Redis and ZeroMQ."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from functools import partial

from harness.brokers import with_version
from harness.builds import LIBRARY, MODULE, Build, build_plain, c_with_library, each_build, python_with_library
from harness.case import Options
from harness.encryption import OWN_CIPHER, Wire
from harness.peers import FORMER, FORMER_COMMIT, installed
from harness.programs import BENCH, PYTHON_PEERS, build_available, c_peer, c_with_former_library, python_peer
from harness.runs import Command, Figures, Samples, interleaved
from harness.tables import HEADLINE_SAMPLES, PAIRED_ROUNDS, Table
from harness.units import cost, duration, rate

from .publishers import SHARED_WINDOW_BYTES, WINDOW_BYTES, Group, Load, check_unsaturated

BROKERS = ("nats", "redis")
RELIABLE = "a reliable message"
LARGE = 16 << 10
POOL_RATES = {5: 200, 20: 200, 50: 50}
"""For each number of members, the publications per second of the whole pool under a steady load."""
RATES = (
    ("publications to 1 subscriber", Load(2, 1, 1)),
    ("publications to 4 subscribers", Load(5, 1, 4)),
    ("publications with 2 alternating subjects", Load(2, 1, 1, alternates=True)),
    ("publications of 16 KiB to 1 subscriber", Load(2, 1, 1, LARGE)),
    ("publications of 16 KiB to 1 of 4 subscribers", Load(5, 1, 1, LARGE)),
)
"""The rows of deliveries per second from C."""


@dataclass(frozen=True)
class Peer:
    """Another system, with its client in C or Python."""

    title: str
    name: str
    is_python: bool = False

    def program(self) -> Command:
        """The command of a member; raises `Missing` if the client is not available."""
        if self.is_python:
            return [python_peer(self.name), BENCH / "publish_peer.py", self.name]
        return [c_peer(self.name, f"publish_{self.name}")]


def c_peers() -> list[Peer]:
    """NATS, Redis and ZeroMQ, in this order."""
    return [
        Peer(with_version("NATS", "nats"), "nats"),
        Peer(with_version("Redis", "redis"), "redis"),
        Peer(installed("ZeroMQ", "zeromq"), "zeromq"),
    ]


def python_peers() -> list[Peer]:
    """The brokers' clients for asyncio."""
    return [Peer(f"{name}-py {PYTHON_PEERS[name][1]}", name, is_python=True) for name in BROKERS]


def build_publish() -> None:
    """Builds the plain library unless it is given, and only this case's peers."""
    build_plain()
    build_available({peer.title: peer.program for peer in [*c_peers(), *python_peers()]})


def compare(
    load: Load,
    peers: Sequence[Peer],
    seconds: float,
    rounds: int,
    *,
    is_python: bool = False,
    with_reliable: bool = False,
    may_saturate: bool = True,
    wires: Mapping[str, Wire] | None = None,
) -> Samples:
    """Runs this library in turns with the peers. `wires` has one for each broker, and that of this library under ""."""
    groups: dict[object, Group] = {}

    def sample(program: Command, broker: str = "") -> Figures:
        if (key := tuple(program)) not in groups:
            groups[key] = stack.enter_context(closing(Group(load, seconds, broker, wires[broker] if wires else None)))
        figures = groups[key].measure(program)
        if not may_saturate:
            check_unsaturated(figures)
        return figures

    def own(build: Build, *mode: str) -> Figures:
        if is_python:
            return sample([*python_with_library("publish_peer.py", build), "gossip"])
        return sample([c_with_library("publish", build), *mode])

    def other(peer: Peer) -> Figures:
        return sample(peer.program(), peer.name if peer.name in BROKERS else "")

    contenders: dict[str, Callable[[], Figures]] = {}
    if with_reliable:
        contenders[RELIABLE] = each_build(RELIABLE, lambda build: own(build, "reliable"))[RELIABLE]
    contenders |= each_build("gossip", own, MODULE if is_python else LIBRARY)
    # Large pools would take too long.
    if FORMER_COMMIT and not is_python and load.members <= min(POOL_RATES):
        contenders[FORMER] = lambda: sample([c_with_former_library("publish", FORMER_COMMIT)])
    contenders |= {peer.title: partial(other, peer) for peer in peers}
    with ExitStack() as stack:
        return interleaved(contenders, rounds)


def publish(table: Table, options: Options) -> None:
    """publish and subscribe between processes"""
    peers = c_peers()
    rates(table, options, peers)
    encrypted_rate(table, options, [peer for peer in peers if peer.name in BROKERS])
    latencies(table, options, peers)
    from_asyncio(table, options)
    for members, pace in ({3: 200} if options.short else POOL_RATES).items():
        pool(table, options, [peer for peer in peers if peer.name in BROKERS], members, pace)
    add_notes(table)


def rates(table: Table, options: Options, peers: list[Peer]) -> None:
    """One publisher in a tight loop."""
    # In no time, a publisher makes 64 publications. They fit in its log, so a paused subscriber loses none.
    seconds = options.of(0.3, 0)
    for figure, load in RATES:
        samples = compare(load, peers, seconds, options.rounds(PAIRED_ROUNDS))
        for peer in peers:
            table.add(figure, rate("k/s", 1e-3), samples, "rate", peer.title)
            if load == Load(2, 1, 1):
                table.headline()
            elif load.wanting < load.members - 1 and peer.name in BROKERS:
                table.headline()
        for peer in peers:
            table.add(f"{figure}: CPU time", cost("µs", 1e6), samples, "cpu", peer.title)


def encrypted_rate(table: Table, options: Options, peers: list[Peer]) -> None:
    """The first of those loads with a key, beside brokers with TLS."""
    figure, load = RATES[0]
    wires = {name: Wire(is_encrypted=True) for name in ("", *BROKERS)}
    peers = [replace(peer, title=f"{peer.title} with TLS") for peer in peers]
    samples = compare(load, peers, options.of(0.3, 0), options.rounds(PAIRED_ROUNDS), wires=wires)
    for peer in peers:
        cipher = wires[peer.name].cipher()
        table.add(f"{figure}, encrypted", rate("k/s", 1e-3), samples, "rate", peer.title, settings=cipher)
        table.headline()


def latencies(table: Table, options: Options, peers: list[Peer]) -> None:
    """One publication in each millisecond."""
    for count, whom in ((1, "1 subscriber"), (4, "4 subscribers")):
        load, figure = Load(1 + count, 1, count, gap=0.001), f"a publication to {whom}: one way"
        samples = compare(load, peers, options.of(0.25, 0.02), options.rounds(PAIRED_ROUNDS), with_reliable=count == 1)
        for peer in peers:
            table.add(figure, duration(), samples, "latency", peer.title)
            if count == 1 and peer.name in BROKERS:
                table.headline()
        if count == 1:
            table.add(figure, duration(), samples, "latency", RELIABLE)


def from_asyncio(table: Table, options: Options) -> None:
    """The rates of small publications, and the latency."""
    peers = python_peers()
    for figure, load, unit, key in (
        ("publications to 1 subscriber", Load(2, 1, 1), rate("k/s", 1e-3), "rate"),
        ("publications to 4 subscribers", Load(5, 1, 4), rate("k/s", 1e-3), "rate"),
        # asyncio rounds a sleep up to whole milliseconds.
        ("a publication to 1 subscriber: one way", Load(2, 1, 1, gap=0.002), duration(), "latency"),
    ):
        samples = compare(load, peers, options.of(0.25, 0.02), options.rounds(HEADLINE_SAMPLES), is_python=True)
        for peer in peers:
            table.add(f"Python, asyncio: {figure}", unit, samples, key, peer.title)


def pool(table: Table, options: Options, peers: list[Peer], members: int, pace: int) -> None:
    """Members that all publish and subscribe, `pace` times a second in all, and then in a tight loop."""
    rounds = options.rounds(HEADLINE_SAMPLES)
    paced = Load(members, members, members, gap=members / pace)
    steady = compare(paced, peers, options.of(1, 0.05), rounds, may_saturate=options.short)
    flood = compare(Load(members, members, members), peers, options.of(0.2, 0.02), rounds)
    for figure, unit, samples, key in (
        ("steadily: CPU time per delivery", cost("µs", 1e6), steady, "cpu"),
        ("steadily: one way", duration(), steady, "latency"),
        ("steadily: one way, 99th percentile", duration(), steady, "tail"),
        ("steadily: memory per member", cost("MiB", 2**-20), steady, "memory"),
        ("at full speed: deliveries", rate("k/s", 1e-3), flood, "rate"),
        ("at full speed: memory per member", cost("MiB", 2**-20), flood, "memory"),
    ):
        for peer in peers:
            table.add(f"{members} members publish {figure}", unit, samples, key, peer.title)
            if (members, key) == (max(POOL_RATES), "cpu"):
                table.headline()


def add_notes(table: Table) -> None:
    """The conditions of the rows."""
    table.note(
        "Each publisher, subscriber and broker is a process, and all share the machine's CPUs. They use TCP on loopback, "
        "without encryption. The programs are in C, and publications have 100 bytes, unless the row says otherwise. "
        f"With a key, this library uses {OWN_CIPHER}. The "
        "data is random, except for a header of 24 bytes. A contender's samples in one row come from the same processes."
    )
    table.note(
        "Each subscriber's program gets every publication and checks its number. A gap, a repetition or the event "
        "*publications lost* would leave the row without a figure. A rate counts deliveries, until the last has arrived. CPU "
        "time is per delivery. CPU time and memory (PSS) include the broker. One way is the median time from the call until a "
        "subscriber's program has the publication. A single publisher then publishes 1,000 times a second, or 500 "
        "times with asyncio."
    )
    table.note(
        "Brokers drop publications or disconnect a subscriber that falls behind. So their publishers stay within "
        f"{WINDOW_BYTES >> 20} MiB of the slowest subscriber, whose progress they read from shared memory at almost no cost. "
        "This library and ZeroMQ (`XPUB` with `ZMQ_XPUB_NODROP`) use their own flow control, with queues of 4 MiB."
    )
    table.note(
        "NATS's clients buffer publications; for latencies, the C client sends at once. Redis's clients pipeline 64 KiB, "
        "in C with `CLIENT REPLY OFF`. redis-py parses with hiredis. All Python programs use asyncio's own loop."
    )
    table.note(
        "With 1 of 4 subscribers, the other three subscribe to another subject. All contenders filter before "
        "they send. With alternating subjects, the subscriber has two "
        "subscriptions, and one thread gets the publications of both in order."
    )
    table.note(
        "Where several members publish, each also subscribes, and gets its own publications too; one way leaves those out. "
        f"Steadily means {POOL_RATES[5]} publications a second in the whole pool, or {POOL_RATES[50]} with 50 members. "
        "They are evenly spaced, which leaves little to batch. "
        f"At full speed, all publishers together stay within {SHARED_WINDOW_BYTES >> 20} MiB of the slowest subscriber, also with this library."
    )

"""The simulation: nodes, their network, and virtual time."""

from collections.abc import Callable, Coroutine, Iterable, Mapping
from contextlib import suppress
from random import Random
from types import MappingProxyType, TracebackType
from typing import Any, Self, final

from .. import _core, aio
from .._pools.delegate import Delegate
from .._values.address import Seconds, name_of
from .._values.config import PoolConfig
from .._values.events import event
from .._values.types import MemberState
from ._clock import Clock
from ._errors import ViolationError
from ._loop import new_loop
from ._node import Main, MakeDelegate, Node
from ._task import CoroutineTask, Task, Timer
from ._values import Bounds, Detection, Heard, Quality, Report, Traffic, nanos

__all__ = ["Cut", "Simulation"]


@final
class Cut:
    """A network fault, which lasts until `heal()` or the end of its `with` block."""

    def __init__(self, core: _core.Simulation, number: int) -> None:
        self._core = core
        self._number = number

    def heal(self) -> None:
        """Repairs the network. Lost datagrams stay lost, and TCP retransmits."""
        self._core.heal(self._number)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        if error is None:
            return self.heal()
        # After a violation, `heal` would raise it a second time.
        with suppress(ViolationError):
            self.heal()


@final
class Simulation:
    """A virtual network of nodes that run the real protocol code.

    There are no threads, sockets or real clocks. Time passes only in `advance`, `run_until` and `wait`. With a release
    build, ten minutes of a hundred nodes take seconds. Ctrl-C stops between two events.

    The same seed gives exactly the same run, provided that your program doesn't depend on real time, on other random
    numbers than `random`, or on the order of a `set` of strings. The protocol's invariants are checked after each
    event, and a failure raises `ViolationError`.

    Use it in a `with` block. Every exception then gets a note on how to repeat the run, and the end of the block
    cancels the coroutines of `run` and `main`, and the tasks that they have started.
    """

    def __init__(self, seed: int = 0) -> None:
        if isinstance(seed, bool) or not isinstance(seed, int):
            raise TypeError(f"seed must be int, not {type(seed).__name__}")
        if not 0 <= seed < 1 << 64:
            raise ValueError(f"seed is {seed}, must be from 0 to 2**64 - 1")
        self._seed = seed
        self._random = Random(seed)
        self._clock = Clock(seed)
        self._core = self._clock.core
        self._loop = new_loop(self._clock, "the test")
        self._nodes: list[Node] = []
        self._by_name: dict[str, Node] = {}
        self._heard: list[Heard] = []

    @property
    def seed(self) -> int:
        """The seed of all random numbers."""
        return self._seed

    @property
    def random(self) -> Random:
        """Random numbers for the test, derived from the seed."""
        return self._random

    @property
    def nodes(self) -> Mapping[str, Node]:
        """All nodes by name, in the order of spawning, including those that are down."""
        return MappingProxyType(self._by_name)

    # Nodes and links

    def spawn(
        self,
        count: int = 1,
        config: PoolConfig | None = None,
        *,
        delegate: MakeDelegate | None = None,
        main: Main | None = None,
    ) -> list[Node]:
        """Starts `count` nodes, named `n000` and so on. The default configuration is `PoolConfig.lan(1)`.

        `delegate` and `main` are called with the node at each start and restart. `delegate` returns a `gossip.Delegate`
        or `gossip.aio.Delegate`. `main` is a coroutine function that runs in the node's process.
        """
        if isinstance(count, bool) or not isinstance(count, int):
            raise TypeError(f"count must be int, not {type(count).__name__}")
        if count < 1:
            raise ValueError(f"count is {count}, must be 1 or more")
        return [self.spawn_one("", config, delegate=delegate, main=main) for _ in range(count)]

    def spawn_one(
        self,
        name: str = "",
        config: PoolConfig | None = None,
        *,
        delegate: MakeDelegate | None = None,
        main: Main | None = None,
    ) -> Node:
        """Like `spawn`, but starts one node. The name defaults to that of the configuration, or to a number."""
        config = PoolConfig.lan(1) if config is None else config
        if delegate is not None and (isinstance(delegate, Delegate | aio.Delegate) or not callable(delegate)):
            raise TypeError("delegate must be a class or function that creates a Delegate for each node")
        if main is not None and not callable(main):
            raise TypeError(f"main must be a coroutine function, not {type(main).__name__}")
        index = len(self._nodes)
        name = name or config.name or f"n{index:03}"
        if name in self._by_name:
            raise ValueError(f"the name {name!r} is in use; choose another")
        if index >= NODES_MAX:
            raise ValueError(f"a simulation must have at most {NODES_MAX} nodes")
        node = Node(self, name, config, delegate, main)

        def start_host(hooks: list[str]) -> None:
            if index != len(self._nodes):
                raise RuntimeError(f"the delegate of {name} must not spawn a node while it is being created")
            self._core.spawn(name_of(name), config._spec(), hooks)
            self._clock.handlers.append(node._handle)
            self._nodes.append(node)
            self._by_name[name] = node

        node._start(start_host)
        return node

    def join_all(self, nodes: Iterable[Node] | None = None) -> list[Task[Any]]:
        """Makes all other nodes join through the first."""
        first, *others = self._nodes if nodes is None else nodes
        return [node.join([first]) for node in others]

    def set_quality(self, quality: Quality) -> None:
        """Sets the quality of all links, except those set by `set_quality_between`."""
        self._core.set_quality(quality._row())

    def set_quality_between(self, source: Node, target: Node, quality: Quality) -> None:
        """Sets the quality of the link from `source` to `target`."""
        self._core.set_quality_between(self._own(source), self._own(target), quality._row())

    # Network faults; `Node` has the faults of a process

    def partition(self, *groups: Iterable[Node]) -> Cut:
        """Splits the network between the groups. Nodes in no group can reach all others."""
        indexes = [[self._own(node) for node in group] for group in groups]
        if len(indexes) < 2:
            raise ValueError("a partition must have two or more groups")
        flat = [index for group in indexes for index in group]
        if len(set(flat)) < len(flat):
            raise ValueError("a node must not be in more than one group")
        return Cut(self._core, self._core.partition(indexes))

    def cut(self, source: Node, target: Node) -> Cut:
        """Blocks traffic from `source` to `target`, but not the reverse."""
        return Cut(self._core, self._core.cut(self._own(source), self._own(target)))

    def isolate(self, node: Node) -> Cut:
        """Disconnects a node. Unlike after a crash, connections to it time out instead of being refused."""
        return Cut(self._core, self._core.isolate(self._own(node)))

    # Time

    @property
    def now(self) -> float:
        """The virtual time, in seconds since the beginning."""
        return self._clock.now

    def advance(self, span: Seconds) -> None:
        """Advances virtual time by `span` seconds."""
        self._clock.run_to(self._core.now() + nanos(span, "span"))

    def run_until(
        self, condition: Callable[[], object] | Task[Any], limit: Seconds = 60.0, *, every: Seconds = 0.02
    ) -> float:
        """Advances time until a function returns true or a task is done, and returns the elapsed seconds.

        The condition is checked at intervals of `every`. Raises `UnreachedError` after `limit` seconds.
        """
        start = self._core.now()
        if not self._clock.run_until(_condition(condition), limit, every):
            seeds = sorted({seed for node in self._nodes for seed in node._unresolved()})
            hint = f"; these seeds are not nodes of the simulation: {', '.join(seeds)}" if seeds else ""
            raise self._clock.unreached(f"{condition!r} is still false after {limit} s{hint}")
        return (self._core.now() - start) / 1e9

    def run[T](self, coroutine: Coroutine[Any, Any, T], /) -> Task[T]:
        """Starts a coroutine in virtual time, and returns immediately. `wait` returns its result.

        It runs while the simulation advances, and `advance` raises its exception. It belongs to the test, so it
        survives crashes; `Node.run` starts a coroutine in a node's process.
        """
        return CoroutineTask(self._loop, coroutine)

    def wait[T](self, task: Coroutine[Any, Any, T], limit: Seconds = 60.0) -> T:
        """Advances time until a task or coroutine is done, and returns its result."""
        started = task if isinstance(task, Task) else self.run(task)
        self.run_until(started, limit)
        return started.result()

    def call_later(self, delay: Seconds, call: Callable[..., object], /, *args: Any) -> Timer:
        """Calls `call(*args)` after `delay` seconds, with a running event loop. It may be a coroutine function.

        The timer belongs to the test. For an application's timers, use `Node.call_later`.
        """
        return Timer(self._loop, delay, call, args)

    # Queries

    def converged(self) -> bool:
        """Whether every node's live members are exactly those that run and have not left."""
        return self._core.converged()

    def agreed(self) -> bool:
        """Whether the nodes have converged, have identical member records, and suspect no member."""
        return self._core.agreed()

    def state(self, observer: Node, subject: Node) -> MemberState | None:
        """Returns the state in which `observer` lists `subject`, or `None`."""
        state = self._core.state(self._own(observer), self._own(subject))
        return None if state is None else MemberState(state)

    def all_see(self, subject: Node, state: MemberState | None) -> bool:
        """Whether all other running nodes list `subject` in this state. `None` means that they don't list it."""
        return self._core.all_see(self._own(subject), None if state is None else MemberState(state))

    @property
    def heard(self) -> list[Heard]:
        """The events of all nodes in order, except `PingCompleted`, `MemberSuspected` and `BroadcastRoom`."""
        self._read_journal()
        return list(self._heard)

    def bounds(self, node: Node | None = None) -> Bounds:
        """Computes time limits for a cluster of this size, from the configuration of `node` or the first node."""
        if not self._nodes:
            raise ValueError("a simulation without nodes has no bounds; call spawn first")
        least, most, spread, detection, agreement = self._core.bounds(
            0 if node is None else self._own(node), len(self._nodes)
        )
        return Bounds(suspicion_min=least, suspicion_max=most, spread=spread, detection=detection, agreement=agreement)

    def report(self) -> Report:
        """Returns a summary of the run so far."""
        elapsed, uptime, events, fingerprint, crashes, suspicions, false_alarms, traffic = self._core.report()
        return Report(
            seed=self._seed,
            nodes=len(self._nodes),
            elapsed=elapsed,
            uptime=uptime,
            events=events,
            fingerprint=fingerprint,
            detections=tuple(Detection(self._nodes[index].name, at, tuple(after)) for index, at, after in crashes),
            suspicions=suspicions,
            false_alarms=false_alarms,
            traffic=Traffic(*traffic),
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        if error is not None:
            error.add_note(self._clock.where())
        for loop in (self._loop, *(node._loop for node in self._nodes)):
            loop.cancel(loop.mains)

    def __repr__(self) -> str:
        return f"<gossip.testing.Simulation seed={self._seed}, {len(self._nodes)} nodes, at {self.now:.6f} s>"

    def __reduce__(self) -> Any:
        raise TypeError("a Simulation cannot be pickled; run the same scenario with the same seed")

    # Helpers

    def _read_journal(self) -> None:
        for at, (hook, index, boot, args, _) in self._core.journal(len(self._heard)):
            node = self._nodes[index]
            heard = Heard(at / 1e9, node.name, event((hook, node.id, args, None)))
            self._heard.append(heard)
            node._heard.append((boot, heard))

    def _own(self, node: Node) -> int:
        if not isinstance(node, Node):
            raise TypeError(f"the argument must be a node of the simulation, not {type(node).__name__}")
        if node._sim is not self:
            raise ValueError(f"{node.name} must be a node of this simulation")
        return node._index


def _condition(condition: Callable[[], object] | Task[Any]) -> Callable[[], object]:
    if isinstance(condition, Task):
        return lambda: condition.done
    if not callable(condition):
        raise TypeError(f"a condition must be a function or a task, not {type(condition).__name__}")
    return condition


NODES_MAX = 65000

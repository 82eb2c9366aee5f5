"""A simulated host: its process, and what can happen to it."""

import logging
from collections.abc import Callable, Coroutine
from functools import partial
from importlib import import_module
from random import Random
from typing import TYPE_CHECKING, Any, final

from .. import aio
from .._base.log_records import get_logger, log
from .._pools.delegate import Delegate
from .._values.address import Seconds, name_of, seconds
from .._values.config import PoolConfig
from .._values.types import Member, Message
from ..errors import UnknownMemberError
from ._dispatcher import Answer, Dispatcher
from ._loop import new_loop
from ._pool import SimulatedPool
from ._request_server import Topics
from ._subscription import Messages
from ._task import CoroutineTask, Task, Timer
from ._values import Heard, Traffic

if TYPE_CHECKING:
    import gossip
else:
    # Only for annotations. `Simulation` imports this module, and the package may have another name.
    gossip = import_module(__package__.rpartition(".")[0])

__all__ = ["Main", "MakeDelegate", "Node"]


type MakeDelegate = Callable[[Node], Delegate | aio.Delegate]
type Main = Callable[[Node], Coroutine[Any, Any, object]]

MOVES_MAX = 200


@final
class Node(SimulatedPool):
    """A simulated host with one pool, created by `Simulation.spawn`.

    It is a `gossip.aio.Pool`, and `node.sync` is a `gossip.Pool`, so you can pass them to your application. Methods
    that take time start immediately and return a `Task`: await it, or pass it to `Simulation.wait`. Blocking methods
    of `node.sync` advance the simulation themselves, so only the test can call them, not a hook, timer or coroutine.
    """

    def __init__(
        self,
        sim: gossip.testing.Simulation,
        name: str,
        config: PoolConfig,
        make_delegate: MakeDelegate | None,
        main: Main | None,
    ) -> None:
        super().__init__(sim._clock, sim.nodes, name, config)
        self._sim = sim
        self._make_delegate = make_delegate
        self._main = main
        self._delegate: Delegate | aio.Delegate | None = None
        self._boot = 0
        self._moves = 0
        self._heard: list[tuple[int, Heard]] = []
        self._random = Random()

    @property
    def sim(self) -> gossip.testing.Simulation:
        """The simulation to which the node belongs."""
        return self._sim

    @property
    def delegate(self) -> Any:
        """The delegate of the current process."""
        return self._delegate

    @property
    def random(self) -> Random:
        """Random numbers for the application. They depend on the seed, and differ for each node and restart."""
        return self._random

    @property
    def is_up(self) -> bool:
        """Whether the pool is running. This includes a paused node."""
        return self._is_open

    @property
    def is_paused(self) -> bool:
        """Whether the process is paused."""
        return self._loop.is_paused

    def crash(self) -> None:
        """Ends the process so that only probes find out. Its host resets and refuses connections, so calls to it fail at once.

        Its state, connections and timers are lost, and its tasks are cancelled. For a silent host, use `power_off`.
        """
        self._check_up()
        self._end(self._clock.core.crash)

    def power_off(self) -> None:
        """Ends the process as a power cut does: like `crash`, but the host is silent until `restart`, so calls to it wait."""
        self._check_up()
        self._end(self._clock.core.power_off)

    def kill(self) -> None:
        """Ends the process as `SIGKILL` does: like `crash`, but the other members know within milliseconds."""
        self._check_up()
        self._end(self._clock.core.kill)

    def restart(self, *, elsewhere: bool = False) -> None:
        """Starts a new process, after killing the old one if necessary.

        It has the same name and configuration and a new delegate, and hasn't joined yet. With `elsewhere` it gets an
        address that no node has had.

        A coroutine that restarts its own node keeps running until it next waits, so its clean-up sees the new process.
        """
        if elsewhere and self._moves == MOVES_MAX:
            raise ValueError(f"{self.name} has used all {MOVES_MAX} of its addresses; spawn another node")
        self._moves += elsewhere
        self._end(self._clock.core.crash)
        self._start(partial(self._clock.core.restart, self._index, elsewhere))

    def pause(self) -> None:
        """Freezes the process until `resume`. Incoming traffic is queued, and timers are delayed."""
        self._check_up()
        self._clock.core.pause(self._index)
        self._loop.pause()

    def resume(self) -> None:
        """Continues a paused process. The timers that are due run before the hooks for the queued traffic."""
        self._check_up()
        self._clock.core.resume(self._index)
        self._loop.resume()

    def run[T](self, coroutine: Coroutine[Any, Any, T], /) -> Task[T]:
        """Starts a coroutine in the node's process, so that it pauses and crashes with the node."""
        return CoroutineTask(self._loop, coroutine)

    def call_later(self, delay: Seconds, call: Callable[..., object], /, *args: Any) -> Timer:
        """Calls `call(*args)` on the process's event loop after `delay` seconds. It may be a coroutine function.

        A pause delays the call, and a crash cancels it.
        """
        return Timer(self._loop, delay, call, args)

    def member(self, name: str, /) -> Member:
        """Returns the member with this name, or raises `UnknownMemberError`."""
        if (member := self.find(name)) is None:
            raise UnknownMemberError(f"{self.name} has no member {name!r}")
        return member

    @property
    def heard(self) -> list[Heard]:
        """The events of the current process, except `PingCompleted`, `MemberSuspected` and `BroadcastRoom`."""
        self._sim._read_journal()
        return [heard for boot, heard in self._heard if boot == self._boot]

    @property
    def messages(self) -> Messages:  # pyright: ignore[reportIncompatibleMethodOverride]
        """The list of messages that the current process has received. `messages()` subscribes to new ones."""
        return Messages([heard.event for heard in self.heard if isinstance(heard.event, Message)], super().messages)

    @property
    def counters(self) -> dict[str, int]:
        """All counters and gauges of the protocol, by name."""
        return dict(self._pool.counters())

    @property
    def traffic(self) -> Traffic:
        """The traffic that the node has sent, including before restarts."""
        return Traffic(*self._clock.core.traffic(self._index))

    def __repr__(self) -> str:
        state = "down" if not self.is_up else "paused" if self.is_paused else "up"
        return f"<gossip.testing.Node {self.name} {state}>"

    def _start(self, start_host: Callable[[list[str]], None]) -> None:
        """Creates the next process, and calls `start_host` with the hooks of its delegate."""
        self._boot += 1
        self._random = Random(name_of(f"{self._clock.seed}/{self.name}/{self._boot}"))
        self._loop = new_loop(self._clock, self.name)
        self._topics = Topics(self._pool, self._loop)
        self._is_open = True
        try:
            with self._loop.entered():
                self._delegate = None if self._make_delegate is None else self._make_delegate(self)
            self._caller = self._sync._caller = self._hooks = Dispatcher(self._loop, self.id, self._delegate, self.name)
            start_host(self._hooks.hooks)
            self._topics.start()
        except BaseException:
            self._boot, self._is_open = self._boot - 1, False
            self._loop.close()
            raise
        if self.config.seeds:
            # Not now: the test may be about to spawn the seeds.
            self._clock.due.append(self._log_unresolved)
        if self._main is not None:
            self.call_later(0, self._run_main, self._main)

    def _run_main(self, main: Main) -> None:
        # A timer would ignore a `Task`, and so its exception.
        if isinstance(coroutine := main(self), Coroutine):
            self.run(coroutine)

    def _end(self, how: Callable[[int], None]) -> None:
        with self._publications.ending():
            self._host.stop(partial(how, self._index), f"{self.name} crashed before the task was done")
        self._is_open = False
        self._topics.stop()
        self._loop.close()

    def _handle(self, hook: str, boot: int, args: tuple[Any, ...], ask: int | None) -> None:
        if hook == "readable":
            self._readers.wake()
        elif hook == "published":
            self._publications.wake(args[0])
        elif hook == "request" and boot == self._boot:
            self._loop.execute("a handler", partial(self._topics.deliver, *args))
        elif boot == self._boot:
            timeout = seconds(self.config.query_timeout)
            answer = None if ask is None else Answer(self._clock, (self._index, boot, ask), timeout)
            self._loop.execute(hook, partial(self._hooks.serve, (hook, self.id, args, answer)))

    def _unresolved(self) -> list[str]:
        """The configured seeds that are neither an IP address nor the name of a node."""
        return list(self._resolve_all(map(str, self.config.seeds))[1]) if self.is_up else []

    def _log_unresolved(self) -> None:
        for seed in self._unresolved():
            reason = "is neither an IP address nor a node of the simulation; check its spelling"
            logger, text = get_logger(f"gossip.pool.{self.id}"), f"{self.name}: the seed {seed!r} {reason}"
            log(logger, logging.WARNING, "a seed is unknown", text, node=self.name, pool_id=self.id, seed=seed)

"""`gossip demo`: runs a cluster on loopback with a process for each member."""

import argparse
import asyncio
import itertools
import shlex
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

from gossip import Config, GossipError, UnknownMemberError

from ..config.control_socket import NoControlSocket, open_control
from ..config.settings import Settings
from ..daemon.agent import Agent
from ..output.lines import Lines
from ..output.terminal import has_colour, paint
from ..state import Event, endpoint
from ..status import FAILED, USAGE, Failure
from .demo_member import NAMES, ROLES, TOPIC, MemberProcess, Service, pool_of, register

__all__ = ["run"]

PATIENCE = 20.0
SLOW_PAUSES = 6
"""For how many pauses a member is slow, so that there is time to look at it."""
WATCHES = 4
"""The number of members to which a node keeps a watch."""
COMMANDS = (
    "gossip members",
    "gossip map",
    "gossip topics",
    f"gossip request {NAMES[1]} {TOPIC} you",
    f"gossip explain {NAMES[1]}",
)


def run(arguments: argparse.Namespace) -> int:
    """Plays until Ctrl-C, or once."""
    # The demo's own messages aren't secret.
    lines = Lines(arguments.json, message_text="always")
    try:
        with _control_socket() as control:
            return asyncio.run(_play(arguments, lines, control))
    finally:
        lines.close()


@contextmanager
def _control_socket() -> Iterator[str]:
    """A path in a temporary folder, or "off" if there is none that can hold a socket.

    In the usual folder, commands that are meant for a real agent on this machine would find the demo.
    """
    with ExitStack() as stack:
        try:
            path = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gossip-"))) / "demo.sock"
            open_control(path).close()
            control = str(path)
        except (OSError, NoControlSocket):
            control = "off"
        yield control


async def _play(arguments: argparse.Namespace, lines: Lines, control: str) -> int:
    try:
        config = Config(name=NAMES[0], bind_addr="127.0.0.1", bind_port=arguments.port)
    except GossipError as error:
        raise Failure(str(error), USAGE) from None
    settings = Settings(config, (pool_of(0),), control=control, json=arguments.json)
    agent = Agent(settings, lines, lambda: settings, is_demo=True)
    running = asyncio.create_task(agent.run())
    started = asyncio.create_task(agent.started.wait())
    await asyncio.wait([running, started], return_when=asyncio.FIRST_COMPLETED)
    if running.done():
        started.cancel()
        return await running
    say = _Narrator(arguments.json)
    cluster = Cluster(agent, arguments.nodes, say, 0.0 if arguments.once else 2.5, control)
    scene = asyncio.create_task(asyncio.to_thread(cluster.play, arguments.once))
    await asyncio.wait([running, scene], return_when=asyncio.FIRST_COMPLETED)
    agent.stop()
    status = await running
    seen = await scene
    await asyncio.to_thread(cluster.close)
    return status if seen else FAILED


class _Narrator:
    """Announces each step on standard error."""

    def __init__(self, quiet: bool) -> None:
        self._quiet = quiet

    def __call__(self, text: str) -> None:
        if not self._quiet:
            time.sleep(0.05)
            print(paint(f"-- {text}", "strong", has_colour(sys.stderr)), file=sys.stderr, flush=True)


class _EndedByUser(Exception):
    """The member whose turn it is has ended, and the demo did not end it."""


class Cluster:
    """The other members, and what they do."""

    def __init__(self, agent: Agent, size: int, say: Callable[[str], None], pause: float, control: str) -> None:
        self._agent = agent
        self._control = control
        self._first = agent.view.node
        self._heard: set[str] = set()
        agent.view.listeners.append(self._hear)
        self._size = size
        self._say = say
        self._pause = pause
        self._members: dict[int, MemberProcess] = {}
        self._ports: dict[int, int] = {}
        self._turn: int | None = None

    @property
    def ending(self) -> bool:
        """True from the moment of Ctrl-C. The first node's calls begin to fail long before the agent has ended."""
        return self._agent.is_stopping

    def play(self, once: bool) -> bool:
        """Repeats the demo. Returns false if an expected change did not happen in time."""
        try:
            return self._play(once)
        except (GossipError, OSError) as error:
            # Errors are expected after Ctrl-C, which closes the first node.
            if not self.ending:
                self._say(f"the demo failed: {str(error) or type(error).__name__}")
            return self.ending

    def _play(self, once: bool) -> bool:
        assert self._agent.link
        self._say(f"dashboard: {self._agent.link.with_token} (press Ctrl-C to stop)")
        entries = self._first.pool(1).map
        entries["flags/dark-mode"] = b"on"
        entries["limits/requests-per-second"] = b"500"
        register(self._first.pool(1), 0, self._first.address)
        Service(self._first.pool(1))
        if not all(self._start(number) for number in range(1, self._size)):
            return self.ending
        if self._control != "off":
            commands = [f"export GOSSIP_AGENT={shlex.quote(self._control)}", *COMMANDS]
            self._say("\n     ".join(["try these in another terminal:", *commands]))
        for round in itertools.count():
            try:
                if not self._round(round):
                    return self.ending
            except _EndedByUser as name:
                self._say(f"{name} was ended from outside the demo")
            self._turn = None
            if once or self.ending:
                break
            if not self._restart_ended():
                return self.ending
        return True

    def _restart_ended(self) -> bool:
        """Starts the member that has left, and those that the user has killed."""
        for number in range(1, self._size):
            if number in self._members and not self._members[number].has_ended:
                continue
            self._rest(f"{NAMES[number]} comes back")
            if not self._start(number):
                return False
        return True

    def _round(self, round: int) -> bool:
        """One member broadcasts, slows down, crashes, returns, writes to the map, changes its metadata and leaves."""
        number = self._turn = 1 + round % (self._size - 1)
        name, pool = NAMES[number], self._first.pool(1)
        self._rest(f"{name} sends a message to all members")
        text = f"hello from {name}, round {round + 1}"
        self._members[number].tell("broadcast", text)
        self._wait(partial(self._heard.__contains__, text), 2.0)
        self._rest(f"{name} becomes slow, and answers its requests too late: see gossip topics")
        self._members[number].tell("slow", "")
        # A crash is noticed at once only through a watch, which opens a moment after the join.
        self._wait(lambda: pool.stats().counters["watches"] >= min(self._size - 1, WATCHES), 5.0)
        self._rest(f"{name} crashes: kill -9 {self._members[number].pid}", SLOW_PAUSES)
        killed = time.monotonic()
        self._members.pop(number).kill()
        if not self._is_gone(number):
            return False
        self._say(f"{NAMES[0]} has declared {name} dead after {(time.monotonic() - killed) * 1000:.0f} ms")
        self._rest(f"{name} comes back")
        if not self._start(number):
            return False
        self._rest(f"{name} writes to the shared map")
        self._members[number].tell("banner", text)
        self._wait(lambda: pool.map.get("banner") == text.encode(), 2.0)
        self._rest(f"{name} has new metadata")
        self._members[number].tell("meta", f"role={ROLES[round % 4]} round={round + 1}")
        self._rest(f"{name} leaves")
        self._members.pop(number).leave(PATIENCE)
        return self._is_gone(number)

    def close(self) -> None:
        """Ends all members except the first."""
        for member in self._members.values():
            member.kill()

    def _start(self, number: int) -> bool:
        """Starts a member, and waits until it has joined."""
        if self.ending:
            return False
        if former := self._members.get(number):
            former.kill()
        # Reuse the port, because a name that returns at another address is checked first.
        process = MemberProcess(number, self._ports.get(number, 0), endpoint(self._first.address))
        self._members[number] = process
        pool, name = self._first.pool(1), NAMES[number]
        if not self._wait(lambda: name in pool or process.was_killed):
            if not self.ending:
                self._say(f"{name} has not joined after {PATIENCE:g} s")
            return False
        with suppress(UnknownMemberError):
            self._ports[number] = pool.member(name).port
        return True

    def _rest(self, next_text: str, pauses: int = 1) -> None:
        deadline = time.monotonic() + self._pause * pauses
        while not self.ending:
            if self._turn in self._members and self._members[self._turn].has_ended:
                raise _EndedByUser(NAMES[self._turn])
            if time.monotonic() >= deadline:
                break
            time.sleep(0.1)
        if not self.ending:
            self._say(next_text)

    def _hear(self, event: Event) -> None:
        if event["event"] == "message":
            self._heard.add(event["text"])

    def _is_gone(self, number: int) -> bool:
        pool, name = self._first.pool(1), NAMES[number]
        if not (is_gone := self._wait(lambda: name not in pool)) and not self.ending:
            self._say(f"{name} is still a member after {PATIENCE:g} s")
        return is_gone

    def _wait(self, condition: Callable[[], bool], seconds: float = PATIENCE) -> bool:
        deadline = time.monotonic() + seconds
        while not condition():
            if self.ending or time.monotonic() > deadline:
                return False
            time.sleep(0.005)
        return True

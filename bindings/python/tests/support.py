"""What the tests share: fast pools, free ports, a delegate that remembers."""

# Many tests start programs that import this module, and those don't need pytest (PEP 810).
__lazy_modules__ = ["pytest", "tiers"]

import importlib
import os
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import gossip
import pytest
from rig.paths import ROOT as ROOT
from rig.waiting import DEADLINE as DEADLINE
from rig.waiting import eventually as eventually
from tiers import defer

TESTS = Path(__file__).parent
PACKAGE = TESTS.parent

# For a program that imports the package, this module or the rig.
PYTHONPATH = os.pathsep.join(map(str, [PACKAGE / "src", TESTS, ROOT / "tests"]))

FAST = {
    "probe_interval": 0.2,
    "probe_timeout": 0.1,
    "gossip_interval": 0.02,
    "suspicion_mult": 2,
    "suspicion_max_timeout_mult": 2,
    "push_pull_interval": 1.0,
}


def need(name: str) -> Any:
    """Imports an optional package, which makes the test one of .ci/run. Without the package, it is skipped."""
    defer()
    try:
        return importlib.import_module(name)
    except ImportError as error:
        if os.environ.get("CI") == "true":
            pytest.fail(f"{name} is not installed: {error}")
        return pytest.skip(f"{name} is not installed")


def config(name: str, **changes: Any) -> gossip.Config:
    """A node on loopback, on a free port."""
    return gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0, **changes)


def pool_config(id: int = 1, **changes: Any) -> gossip.PoolConfig:
    """A pool whose protocol runs fast."""
    return gossip.PoolConfig.local(id, **{**FAST, **changes})


def seed(node: gossip.Gossip) -> tuple[str, int]:
    """Where to join a node."""
    return node.address


def bound() -> tuple[socket.socket, socket.socket]:
    """A TCP and a UDP socket of one free port."""
    while True:
        tcp = socket.create_server(("127.0.0.1", 0))
        udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        try:
            udp.bind(tcp.getsockname())
        except OSError:
            tcp.close()
            udp.close()
            continue
        return tcp, udp


@contextmanager
def reserved_port() -> Iterator[int]:
    """A port that is free on all addresses, for a node that binds it by number. It refuses connections until then.

    A TCP socket holds the port without listening. So the kernel doesn't choose it for another TCP socket, but a node
    can bind it with SO_REUSEADDR (socket(7)).
    """
    family = socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET
    while True:
        with socket.socket(family) as tcp, socket.socket(family, socket.SOCK_DGRAM) as udp:
            if family == socket.AF_INET6:
                for both_families in (tcp, udp):
                    both_families.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
            tcp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            tcp.bind(("", 0))
            try:
                udp.bind(tcp.getsockname())
            except OSError:
                continue
            udp.close()
            yield tcp.getsockname()[1]
            return


class Recorder(gossip.Delegate):
    """Remembers every call; `wait_for` waits for one."""

    def __init__(self) -> None:
        self.calls: list[tuple[str, tuple[Any, ...]]] = []
        self.threads: set[threading.Thread] = set()
        self.news = threading.Condition()

    def _note(self, hook: str, *args: Any) -> None:
        with self.news:
            self.calls.append((hook, args))
            self.threads.add(threading.current_thread())
            self.news.notify_all()

    def wait_for(self, hook: str, matches: Callable[..., object] = lambda *args: True) -> tuple[Any, ...]:
        """The arguments of the first matching call, which may be yet to come."""

        def found() -> list[tuple[Any, ...]]:
            return [args for name, args in self.calls if name == hook and matches(*args)]

        with self.news:
            calls = self.news.wait_for(found, DEADLINE)
        assert calls, f"no {hook} came, only {self.calls}"
        return calls[0]

    def named(self, hook: str, name: str) -> gossip.Member:
        """The member of that name for which the hook was called."""
        member: gossip.Member = self.wait_for(hook, lambda member: member.name == name)[0]
        return member

    def notify_join(self, member: gossip.Member) -> None:
        self._note("notify_join", member)

    def notify_leave(self, member: gossip.Member) -> None:
        self._note("notify_leave", member)

    def notify_update(self, member: gossip.Member) -> None:
        self._note("notify_update", member)

    def notify_conflict(self, existing: gossip.Member, other: gossip.Member) -> None:
        self._note("notify_conflict", existing, other)

    def notify_msg(self, message: gossip.Message) -> None:
        self._note("notify_msg", message)

    def merge_remote_state(self, state: bytes, join: bool) -> None:
        self._note("merge_remote_state", state, join)

    def notify_ping_complete(self, member: gossip.Member, rtt: float, payload: bytes) -> None:
        self._note("notify_ping_complete", member, rtt, payload)

"""A backend without a free file descriptor learns nothing about its host, an agent or a firewall."""

import errno
import socket
from collections.abc import Callable
from contextlib import closing
from typing import NoReturn
from unittest.mock import MagicMock

import pytest
from gossip.contrib import _seed_port
from gossip.contrib._firewall import _accepts
from gossip.contrib._port_claim import is_claimed
from gossip.contrib._seed_addresses import is_this_host, resolve, source_towards
from support import DEADLINE, reserved_port

CHECKS: dict[str, Callable[[int], object]] = {
    "address": lambda _: is_this_host("127.0.0.1"),
    "route": lambda port: source_towards("127.0.0.1", port),
    "claim": is_claimed,
    "firewall": lambda port: _accepts("127.0.0.1", port),
}


@pytest.mark.parametrize(
    ("check", "answer"), [("address", True), ("route", "127.0.0.1"), ("claim", False), ("firewall", False)]
)
def test_a_check_has_no_answer_without_a_socket(check: str, answer: object, monkeypatch: pytest.MonkeyPatch) -> None:
    def no_socket(*_: object) -> NoReturn:
        raise OSError(errno.EMFILE, "Too many open files")

    with reserved_port() as port:
        assert CHECKS[check](port) == answer

        with monkeypatch.context() as patch:
            patch.setattr(socket, "socket", no_socket)
            with pytest.raises(OSError, match="Too many open files"):
                CHECKS[check](port)


@pytest.mark.parametrize(
    ("check", "call", "code"), [("address", "bind", errno.EADDRINUSE), ("route", "connect", errno.EAGAIN)]
)
def test_a_check_has_no_answer_without_a_port(
    check: str, call: str, code: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    def no_port(*_: object) -> NoReturn:
        raise OSError(code, "no free port")

    monkeypatch.setattr(socket.socket, call, no_port)

    with pytest.raises(OSError, match="no free port"):
        CHECKS[check](1)


def fail_first_lookup(monkeypatch: pytest.MonkeyPatch, error: OSError) -> None:
    """Afterwards every name resolves to 127.0.0.1."""
    errors, look_up = [error], socket.getaddrinfo

    def getaddrinfo(*_: object, **__: object) -> object:
        if errors:
            raise errors.pop()
        return look_up("127.0.0.1", None)

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)


def test_an_unknown_name_is_an_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    fail_first_lookup(monkeypatch, socket.gaierror(socket.EAI_NONAME, "unknown"))

    assert resolve(["seed.invalid"]) == set()


def test_a_lookup_has_no_answer_without_a_file_descriptor(monkeypatch: pytest.MonkeyPatch) -> None:
    fail_first_lookup(monkeypatch, OSError(errno.EMFILE, "Too many open files"))

    with pytest.raises(OSError, match="Too many open files"):
        resolve(["seed.invalid"])


def test_a_worker_repeats_a_lookup_of_its_seeds_that_had_no_file_descriptor(monkeypatch: pytest.MonkeyPatch) -> None:
    settings, node = MagicMock(), MagicMock(addresses=[("192.0.2.1", 1)])
    settings.seed_hosts.return_value = ["seed.invalid"]
    monkeypatch.setattr(_seed_port, "watch_firewalls", lambda *_: None)
    fail_first_lookup(monkeypatch, OSError(errno.EMFILE, "Too many open files"))

    with closing(_seed_port.SeedPort(settings, node, MagicMock(), is_stand_in=False)) as port:
        assert port.tried.wait(DEADLINE)

        node._core.use_seed_port.assert_called_once_with(["192.0.2.1", "127.0.0.1"])

"""A backend without a free file descriptor learns nothing about its host, an agent or a firewall."""

import errno
import socket
from collections.abc import Callable
from typing import NoReturn

import pytest
from gossip.contrib._firewall import _accepts
from gossip.contrib._port_claim import is_claimed
from gossip.contrib._seed_addresses import is_this_host, source_towards
from support import reserved_port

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

"""Settings that an operator or a configuration file gives as text."""

from base64 import b64encode

import gossip
import pytest

from .hosts import Host, host

__all__ = ["host"]

NEW, OLD = bytes([1] * 32), bytes([2] * 16)
TEXT = f"{b64encode(NEW).decode()}, {b64encode(OLD).decode()}\r\n"


def test_keys_as_text_equal_the_raw_keys(host: Host) -> None:
    with gossip.connect("shop", keys=TEXT) as pool:
        assert list(pool.config.keys) == [NEW, OLD]
    assert list(gossip.connect_config("shop", keys=[NEW, OLD])[1].keys) == [NEW, OLD]


@pytest.mark.parametrize("text", [TEXT[:30], f",{TEXT}"], ids=["cut short", "first key missing"])
def test_invalid_text_is_refused_without_showing_a_key(host: Host, text: str) -> None:
    with pytest.raises(gossip.ConfigError, match="in key 1") as raised:
        gossip.connect_config("shop", keys=text)

    assert TEXT[:8] not in str(raised.value)


def test_an_operator_raises_the_log_level_with_a_variable(host: Host) -> None:
    with gossip.connect("shop"):
        host.set(GOSSIP_LOG_LEVEL="debug")
        program = host.script("with pool: pool.wait_for(2)")

        assert program.end() == 0
    assert "member joined" in program.output and "is ignored" not in program.output

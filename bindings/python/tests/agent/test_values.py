"""The agent reads values with the core's parser."""

from pathlib import Path

import pytest
from cli import run_here
from gossip_agent.cli.parser import parse
from gossip_agent.config.settings import load


@pytest.mark.parametrize(
    ("key", "expected", "texts"),
    [
        (
            "tcp_timeout",
            90,
            ["90", "90.0", "9e1", "+90", "90 s", "90S", "1.5min", "1.5m", "1m30s", "90_000ms", "\uff19\uff10s"],
        ),
        ("udp_buffer_size", 2048, ["2048", "+2048", "2KiB", "\ufeff2 kib\r"]),
        ("crash_detection", False, ["false", "False", "off", "no", "0"]),
    ],
)
def test_spellings_of_one_value(key: str, expected: float, texts: list[str]) -> None:
    for text in texts:
        settings = load(parse(["agent", "--pool", f"1,{key}={text}"]), {})
        assert (getattr(settings.pools[0], key), settings.warnings) == (expected, []), text


@pytest.mark.parametrize(("text", "level"), [("warn", "warning"), ("OFF", "off"), ("trace", "trace")])
def test_the_log_levels_of_c(text: str, level: str) -> None:
    assert load(parse(["agent", "--log-level", text]), {}).log_level == level
    assert load(parse(["agent"]), {"GOSSIP_LOG_LEVEL": text}).log_level == level


@pytest.mark.parametrize("command", [["doctor", "a"], ["keys", "rotate"], ["call", "a", "b"]])
def test_a_timeout_may_have_a_unit(command: list[str]) -> None:
    assert [parse([*command, "--timeout", text]).timeout for text in ("0.5", "500ms")] == [0.5, 0.5]


@pytest.mark.parametrize(
    "setting", ["tcp_timeout=5M", "tcp_timeout=\udcff", "max_members=1KiB", "cidrs_allowed=\ufeff"]
)
def test_an_unclear_value_is_refused(tmp_path: Path, setting: str) -> None:
    done = run_here(tmp_path, "agent", "--check", "--pool", f"1,{setting}")

    assert done.returncode == 2 and done.stderr.startswith(f"gossip: {setting.partition('=')[0]} of --pool")

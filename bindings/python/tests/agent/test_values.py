"""The agent reads values with the core's parser."""

import json
from pathlib import Path

import gossip
import pytest
from cli import run
from conftest import MakeNode

from .effects import changed_by, levels_printed, start, warnings_of
from .fakes import fake_agent, refuse


@pytest.mark.parametrize(
    ("key", "expected", "texts"),
    [
        (
            "tcp_timeout",
            "90",
            ["90", "90.0", "9e1", "+90", "90 s", "90S", "1.5min", "1.5m", "1m30s", "90_000ms", "\uff19\uff10s"],
        ),
        ("udp_buffer_size", "2048", ["2048", "+2048", "2KiB", "\ufeff2 kib\r"]),
        ("crash_detection", "false", ["false", "False", "off", "no", "0"]),
    ],
)
def test_spellings_of_one_value(tmp_path: Path, key: str, expected: str, texts: list[str]) -> None:
    def configuration(line: str) -> str:
        return f"[[pool]]\nid = 1\n{line}\n"

    (file := tmp_path / "agent.toml").write_text(configuration(f"{key} = {expected}"))
    a = start(tmp_path, "--config", str(file))

    assert changed_by(a, file, configuration("")) == [f"{key} of pool 1"]
    for text in texts:
        assert changed_by(a, file, configuration(f"{key} = {json.dumps(text)}")) == [], text
    assert warnings_of(tmp_path, *(f"--pool={id},{key}={text}" for id, text in enumerate(texts, 1))) == []


@pytest.mark.parametrize(
    ("text", "lowest"), [("warn", "warning"), ("OFF", None), ("INFO", "info"), ("Debug", "debug"), ("trace", "debug")]
)
def test_the_log_levels_of_c_in_any_case(tmp_path: Path, make_node: MakeNode, text: str, lowest: str | None) -> None:
    seed = make_node("seed").register_pool(gossip.PoolConfig.lan(1, suspicion_mult=100))

    by_option = levels_printed(tmp_path, seed, "--name", "a", "--log-level", text)
    by_variable = levels_printed(tmp_path, seed, "--name", "b", GOSSIP_LOG_LEVEL=text)

    for levels in (by_option, by_variable):
        assert next((level for level in ("debug", "info", "warning", "error") if level in levels), None) == lowest


@pytest.mark.parametrize("command", [["doctor", "a"], ["keys", "rotate"], ["call", "a", "b"]])
def test_a_timeout_may_have_a_unit(tmp_path: Path, command: list[str]) -> None:
    with fake_agent(refuse) as fake:
        for text in ("0.5", "500ms"):
            run(tmp_path, *command, "--timeout", text, "--agent", fake.address)

    assert [body["timeout"] for _, body in fake.requests] == [0.5, 0.5]


@pytest.mark.parametrize(
    "setting", ["tcp_timeout=5M", "tcp_timeout=\udcff", "max_members=1KiB", "cidrs_allowed=\ufeff"]
)
def test_an_unclear_value_is_refused(tmp_path: Path, setting: str) -> None:
    done = run(tmp_path, "agent", "--check", "--pool", f"1,{setting}")

    assert done.returncode == 2 and done.stderr.startswith(f"gossip: {setting.partition('=')[0]} of --pool")

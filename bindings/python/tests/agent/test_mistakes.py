"""A mistake in the agent's settings gets one line, and a setting that it accepts takes effect."""

import signal
import socket
from pathlib import Path

import pytest
from cli import DONE, FAST_POOL, USAGE, StartAgent, environment, run
from gossip._values.config import CONFIG_KEYS, POOL_KEYS
from rig.process import Process

from .effects import changed_by, ready_timeout_of, start, warnings_of
from .test_cli import PYTHON_ENTRANCES


def configured(folder: Path, text: str) -> dict[str, str]:
    """Writes a configuration file, and returns the variable that names it."""
    (file := folder / "agent.toml").write_text(text)
    return {"GOSSIP_CONFIG": str(file)}


TABLES = {
    "[node]": [*(key.name for key in CONFIG_KEYS), "leave_timeout"],
    "[agent]": "http http_port token_file read_token_file control json log_level message_text ready_timeout".split(),
    "[[pool]]": [*(key.name for key in POOL_KEYS), "id", "preset"],
}
DAMAGED = {
    "digits": "threads = " + "9" * 5000,
    "hexadecimal": "threads = 0x" + "f" * 5000,
    "beyond a float": "sniff_timeout = " + "9" * 400,
    "brackets": "name = " + "[" * 2000,
    "braces": "name = " + "{a = " * 2000,
    "dots": "name" + ".a" * 900 + " = 1",
    "many dots": "name" + ".a" * 400_000 + " = 1",
    "a line in a key": 'x = {"at line 9" = 1, "at line 9" = 2}',
}


@pytest.mark.parametrize("damage", DAMAGED)
def test_a_damaged_file_gets_one_line(tmp_path: Path, damage: str) -> None:
    (file := tmp_path / "agent.toml").write_text(f"[node]\n{DAMAGED[damage]}\n")

    done = run(tmp_path, "agent", "--check", "--config", str(file))

    assert done.returncode == 2 and done.stderr.count("\n") == 1 and str(file) in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    "value", ["-1", "inf", "nan", "true", "[[1]]", "{a = 1}", "1979-05-27", '"~\\u0000"', '"1e999"']
)
def test_no_value_of_any_setting_causes_a_crash(tmp_path: Path, value: str) -> None:
    refused = 0
    for table, names in TABLES.items():
        for name in names:
            id = "id = 1" if table == "[[pool]]" and name != "id" else ""
            done = run(tmp_path, "agent", "--check", **configured(tmp_path, f"{table}\n{id}\n{name} = {value}\n"))
            assert done.returncode in (DONE, USAGE), (name, done.stderr)
            refused += done.returncode == USAGE
    assert refused > 20


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        ("join_members", "'seeds'"),
        ("retry_join", "'seeds'"),
        ("ProbeInterval", "'probe_interval'"),
        ("probe-timeout", "'probe_timeout'"),
        ("tcp_timeout_ms", "'tcp_timeout'"),
        ("tpc_timeout", "'tcp_timeout'"),
        ("max_member", "'max_members'"),
        ("lebel", "'label'"),
        ("SecretKey", "'key_file'"),
        ("BindPort", "'bind_port' in [node]"),
        *(
            (name, None)
            for name in ("num_members", "udp_timeout", "leave_interval", "max_size", "reset", "gossip_port")
        ),
    ],
)
def test_a_hint_names_only_the_setting_that_is_meant(tmp_path: Path, name: str, hint: str | None) -> None:
    done = run(tmp_path, "agent", "--check", **configured(tmp_path, f"[[pool]]\nid = 1\n{name} = 1\n"))

    assert done.returncode == USAGE
    assert done.stderr.endswith(f"did you mean {hint}?\n" if hint else f"has no setting {name!r}\n")


def test_a_pool_waits_for_its_own_ready_timeout(agent: StartAgent) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        seed = f"127.0.0.1:{closed.getsockname()[1]}"
        a = agent("a", "--seed", seed, pool=f"{FAST_POOL},ready_timeout=100ms", GOSSIP_READY_TIMEOUT="1h")

        assert a.warning("pool 1 counts as ready after 0.1 s")


def test_a_setting_without_an_effect_gets_a_warning(tmp_path: Path) -> None:
    file, overriding = configured(tmp_path, '[[pool]]\nid = 1\nready_timeout = "10m"\n'), ("--ready-timeout", "1m0s")

    assert (ready_timeout_of(tmp_path, **file), warnings_of(tmp_path, **file)) == (600, [])
    assert ready_timeout_of(tmp_path, *overriding, **file) == 60
    assert warnings_of(tmp_path, *overriding, **file) == [
        "ready_timeout of pool 1 has no effect, because --ready-timeout overrides it"
    ]
    assert "limited to 24 h" in warnings_of(tmp_path, "--ready-timeout", "25h", **file)[-1]
    changed = changed_by(start(tmp_path, **file), tmp_path / "agent.toml", "[agent]\nready_timeout = 60\n")
    assert "ready_timeout" in changed
    assert "packet_queue has no effect" in warnings_of(tmp_path, **configured(tmp_path, "[node]\npacket_queue = 1"))[0]


def test_the_log_level_applies_to_the_warnings_of_the_agent(agent: StartAgent) -> None:
    a = agent("a", "--log-level", "error", "--set", "packet_queue=1")
    assert a.stop(signal.SIGINT) == 0

    a.event("leaving")
    assert "log" not in [event["event"] for event in a.seen]


@pytest.mark.slow
def test_commands_read_durations_and_name_the_checks_without_a_result(agent: StartAgent) -> None:
    a = agent("a", pool=f"{FAST_POOL},map_size=1MiB")

    assert a.command("set", key="k", data="", ttl="1h30m")["ttl"] == 5400
    found = a.command("doctor", to=agent("b").address, timeout="0m15s")
    assert "these checks gave no result: " in found["findings"]["healthy"]
    status, error = a.post("doctor", to="a", timeout="1m")
    assert status == 409 and "timeout is '1m', must be" in error


SIGNAL_AT_IMPORT = """
import os, sys

signals = [{number}]

def before(event, arguments):
    if event == "import" and arguments[0].endswith("_core") and signals:
        os.kill(os.getpid(), signals.pop())

sys.addaudithook(before)
"""


@pytest.mark.slow
@pytest.mark.parametrize("entrance", PYTHON_ENTRANCES)
@pytest.mark.parametrize(("number", "status"), [(signal.SIGHUP, 0), (signal.SIGTERM, 0), (signal.SIGINT, 130)])
def test_a_signal_while_python_loads_the_command(tmp_path: Path, entrance: str, number: int, status: int) -> None:
    (tmp_path / "sitecustomize.py").write_text(SIGNAL_AT_IMPORT.format(number=int(number)))
    variables = environment(tmp_path)
    variables["PYTHONPATH"] += f":{tmp_path}"
    options = ["agent", "--bind", "127.0.0.1:0", "--control", "off", "--json"]
    process = Process(*PYTHON_ENTRANCES[entrance], *options, env=variables)
    if number == signal.SIGHUP:
        process.says('.*"reloaded".*')
        process.send_signal(signal.SIGINT)
    assert (process.wait(), process.log()) == (status, "")

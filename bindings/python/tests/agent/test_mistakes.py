"""A mistake in the agent's settings gets one line, and a setting that it accepts takes effect."""

import signal
import socket
import sys
from pathlib import Path

import pytest
from cli import COMMAND, FAST_POOL, StartAgent, environment, run_here
from gossip_agent.cli.client import Agent
from gossip_agent.cli.parser import parse
from gossip_agent.config.settings import TABLES, Settings, load
from gossip_agent.status import USAGE, Failure
from rig.process import Process


def settings(folder: Path, text: str, *options: str, **environ: str) -> Settings:
    (file := folder / "agent.toml").write_text(text)
    arguments = ARGUMENTS if not options else parse(["agent", *options])
    return load(arguments, {"GOSSIP_CONFIG": str(file), **environ})


ARGUMENTS = parse(["agent"])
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

    done = run_here(tmp_path, "agent", "--check", "--config", str(file))

    assert done.returncode == 2 and done.stderr.count("\n") == 1 and str(file) in done.stderr


@pytest.mark.parametrize(
    "value", ["-1", "inf", "nan", "true", "[[1]]", "{a = 1}", "1979-05-27", '"~\\u0000"', '"1e999"']
)
def test_no_value_of_any_setting_causes_a_traceback(tmp_path: Path, value: str) -> None:
    refused = 0
    for table, names in TABLES.items():
        for name in names:
            id = "id = 1" if table == "[[pool]]" and name != "id" else ""
            try:
                settings(tmp_path, f"{table}\n{id}\n{name} = {value}\n")
            except Failure as failure:
                assert failure.status == USAGE
                refused += 1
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
    with pytest.raises(Failure) as raised:
        settings(tmp_path, f"[[pool]]\nid = 1\n{name} = 1\n")

    assert str(raised.value).endswith(f"did you mean {hint}?" if hint else f"has no setting {name!r}")


def test_a_pool_waits_for_its_own_ready_timeout(agent: StartAgent) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        seed = f"127.0.0.1:{closed.getsockname()[1]}"
        a = agent("a", "--seed", seed, pool=f"{FAST_POOL},ready_timeout=100ms", GOSSIP_READY_TIMEOUT="1h")

        assert a.warning("pool 1 counts as ready after 0.1 s")


def test_a_setting_without_an_effect_gets_a_warning(tmp_path: Path) -> None:
    text = '[[pool]]\nid = 1\nready_timeout = "10m"\n'
    plain, overridden = settings(tmp_path, text), settings(tmp_path, text, "--ready-timeout", "1m0s")

    assert (plain.pools[0].ready_timeout, plain.warnings) == (600, [])
    assert (overridden.pools[0].ready_timeout, overridden.ready_timeout) == (0, 60)
    assert overridden.warnings == ["ready_timeout of pool 1 has no effect, because --ready-timeout overrides it"]
    assert "ready_timeout" in plain.needs_restart_for(overridden)
    assert "packet_queue has no effect" in settings(tmp_path, "[node]\npacket_queue = 1").warnings[0]
    assert "limited to 24 h" in settings(tmp_path, text, "--ready-timeout", "25h").warnings[-1]


def test_the_log_level_applies_to_the_warnings_of_the_agent(agent: StartAgent) -> None:
    a = agent("a", "--log-level", "error", "--set", "packet_queue=1")
    assert a.stop(signal.SIGINT) == 0

    a.event("leaving")
    assert "log" not in [event["event"] for event in a.seen]


@pytest.mark.slow
def test_commands_read_durations_and_name_the_checks_without_a_result(agent: StartAgent) -> None:
    a = agent("a", pool=f"{FAST_POOL},map_size=1MiB")
    client = Agent(a.ready["control"], None)

    assert client.command("set", key="k", data="", ttl="1h30m")["ttl"] == 5400
    found = client.command("doctor", to=agent("b").address, timeout="0m15s")
    assert "these checks gave no result: " in found["findings"]["healthy"]
    with pytest.raises(Failure, match="timeout is '1m', must be"):
        client.command("doctor", to="a", timeout="1m")


SIGNAL_AT_IMPORT = """
import os, sys

class Finder:
    def find_spec(self, name, *_):
        if name == "gossip._core":
            os.kill(os.getpid(), {number})

sys.meta_path.insert(0, Finder())
"""
SCRIPT = [sys.executable, "-c", "import sys; from gossip_agent.cli.main import main; sys.exit(main())"]


@pytest.mark.slow
@pytest.mark.parametrize("command", [COMMAND, SCRIPT], ids=["module", "script"])
@pytest.mark.parametrize(("number", "status"), [(signal.SIGHUP, 0), (signal.SIGTERM, 0), (signal.SIGINT, 130)])
def test_a_signal_during_the_import(tmp_path: Path, command: list[str], number: int, status: int) -> None:
    (tmp_path / "sitecustomize.py").write_text(SIGNAL_AT_IMPORT.format(number=int(number)))
    variables = environment(tmp_path)
    variables["PYTHONPATH"] += f":{tmp_path}"
    options = ["agent", "--bind", "127.0.0.1:0", "--control", "off", "--json"]
    process = Process(*command, *options, env=variables)
    if number == signal.SIGHUP:
        process.says('.*"reloaded".*')
        process.send_signal(signal.SIGINT)
    assert (process.wait(), process.log()) == (status, "")

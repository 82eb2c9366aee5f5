"""Values that look like options, secrets in the wrong place, and files that only look filled."""

import json
import os
import signal
from pathlib import Path

import pytest
from cli import DONE, FAST_POOL, INTERRUPTED, USAGE, StartAgent, run, start_command
from rig.process import Process
from support import eventually

PEM = "-----BEGIN PRIVATE KEY-----\nMC4CAQsecret=\n-----END PRIVATE KEY-----"
WITH_MAP = f"{FAST_POOL},map_size=32MiB"


def test_a_value_may_begin_with_a_dash(agent: StartAgent) -> None:
    a = agent("-a b", pool=WITH_MAP)

    for value in (PEM, "-5 degrees", "- item", "-.5"):
        assert a.tell("map", "--set", "k", value).returncode == DONE
        assert a.tell("map", "--get", "k").stdout == value
    assert "-a b" in a.tell("members", "--name", "-a b").stdout


@pytest.mark.parametrize(
    ("words", "variables"),
    [
        (["map", "--set", "k", "v", "prefix", PEM], {}),
        (["members"], {"GOSSIP_AGENT": "127.0.0.1:1/?token=secret"}),
        (["agent", "--check", "--pool", "1,key=secret"], {}),
    ],
)
def test_an_error_does_not_quote_a_secret(tmp_path: Path, words: list[str], variables: dict[str, str]) -> None:
    done = run(tmp_path, *words, **variables)

    assert done.returncode == USAGE and "secret" not in done.stderr, done.stderr


@pytest.mark.parametrize("data", [b"\xef\xbb\xbf", b"\xef\xbb\xbf\r\n", b"\xff\xfe\r\0\n\0"])
def test_a_configuration_with_only_a_byte_order_mark_is_empty(tmp_path: Path, data: bytes) -> None:
    (file := tmp_path / "agent.toml").write_bytes(data)

    done = run(tmp_path, "agent", "--check", "--config", str(file))

    assert done.returncode == USAGE and "is empty" in done.stderr


def test_the_name_of_an_application_must_be_utf8(tmp_path: Path) -> None:
    for command in (["agent", "--check"], ["members"]):
        done = run(tmp_path, *command, "--app", "a\udcff")
        assert done.returncode == USAGE and "UTF-8" in done.stderr


def test_a_dump_may_have_an_offset_after_a_space(agent: StartAgent) -> None:
    a = agent(pool=WITH_MAP)
    line = json.dumps({"key": "k", "value_base64": "YR==", "expires": "2100-01-31 12:00:00 +02:00"})

    assert a.tell("map", "--load", "-", input=line).returncode == DONE
    assert a.tell("map", "--get", "k").stdout == "a"


@pytest.mark.slow
def test_ctrl_c_leaves_no_part_of_a_dump(agent: StartAgent, tmp_path: Path) -> None:
    a = agent(pool=WITH_MAP)
    lines = [json.dumps({"key": f"k{number}", "text": "v" * 500_000}) for number in range(20)]
    assert a.tell("map", "--load", "-", input="\n".join(lines)).returncode == DONE
    (folder := tmp_path / "backups").mkdir()

    def interrupt(dump: Process) -> bool:
        while not (names := os.listdir(folder)) and dump.status() is None:
            pass
        dump.send_signal(signal.SIGINT)
        return bool(dump.wait() == INTERRUPTED and names != ["dump.json"])

    def comes_in_time() -> bool:
        (folder / "dump.json").unlink(missing_ok=True)
        words = ["map", "--dump", "--file", str(folder / "dump.json"), "--agent", a.ready["control"]]
        return interrupt(start_command(tmp_path, *words))

    eventually(comes_in_time)
    assert os.listdir(folder) in ([], ["dump.json"])

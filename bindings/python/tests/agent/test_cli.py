"""The command `gossip`: what it says, and how an agent is configured."""

import base64
import json
import os
import re
import select
import signal
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from pathlib import Path

import gossip
import pytest
from cli import COMMAND, DONE, EVENTS, KEYS, UNREACHABLE, USAGE, environment, key_file, run, start_command
from conftest import MakeNode
from support import DEADLINE, PACKAGE, ROOT, eventually, reserved_port

from .effects import Seeds, changed_by, meta_of, start, warnings_of
from .fakes import fake_agent, member, snapshot
from .test_surface import OPTIONS, completions

EXAMPLE = ROOT / "examples" / "agent.toml"

MODULE, FUNCTION = tomllib.loads((PACKAGE / "pyproject.toml").read_text())["project"]["scripts"]["gossip"].split(":")
PYTHON_ENTRANCES = {
    "module": [sys.executable, "-m", "gossip"],
    # As the script that pip installs.
    "script": [sys.executable, "-c", f"import sys; from {MODULE} import {FUNCTION}; sys.exit({FUNCTION}())"],
}


def test_the_manual_names_everything(tmp_path: Path) -> None:
    manual = "".join((ROOT / "docs/operations" / page).read_text() for page in ("command.md", "agent.md"))
    named = set(re.findall(r"`([^`\n]+)`", manual))
    for name in (*EVENTS, *completions(tmp_path, "agent", "--http", ""), "GOSSIP_AGENT"):
        assert name in named or f"--http {name}" in named, name
    for command in ("keys", *OPTIONS):
        assert f"gossip {command}" in manual or command.split()[-1] in named, command


def test_the_version() -> None:
    command = [*COMMAND, "--version"]
    done = subprocess.run(command, capture_output=True, text=True, env=environment(Path("/")), check=True)
    assert done.stdout == f"gossip {gossip.__version__}\n"


@pytest.mark.parametrize("entrance", PYTHON_ENTRANCES)
def test_the_python_package_has_the_command(tmp_path: Path, entrance: str) -> None:
    def outcome(*words: str) -> tuple[int, str, str]:
        command = [*PYTHON_ENTRANCES[entrance], *words]
        done = subprocess.run(command, capture_output=True, text=True, env=environment(tmp_path), timeout=DEADLINE)
        return done.returncode, done.stdout, done.stderr.partition(" ")[0]

    assert outcome("--version") == (DONE, f"gossip {gossip.__version__}\n", "")
    assert outcome("members", "--agent", str(tmp_path / "none")) == (UNREACHABLE, "", "gossip:")


@pytest.mark.parametrize(
    ("arguments", "environ", "text"),
    [
        ([], {}, "the following arguments are required: COMMAND"),
        (["doctor"], {}, "required: ADDR, as in: gossip doctor --app shop web2:7946"),
        (["agnet"], {}, "invalid choice: 'agnet'"),
        (["keys", "generate", "a\nb"], {}, "unrecognized arguments: a;"),
        (["members", "--agent", "host:port"], {}, "endpoint 'host:port' must have a number as its port"),
        (["members", "--agent", "10.0.0..1:7946"], {}, "agent: 10.0.0..1:7946 is not a valid host name"),
        (["members", "--agent", "x" * 300], {}, "is not a valid host name"),
        (["members", "--agent", "https://localhost/"], {}, "is not supported; use ADDR:PORT"),
        (["agent"], {"GOSSIP_BIND": "127.0.0.1:x"}, "GOSSIP_BIND is '127.0.0.1:x', must be"),
        (["demo", "--port", "70000"], {}, 'bind_port is "70000", must be'),
        (["agent", "--bind", "127.0.0.1:99999"], {}, "--bind is '127.0.0.1:99999', must be"),
        (["agent", "--bind", "127.0.0.1:1,[::1]:2"], {}, "must have the same port for all addresses"),
        (["agent", "--bind", "[::1]7000"], {}, "--bind is '[::1]7000', must be"),
        (["agent", "--advertise", "[::1]7000"], {}, "--advertise is '[::1]7000', must be"),
        (["agent", "--bind", "localhost:0"], {}, 'bind_addr is "localhost", must be an IP address'),
        (["agent", "--pool", "x"], {}, "--pool is 'x', must begin with an id from 0 to 255"),
        (["agent", "--pool", "256"], {}, "pool 256: id is 256, must be from 0 to 255"),
        (["agent", "--pool", "1,prob_interval=1s"], {}, "no setting 'prob_interval'; did you mean 'probe_interval'?"),
        (["agent", "--pool", "1,probe_interval=fast"], {}, "is 'fast', must be seconds, or a duration such as 200ms"),
        (["agent", "--pool", "1,preset=moon"], {}, "preset of pool 1 is 'moon', must be one of lan, wan, local"),
        (["agent", "--set", "thread=2"], {}, "--set has no setting 'thread'; did you mean 'threads'?"),
        (["agent", "--set", "threads=0"], {}, 'threads is "0", must be'),
        (["agent", "--config", "/nowhere.toml"], {}, "/nowhere.toml cannot be read: no such file or directory"),
        (["agent"], {"GOSSIP_META": "x" * 513}, "pool 1: meta is 513 bytes"),
        (["agent"], {"GOSSIP_HTTP": "public"}, "http is 'public', must be one of token, local, open, off"),
        (["agent", "--http-port", "0"], {}, "--http-port is '0', must be a port from 1 to 65535"),
        (["agent", "--http", "off", "--http-port", "7900"], {}, "http is off, but http_port is set"),
        (["topics", "--app", "shop", "--pool", "2"], {}, "with --app, the command joins only pool 1"),
        (["agent"], {"GOSSIP_TOKEN": "short"}, "the token has 5 characters, must be 16 or more"),
        (["agent"], {"GOSSIP_READ_TOKEN": "short"}, "the read token has 5 characters, must be 16 or more"),
        (
            ["agent"],
            {"GOSSIP_TOKEN": "a" * 16, "GOSSIP_READ_TOKEN": "a" * 16},
            "the read token is the same as the token",
        ),
        (["agent"], {"GOSSIP_KEY": "secret!"}, "key 1 of GOSSIP_KEY is invalid: line 1 is not base64"),
        (["agent"], {"GOSSIP_KEY": "," + "A" * 22}, "key 1 of GOSSIP_KEY is invalid: it contains no key"),
        (["agent"], {"GOSSIP_KEY": "c2VjcmV0"}, "is a key of 6 bytes, must be 16, 24 or 32"),
        (["agent"], {"GOSSIP_KEY": "x", "GOSSIP_KEY_FILE": "y"}, "are both set; unset one of them"),
        (["keys", "generate", "--bits", "512"], {}, "argument --bits: invalid choice"),
    ],
)
def test_what_cannot_work_is_said_in_one_line(
    tmp_path: Path, arguments: list[str], environ: dict[str, str], text: str
) -> None:
    done = run(tmp_path, *arguments, **environ)

    assert done.returncode == 2
    assert done.stdout == "" and done.stderr.startswith("gossip: ") and done.stderr.count("\n") == 1
    assert text in done.stderr
    for secret in ("secret!", "c2VjcmV0", "short"):
        assert secret not in done.stderr


@pytest.mark.parametrize(
    ("toml", "text"),
    [
        ("[node", "is not valid TOML"),
        ("[nodes]\n", "has no setting 'nodes'; did you mean 'node'?"),
        ("[node]\nnaem = 'x'\n", "[node] of FILE has no setting 'naem'; did you mean 'name'?"),
        ("[node]\nbind_port = 'x'\n", "bind_port of [node] of FILE is 'x', must be a number"),
        ("[pool]\nid = 1\n", "pool of FILE is a single table; write [[pool]]"),
        ("[[pool]]\npreset = 'lan'\n", "[[pool]] 1 of FILE needs an id"),
        ("[[pool]]\nid = 1\n[[pool]]\nid = 1\n", "[[pool]] 2 of FILE has id 1, which is already in use"),
        ("[[pool]]\nid = 1\nkeys = ['c2VjcmV0']\n", "contains keys; put them in a separate file"),
        ("[[pool]]\nid = 1\nseeds = 'x'\n", "seeds of pool 1 are 'x', must be a list"),
        ("pool = [1]\n", "[[pool]] 1 of FILE is int, must be a table"),
        ("[[pool]]\nid = 1\nkey_file = '~no-such-user/key'\n", "~no-such-user/key cannot be read"),
        ('[[pool]]\nid = 1\nkey_file = "a\\u0000"\n', "cannot be read: the path contains a NUL"),
        ("[[pool]]\nid = 1\ndns_config_path = ['x']\n", "dns_config_path of [[pool]] 1 of FILE is ['x'], must be text"),
        ("[agent]\nhttp = 1\n", "http in [agent] of FILE is 1, must be text in quotes"),
        ("name = 'x'\n", "has no setting 'name'; move it to [node] or [[pool]]"),
        ("[[pool]]\nid = 1\ntoken_file = 'x'\n", "has no setting 'token_file'; move it to [agent]"),
    ],
)
def test_what_is_wrong_in_a_file_is_named(tmp_path: Path, toml: str, text: str) -> None:
    path = tmp_path / "agent.toml"
    path.write_text(toml)

    done = run(tmp_path, "agent", "--check", "--config", str(path))

    assert done.returncode == 2
    assert text.replace("FILE", str(path)) in done.stderr and done.stderr.count("\n") == 1


def test_options_may_come_between_the_addresses_to_join(tmp_path: Path) -> None:
    answer = {"pool": 1, "joined": ["10.0.0.1:7946"], "failed": {}}
    with fake_agent(lambda *_: answer) as fake:
        for line in ("a --pool 1 b c --json -- d", "a --json"):
            assert json.loads(run(tmp_path, "join", *line.split(), GOSSIP_AGENT=fake.address).stdout) == answer
        mistyped = run(tmp_path, "join", "a", "--jsn", "b", GOSSIP_AGENT=fake.address)

    sent = [(body["seeds"], body.get("pool")) for body in fake.bodies("join")]
    assert sent == [(["a", "b", "c", "d"], 1), (["a"], None)]
    assert mistyped.returncode == USAGE and "unrecognized arguments: --jsn" in mistyped.stderr


@pytest.mark.slow
@pytest.mark.parametrize("words", [["broadcast"], ["keys", "install", "-"]])
def test_an_unreadable_standard_input_is_named(words: list[str], tmp_path: Path) -> None:
    # `nohup` replaces a terminal with such an input.
    with open(os.devnull, "w") as unreadable:
        done = subprocess.run(
            [*COMMAND, *words, "--agent", str(tmp_path / "none")], stdin=unreadable, capture_output=True, text=True,
            timeout=DEADLINE, env=environment(tmp_path), check=False,
        )  # fmt: skip
    assert (done.returncode, done.stderr) == (1, "gossip: standard input cannot be read: bad file descriptor\n")


def test_a_non_blocking_standard_input_is_read_to_its_end(tmp_path: Path) -> None:
    key = base64.b64encode(KEYS[0])
    reader, writer = os.pipe2(os.O_NONBLOCK)
    with open(reader, "rb") as source, open(writer, "wb", buffering=0) as sink:
        sink.write(key[:8])
        process = start_command(tmp_path, "keys", "install", "-", "--agent", str(tmp_path / "none"), stdin=reader)
        eventually(lambda: not select.select([source], [], [], 0)[0])
        sink.write(key[8:])
    # The key is valid, so the command goes on to contact the agent.
    process.wait()
    assert process.log().startswith("gossip: no agent answers")


@pytest.mark.slow
def test_a_full_non_blocking_output_is_named(tmp_path: Path) -> None:
    reader, writer = os.pipe2(os.O_NONBLOCK)
    with open(reader, "rb"), open(writer, "wb", buffering=0) as full:
        while full.write(bytes(4096)):
            pass
        done = subprocess.run(
            [*COMMAND, "keys", "generate"], stdout=full, stderr=subprocess.PIPE, text=True, timeout=DEADLINE,
            env=environment(tmp_path), check=False,
        )  # fmt: skip
    assert done.returncode == 1
    assert done.stderr == "gossip: the output cannot be written: resource temporarily unavailable\n"


@pytest.mark.slow
def test_help_that_cannot_be_written_is_an_error(tmp_path: Path) -> None:
    with open(os.devnull) as unwritable:
        done = subprocess.run(
            [*COMMAND, "agent", "--help"], stdout=unwritable, stderr=subprocess.PIPE, text=True, timeout=DEADLINE,
            env=environment(tmp_path), check=False,
        )  # fmt: skip
    assert (done.returncode, done.stderr) == (1, "gossip: the output cannot be written: bad file descriptor\n")


def test_an_error_that_cannot_be_written_keeps_its_exit_status(tmp_path: Path) -> None:
    with open(os.devnull) as unwritable:
        done = subprocess.run(
            [*COMMAND, "members", "--agent", str(tmp_path / "none")], stderr=unwritable, timeout=DEADLINE,
            env=environment(tmp_path), check=False,
        )  # fmt: skip
    assert done.returncode == 3


@pytest.mark.slow
def test_a_closed_pipe_does_not_hide_a_failure(tmp_path: Path) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    node = gossip.Gossip(gossip.Config(name="without-pools", bind_addr="127.0.0.1", bind_port=0))
    with node, open(writer, "wb") as closed:
        done = subprocess.run(
            [*COMMAND, "doctor", f"127.0.0.1:{node.address[1]}", "--as", "1", "--timeout", "0.1"], stdout=closed,
            stderr=subprocess.PIPE, text=True, timeout=DEADLINE, env=environment(tmp_path),
            check=False,
        )  # fmt: skip
    assert (done.returncode, done.stderr) == (1, "")


def test_ctrl_c_ends_a_command_whose_output_is_not_read(tmp_path: Path) -> None:
    reader, writer = os.pipe2(os.O_NONBLOCK)
    with open(reader, "rb"), open(writer, "wb", buffering=0) as full:
        while full.write(bytes(4096)):
            pass
        os.set_blocking(writer, True)
        process = start_command(tmp_path, "keys", "generate", stdout=full)
        eventually(lambda: "(sleeping)" in Path(f"/proc/{process.pid}/status").read_text())
        process.send_signal(signal.SIGINT)
        assert (process.wait(), process.log()) == (130, "")


def test_the_example_of_a_configuration_is_right(tmp_path: Path) -> None:
    done = run(tmp_path, "agent", "--check", "--config", str(EXAMPLE))

    assert (done.returncode, done.stdout) == (DONE, "the configuration is valid: node (host name), pools 1\n")


def test_flags_go_before_the_environment_and_that_before_the_file(tmp_path: Path, make_node: MakeNode) -> None:
    first, second = (Seeds(make_node, "file", "e1", "e2", "f", pools={7: []}) for _ in range(2))

    def text(threads: int = 3, probe_interval: str = "'1500ms'", gossip_nodes: int = 5) -> str:
        return (
            f"[node]\nname = 'file'\nbind_port = 1\nthreads = {threads}\n[agent]\nhttp = 'off'\n[[pool]]\nid = 7\n"
            f"meta = 'file'\nseeds = ['{first['file']}', '{second['file']}']\n"
            f"probe_interval = {probe_interval}\ngossip_nodes = {gossip_nodes}\n"
        )

    (file := tmp_path / "agent.toml").write_text(text())
    options = ["--config", str(file), "--name", "flag", "--pool", "7,gossip_nodes=6"]
    environ = {"GOSSIP_NAME": "environment", "GOSSIP_META": "environment"}
    with reserved_port() as port:
        seeds = f"{first['e1']}, {first['e2']}"
        a = start(tmp_path, *options, "--bind", f"127.0.0.1:{port}", GOSSIP_SEEDS=seeds, **environ)

    assert (a.ready["name"], a.endpoint[1], a.ready["pools"], a.ready["dashboard"]) == ("flag", port, [7], None)
    assert meta_of(a, 7) == "environment"
    first.assert_joined(a, "e1", "e2", id=7)
    assert changed_by(a, file, text(probe_interval="1.5", gossip_nodes=9)) == []
    assert changed_by(a, file, text(threads=4, probe_interval="2")) == ["threads", "probe_interval of pool 7"]

    b = start(tmp_path, *options, "--seed", second["f"], GOSSIP_SEEDS=f"{second['e1']}, {second['e2']}", **environ)
    second.assert_joined(b, "f", id=7)


@pytest.mark.parametrize("mode", [0o600, 0o640, 0o400, 0o660])
def test_a_key_file_may_be_shared_with_a_group(public_path: Path, mode: int) -> None:
    warnings = warnings_of(public_path, "--key-file", key_file(public_path, KEYS[0], mode=mode))

    assert ("its group can change it" in str(warnings)) == (mode == 0o660)


@pytest.fixture
def open_key_file() -> Iterator[str]:
    """All users can read it. It is on a disk, because a file in a container's memory counts as private."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        Path(folder).chmod(0o755)
        yield key_file(Path(folder), KEYS[0], mode=0o644)


def test_a_key_file_that_others_can_read_gets_a_warning_in_a_container(tmp_path: Path, open_key_file: str) -> None:
    [warning] = warnings_of(tmp_path, "--key-file", open_key_file, container="docker")

    assert f"key file {open_key_file} has mode 0644: it is open to all users of this container" in warning


def test_a_generated_key_is_one_for_a_key_file(tmp_path: Path) -> None:
    path = tmp_path / "key"
    for bits in (128, 192, 256):
        done = run(tmp_path, "keys", "generate", "--bits", str(bits))
        assert done.returncode == DONE and len(base64.b64decode(done.stdout)) * 8 == bits
        path.write_text(done.stdout)
        path.chmod(0o600)
        assert run(tmp_path, "agent", "--check", "--key-file", str(path)).returncode == DONE


def test_text_of_others_cannot_move_the_cursor(tmp_path: Path) -> None:
    members = [member("plain é 日本"), member("\x1b[2J\r\n\x9b\u202e\udcff\0")]
    with fake_agent(lambda *_: snapshot(members)) as fake:
        _, *rows = run(tmp_path, "members", "--agent", fake.address).stdout.splitlines()

    assert [re.split("  +", row)[1] for row in rows] == ["plain é 日本", r"\x1b[2J\r\n\x9b\u202e\udcff\x00"]


@pytest.mark.parametrize("words", [["ping", "--app", "shop", "web2"], ["explain", "web2", "--app=shop"]])
def test_a_command_without_app_says_that_it_needs_an_agent(tmp_path: Path, words: list[str]) -> None:
    done = run(tmp_path, *words)

    assert done.returncode == USAGE and "this command needs an agent" in done.stderr


@pytest.mark.parametrize("words", [["demo", "--app=shop"], ["--app=shop", "members"]])
def test_other_commands_do_not_ask_for_an_agent(tmp_path: Path, words: list[str]) -> None:
    done = run(tmp_path, *words)

    assert done.returncode == USAGE and "needs an agent" not in done.stderr

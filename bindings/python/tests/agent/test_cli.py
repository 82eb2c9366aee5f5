"""The command `gossip`: what it says, and how an agent is configured."""

import base64
import io
import json
import os
import re
import select
import signal
import subprocess
import threading
import tomllib
from pathlib import Path
from unittest.mock import patch

import gossip
import pytest
from cli import COMMAND, KEYS, environment, key_file, start_command
from gossip_agent.cli.completion import subcommands
from gossip_agent.cli.main import main
from gossip_agent.cli.parser import build, parse
from gossip_agent.output.lines import BACKLOG, Lines
from gossip_agent.output.terminal import clean
from support import DEADLINE, PACKAGE, ROOT, eventually

EXAMPLE = ROOT / "examples" / "agent.toml"


SUBCOMMANDS = [
    [], ["agent"], ["members"], ["watch"], ["send"], ["broadcast"], ["ping"], ["explain"], ["forget"], ["doctor"], ["join"],
    ["meta"], ["leave"], ["metrics"], ["demo"], ["keys"], ["keys", "generate"], ["keys", "list"], ["keys", "install"], ["keys", "use"],
    ["keys", "remove"], ["keys", "rotate"], ["completion"], ["man"], ["map"], ["topics"], ["request"], ["dashboard"],
]  # fmt: skip


@pytest.mark.parametrize("words", SUBCOMMANDS, ids=" ".join)
def test_help_reads_well(words: list[str], capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", "100")
    with pytest.raises(SystemExit) as ended:
        main([*words, "--help"])
    out = capsys.readouterr().out
    assert ended.value.code == 0
    assert "None" not in out and "SUPPRESS" not in out
    statuses = {int(status) for status in re.findall(r"^  (\d+) ", out, re.MULTILINE)}
    own = {
        "": set(), "keys": set(), "agent": {0, 1, 2, 130, 143}, "demo": {0, 1, 2, 130, 143}, "request": {*range(8), 130},
        **{name: {0, 1, 2, 130} for name in ("keys generate", "completion", "man")},
    }  # fmt: skip
    assert statuses == own.get(" ".join(words), {0, 1, 2, 3, 4, 130})
    assert "\t" not in out
    assert max(map(len, out.splitlines())) <= 100
    if not words:
        assert re.findall(r"^(\w+):$", out, re.MULTILINE) == ["run", "inspect", "send", "administer", "options"]
        assert sorted(re.findall(r"^  ([a-z]+) ", out, re.MULTILINE)) == sorted(subcommands(build()))


def test_the_manual_names_everything() -> None:
    from gossip_agent.config.settings import ACCESS
    from gossip_agent.output.lines import SIGNS

    manual = (ROOT / "docs" / "agent.md").read_text()
    named = set(re.findall(r"`([^`\n]+)`", manual))
    for name in (*SIGNS, *ACCESS, "GOSSIP_AGENT"):
        assert name in named or f"--http {name}" in named, name
    for words in SUBCOMMANDS[1:]:
        assert f"gossip {' '.join(words)}" in manual or words[-1] in named, words


def test_the_version() -> None:
    command = [*COMMAND, "--version"]
    done = subprocess.run(command, capture_output=True, text=True, env=environment(Path("/")), check=True)
    assert done.stdout == f"gossip {gossip.__version__}\n"


def test_the_entry_point_is_the_same() -> None:
    project = tomllib.loads((PACKAGE / "pyproject.toml").read_text())["project"]
    assert project["scripts"] == {"gossip": "gossip_agent.cli.main:main"}
    assert any(need.startswith("rich") for need in project["optional-dependencies"]["cli"])


@pytest.mark.parametrize(
    ("arguments", "environ", "text"),
    [
        ([], {}, "the following arguments are required: COMMAND"),
        (["doctor"], {}, "required: ADDR, as in: gossip doctor --app shop web2:7946"),
        (["agnet"], {}, "invalid choice: 'agnet'"),
        (["keys", "generate", "a\nb"], {}, "unrecognized arguments: a\\nb"),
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
    arguments: list[str], environ: dict[str, str], text: str,
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch,
) -> None:  # fmt: skip
    for name in [name for name in os.environ if name.startswith("GOSSIP_")]:
        monkeypatch.delenv(name)
    for name, value in environ.items():
        monkeypatch.setenv(name, value)
    try:
        status = main(arguments)
    except SystemExit as ended:
        status = int(ended.code or 0)
    out, err = capsys.readouterr()
    assert status == 2
    assert out == "" and err.startswith("gossip: ") and err.count("\n") == 1
    assert text in err
    for secret in ("secret!", "c2VjcmV0", "short"):
        assert secret not in err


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
def test_what_is_wrong_in_a_file_is_named(
    tmp_path: Path, toml: str, text: str, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "agent.toml"
    path.write_text(toml)
    assert main(["agent", "--check", "--config", str(path)]) == 2
    err = capsys.readouterr().err
    assert text.replace("FILE", str(path)) in err and err.count("\n") == 1


def test_options_may_come_between_the_addresses_to_join(capsys: pytest.CaptureFixture[str]) -> None:
    arguments = parse(["join", "a", "--pool", "1", "b", "c", "--json", "--", "d"])
    assert (arguments.seeds, arguments.pool, arguments.json) == (["a", "b", "c", "d"], 1, True)
    assert parse(["join", "a", "--json"]).seeds == ["a"]
    with pytest.raises(SystemExit):
        parse(["join", "a", "--jsn", "b"])
    assert "unrecognized arguments: --jsn" in capsys.readouterr().err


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
@pytest.mark.parametrize("unbuffered", ["", "1"])
def test_a_full_non_blocking_output_is_named(unbuffered: str, tmp_path: Path) -> None:
    reader, writer = os.pipe2(os.O_NONBLOCK)
    with open(reader, "rb"), open(writer, "wb", buffering=0) as full:
        while full.write(bytes(4096)):
            pass
        done = subprocess.run(
            [*COMMAND, "keys", "generate"], stdout=full, stderr=subprocess.PIPE, text=True, timeout=DEADLINE,
            env=environment(tmp_path, PYTHONUNBUFFERED=unbuffered), check=False,
        )  # fmt: skip
    assert done.returncode == 1
    assert done.stderr == "gossip: the output cannot be written: resource temporarily unavailable\n"


@pytest.mark.slow
@pytest.mark.parametrize("unbuffered", ["", "1"])
def test_help_that_cannot_be_written_is_an_error(unbuffered: str, tmp_path: Path) -> None:
    with open(os.devnull) as unwritable:
        done = subprocess.run(
            [*COMMAND, "agent", "--help"], stdout=unwritable, stderr=subprocess.PIPE, text=True, timeout=DEADLINE,
            env=environment(tmp_path, PYTHONUNBUFFERED=unbuffered), check=False,
        )  # fmt: skip
    assert (done.returncode, done.stderr) == (1, "gossip: the output cannot be written: bad file descriptor\n")


def test_an_error_that_cannot_be_written_keeps_its_exit_status(tmp_path: Path) -> None:
    with open(os.devnull) as unwritable:
        done = subprocess.run(
            [*COMMAND, "members", "--agent", str(tmp_path / "none")], stderr=unwritable, timeout=DEADLINE,
            env=environment(tmp_path, PYTHONUNBUFFERED=""), check=False,
        )  # fmt: skip
    assert done.returncode == 3


@pytest.mark.slow
@pytest.mark.parametrize("unbuffered", ["", "1"])
def test_a_closed_pipe_does_not_hide_a_failure(unbuffered: str, tmp_path: Path) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    node = gossip.Gossip(gossip.Config(name="without-pools", bind_addr="127.0.0.1", bind_port=0))
    with node, open(writer, "wb") as closed:
        done = subprocess.run(
            [*COMMAND, "doctor", f"127.0.0.1:{node.address[1]}", "--as", "1", "--timeout", "0.1"], stdout=closed,
            stderr=subprocess.PIPE, text=True, timeout=DEADLINE, env=environment(tmp_path, PYTHONUNBUFFERED=unbuffered),
            check=False,
        )  # fmt: skip
    assert (done.returncode, done.stderr) == (1, "")


def test_ctrl_c_ends_a_command_whose_output_is_not_read(tmp_path: Path) -> None:
    reader, writer = os.pipe2(os.O_NONBLOCK)
    with open(reader, "rb"), open(writer, "wb", buffering=0) as full:
        while full.write(bytes(4096)):
            pass
        os.set_blocking(writer, True)
        variables = environment(tmp_path, PYTHONUNBUFFERED="")
        process = start_command(tmp_path, "keys", "generate", stdout=full, env=variables)
        eventually(lambda: "(sleeping)" in Path(f"/proc/{process.pid}/status").read_text())
        process.send_signal(signal.SIGINT)
        assert (process.wait(), process.log()) == (130, "")


def test_the_example_of_a_configuration_is_right(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["agent", "--check", "--config", str(EXAMPLE)]) == 0
    assert capsys.readouterr().out == "the configuration is valid: node (host name), pools 1\n"


def test_flags_go_before_the_environment_and_that_before_the_file(tmp_path: Path) -> None:
    from gossip_agent.config.settings import load

    file = tmp_path / "agent.toml"
    file.write_text(
        "[node]\nname = 'file'\nbind_port = 1\nthreads = 3\n[agent]\nhttp = 'off'\n"
        "[[pool]]\nid = 7\nmeta = 'file'\nseeds = ['file']\nprobe_interval = '1500ms'\ngossip_nodes = 5\n"
    )
    environ = {"GOSSIP_NAME": "environment", "GOSSIP_SEEDS": "e1, e2", "GOSSIP_META": "environment"}
    arguments = ["agent", "--config", str(file), "--name", "flag", "--bind", ":2", "--pool", "7,gossip_nodes=6"]
    settings = load(parse(arguments), environ)
    [pool] = settings.pools
    assert (settings.config.name, settings.config.bind_port, settings.config.threads) == ("flag", 2, 3)
    assert (settings.http, pool.seeds, pool.meta) == ("off", ("e1", "e2"), b"environment")
    assert (pool.id, pool.probe_interval, pool.gossip_nodes) == (7, 1.5, 6)

    assert load(parse([*arguments, "--seed", "f"]), environ).pools[0].seeds == ("f",)
    assert load(parse(["agent", "--bind", "[::1]:5"]), {}).config.bind_addr == ("::1",)


@pytest.mark.parametrize("mode", [0o600, 0o640, 0o400, 0o660])
def test_a_key_file_may_be_shared_with_a_group(
    public_path: Path, mode: int, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["agent", "--check", "--key-file", key_file(public_path, KEYS[0], mode=mode)]) == 0
    assert ("its group can change it" in capsys.readouterr().err) == (mode == 0o660)


@pytest.mark.parametrize(
    ("access", "status", "text"),
    [
        ("open", 2, "other users could read or change it; run: chmod 600"),
        ("open_in_container", 0, "it is open to all users of this container"),
    ],
)
def test_a_key_file_that_others_can_read_is_refused_outside_a_container(
    tmp_path: Path, access: str, status: int, text: str, capsys: pytest.CaptureFixture[str]
) -> None:
    """The library's verdict depends on the machine. `tests/workers/test_open_key_files.py` checks the real one."""
    path = key_file(tmp_path, KEYS[0], mode=0o644)
    with patch("gossip_agent.config.files.secret_access", return_value=access):
        assert main(["agent", "--check", "--key-file", path]) == status
    assert f"key file {path} has mode 0644: {text}" in capsys.readouterr().err


def test_a_generated_key_is_one_for_a_key_file(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "key"
    for bits in (128, 192, 256):
        assert main(["keys", "generate", "--bits", str(bits)]) == 0
        text = capsys.readouterr().out
        assert len(base64.b64decode(text)) * 8 == bits
        path.write_text(text)
        path.chmod(0o600)
        assert main(["agent", "--check", "--key-file", str(path)]) == 0
        capsys.readouterr()


def test_a_slow_reader_delays_nothing_else() -> None:
    class Stuck(io.StringIO):
        def write(self, text: str) -> int:
            assert released.wait(DEADLINE)
            return super().write(text)

    released, stream = threading.Event(), Stuck()
    lines = Lines(True, stream)
    for number in range(BACKLOG + 100):
        lines.put({"time": "now", "event": "log", "number": number})
    assert 90 <= lines.dropped <= 100
    released.set()
    lines.close(DEADLINE)
    written = [json.loads(line) for line in stream.getvalue().splitlines()]
    assert [event["number"] for event in written if "number" in event][:BACKLOG] == list(range(BACKLOG))
    assert any("lines dropped" in event.get("text", "") for event in written)


def test_text_of_others_cannot_move_the_cursor() -> None:
    assert clean("plain é 日本") == "plain é 日本"
    assert clean("\x1b[2J\r\n\x9b\u202e\udcff\0") == r"\x1b[2J\r\n\x9b\u202e\udcff\x00"


@pytest.mark.parametrize("words", [["ping", "--app", "shop", "web2"], ["explain", "web2", "--app=shop"]])
def test_a_command_without_app_says_that_it_needs_an_agent(
    words: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit):
        parse(words)
    assert "this command needs an agent" in capsys.readouterr().err


@pytest.mark.parametrize("words", [["demo", "--app=shop"], ["--app=shop", "members"]])
def test_other_commands_do_not_ask_for_an_agent(words: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        parse(words)
    assert "needs an agent" not in capsys.readouterr().err

"""Where an agent's settings come from, and files as editors and containers write them."""

import base64
import os
import subprocess
import sys
from pathlib import Path

import pytest
from cli import COMMAND, KEYS, environment, key_file, run, run_here
from gossip_agent.cli.parser import parse
from gossip_agent.config.settings import Settings, load

KEY, OTHER = (base64.b64encode(key).decode() for key in KEYS[:2])
TOKEN = "a-token-of-some-length"


def settings(*arguments: str, **environ: str) -> Settings:
    return load(parse(["agent", *arguments]), environ)


@pytest.mark.parametrize(
    "variable",
    [
        "GOSSIP_KEY", "GOSSIP_KEY_FILE", "GOSSIP_TOKEN", "GOSSIP_TOKEN_FILE", "GOSSIP_READ_TOKEN",
        "GOSSIP_READ_TOKEN_FILE", "GOSSIP_CONFIG", "GOSSIP_NAME", "GOSSIP_BIND", "GOSSIP_ADVERTISE", "GOSSIP_HTTP", "GOSSIP_CONTROL", "GOSSIP_LOG_LEVEL",
    ],
)  # fmt: skip
@pytest.mark.parametrize("value", ["", " \r\n"])
def test_a_blank_variable_is_an_error(tmp_path: Path, variable: str, value: str) -> None:
    done = run_here(tmp_path, "agent", "--check", **{variable: value})
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr == f"gossip: {variable} is blank; give it a value, or leave it out\n"


@pytest.mark.parametrize(
    "arguments",
    [
        ["--key-file", ""], ["--token-file", ""], ["--read-token-file", ""], ["--config", ""], ["--name", ""],
        ["--bind", ""], ["--seed", ""], ["--control", " "], ["--pool", "1,key_file="], ["--pool", "1,cidrs_allowed="], ["--pool", "1,seed="],
    ],
    ids=" ".join,
)  # fmt: skip
def test_a_blank_option_is_an_error(tmp_path: Path, arguments: list[str]) -> None:
    done = run_here(tmp_path, "agent", "--check", *arguments)
    assert (done.returncode, done.stdout) == (2, "") and done.stderr.count("\n") == 1


@pytest.mark.parametrize(
    "text",
    [
        "[[pool]]\nid = 1\nkey_file = ''\n", "[agent]\ntoken_file = ''\n",
        "[agent]\nread_token_file = ''\n", "[agent]\ncontrol = ''\n", "[agent]\ncontrol = ' '\n",
        "[[pool]]\nid = 1\ncidrs_allowed = ['']\n", "[[pool]]\nid = 1\ncidrs_allowed = ''\n",
        "[[pool]]\nid = 1\ncidrs_allowed = [' ']\n", "[[pool]]\nid = 1\ncidrs_allowed = [', ', ' ']\n",
    ],
)  # fmt: skip
def test_a_blank_value_in_the_file_is_an_error(tmp_path: Path, text: str) -> None:
    (tmp_path / "agent.toml").write_text(text)
    done = run_here(tmp_path, "agent", "--check", "--config", str(tmp_path / "agent.toml"))
    assert done.returncode == 2 and "blank" in done.stderr


def test_pools_that_exclude_each_other_are_a_wrong_configuration(tmp_path: Path) -> None:
    pools = ["--pool", "1,framing=label:x", "--pool", "2,framing=label:x"]
    checked = run_here(tmp_path, "agent", "--check", *pools)
    for done in (checked, run(tmp_path, "agent", "--bind", "127.0.0.1:0", *pools)):
        assert (done.returncode, done.stdout) == (2, "") and 'pool 2: label "x" is in use by pool 1' in done.stderr


def test_a_warning_names_pools_that_accept_each_others_messages(tmp_path: Path) -> None:
    done = run_here(tmp_path, "agent", "--check", "--pool", "1", "--pool", "2", "--pool", "3,label=x", GOSSIP_KEY=KEY)
    assert done.returncode == 0 and "warning: pools 1, 2 have the same key" in done.stderr
    assert settings("--pool", "1,label=x", "--pool", "2,framing=label:x", GOSSIP_KEY=KEY).warnings
    assert not settings("--pool", "1", "--pool", "2,label=x", "--pool", "3,framing=label:y", GOSSIP_KEY=KEY).warnings
    assert not settings("--pool", "1", "--pool", "2").warnings


def test_commands_do_not_guess_what_a_blank_setting_means(tmp_path: Path) -> None:
    for arguments, environ in ((["--agent", ""], {}), ([], {"GOSSIP_AGENT": ""}), ([], {"GOSSIP_TOKEN": ""})):
        done = run_here(tmp_path, "leave", *arguments, **environ)
        assert done.returncode == 2 and "is blank" in done.stderr
    assert run_here(tmp_path, "doctor", "127.0.0.1:1", "--as", "1", "--key-file", "").returncode == 2


def test_seeds_and_metadata_may_be_blank(tmp_path: Path) -> None:
    (tmp_path / "agent.toml").write_text("[[pool]]\nid = 1\nmeta = 'file'\nseeds = ['10.0.0.1']\n")
    [pool] = settings("--config", str(tmp_path / "agent.toml"), GOSSIP_SEEDS="", GOSSIP_META="").pools
    assert (pool.meta, pool.seeds) == (b"file", ("10.0.0.1",))
    [pool] = settings("--config", str(tmp_path / "agent.toml"), "--meta", "", GOSSIP_META="environment").pools
    assert pool.meta == b""


def test_the_command_line_goes_before_the_environment_whichever_option_says_it(tmp_path: Path) -> None:
    file = key_file(tmp_path, KEYS[1])
    flags = f"1,meta=flag,seed=flag,key_file={file}"
    first, second = settings("--pool", flags, "--pool", "2", GOSSIP_META="e", GOSSIP_SEEDS="e", GOSSIP_KEY=KEY).pools
    assert (first.meta, first.seeds, first.keys) == (b"flag", ("flag",), (KEYS[1],))
    assert (second.meta, second.seeds, second.keys) == (b"e", ("e",), (KEYS[0],))

    config = tmp_path / "agent.toml"
    (tmp_path / "token").write_text("the token of the file")
    (tmp_path / "token").chmod(0o600)
    config.write_text(f"[agent]\ntoken_file = 'token'\n[[pool]]\nid = 1\nkey_file = '{file}'\n")
    assert settings("--config", str(config)).token == "the token of the file"
    given = settings("--config", str(config), GOSSIP_TOKEN=TOKEN, GOSSIP_KEY=KEY)
    assert (given.token, given.pools[0].keys) == (TOKEN, (KEYS[0],))
    assert settings("--config", str(config), "--key-file", file, GOSSIP_KEY=KEY).pools[0].keys == (KEYS[1],)


def test_seeds_of_both_options_are_used() -> None:
    first, second = settings("--pool", "1,seed=a", "--pool", "2", "--seed", "b, c", GOSSIP_SEEDS="e").pools
    assert (first.seeds, second.seeds) == (("a", "b", "c"), ("b", "c"))


@pytest.mark.parametrize(
    ("text", "port"),
    [
        ("0.0.0.0,[::]:7000", 7000), ("[::],0.0.0.0:7000", 7000), ("0.0.0.0:7000, [::]:7000", 7000), ("::,0.0.0.0:0", 0),
        ("[0.0.0.0,::]:7000", 7000), ("0.0.0.0,[::]", 7946), ("0.0.0.0,::", 7946),
    ],
)  # fmt: skip
def test_bind_accepts_addresses_of_both_families(text: str, port: int) -> None:
    config = settings("--bind", text).config
    assert (sorted(config.bind_addr), config.bind_port) == (["0.0.0.0", "::"], port)


def test_values_from_files_with_windows_line_ends() -> None:
    made = settings(GOSSIP_NAME="web\r", GOSSIP_BIND=" 127.0.0.1:5\r", GOSSIP_KEY=f'"{KEY}"\r', GOSSIP_META="x\r")
    assert (made.config.name, made.config.bind_port) == ("web", 5)
    assert (made.pools[0].keys, made.pools[0].meta) == ((KEYS[0],), b"x")
    assert settings(GOSSIP_SEEDS="\ufeffa\r\nb:1\r\n\r").pools[0].seeds == ("a", "b:1")


# Files


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_files_as_editors_save_them(tmp_path: Path, encoding: str, end: str) -> None:
    config = tmp_path / "agent.toml"
    text = "[node]\nname = 'Zoë'\n[agent]\ntoken_file = 'token'\n[[pool]]\nid = 1\nkey_file = 'keys'\n"
    for name, content in (
        ("agent.toml", text), ("token", f"{TOKEN}\n"), ("keys", f"# the first\n  {KEY} # primary\n\n\t{OTHER}\n\n"),
    ):  # fmt: skip
        (tmp_path / name).write_bytes(content.replace("\n", end).encode(encoding))
        (tmp_path / name).chmod(0o600)

    made = settings("--config", str(config))

    assert (made.config.name, made.token, made.pools[0].keys) == ("Zoë", TOKEN, tuple(KEYS[:2]))


def test_a_configuration_in_a_code_page_names_the_line(tmp_path: Path) -> None:
    (tmp_path / "agent.toml").write_bytes("[node]\nname = 'Zoë'\n".encode("latin-1"))
    done = run_here(tmp_path, "agent", "--check", "--config", str(tmp_path / "agent.toml"))
    assert done.returncode == 2
    assert f"line 2 of configuration file {tmp_path / 'agent.toml'} is not UTF-8; save the file as UTF-8" in done.stderr


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", "agent.toml is empty"),
        (" \r\n", "agent.toml is empty"),
        (
            "[node]\nname =\u00a0'x'\n",
            "(at line 2, column 7); that line has the character NO-BREAK SPACE, retype it",
        ),
        ("[node]\nname = “x”\n", "that line has the character LEFT DOUBLE QUOTATION MARK"),
    ],
)
def test_a_file_that_looks_right_and_is_not(tmp_path: Path, text: str, said: str) -> None:
    (tmp_path / "agent.toml").write_text(text, "utf-8")
    done = run_here(tmp_path, "agent", "--check", "--config", str(tmp_path / "agent.toml"))
    assert done.returncode == 2 and said in done.stderr


def test_words_count_in_any_case_and_numbers_as_text(tmp_path: Path) -> None:
    (tmp_path / "agent.toml").write_text("[agent]\nhttp = 'OFF'\n[[pool]]\nid = '7'\npreset = 'WAN'\n")
    made = settings("--config", str(tmp_path / "agent.toml"), "--log-level", "INFO")
    assert (made.http, made.log_level, made.pools[0].id, made.pools[0].probe_interval) == ("off", "info", 7, 5.0)
    assert settings(GOSSIP_LOG_LEVEL="Debug").log_level == "debug"
    assert settings(GOSSIP_CONTROL="OFF").control == "off"


@pytest.mark.slow
def test_a_name_is_the_same_in_every_locale(tmp_path: Path) -> None:
    (tmp_path / "agent.toml").write_text("[node]\nname = 'Zoë'\n", "utf-8")
    # As in a locale of ISO 8859-1, or one that knows ASCII alone.
    for encoding, expected in (("latin-1", b"node Zo\xeb,"), ("ascii", rb"node Zo\xeb,")):
        done = subprocess.run(
            [*COMMAND, "agent", "--check", "--config", str(tmp_path / "agent.toml")], capture_output=True, check=False,
            env=environment(tmp_path, PYTHONIOENCODING=encoding, PYTHONUTF8="0"),
        )  # fmt: skip
        assert done.returncode == 0 and expected in done.stdout, done.stderr


def test_a_relative_path_lies_in_the_working_directory_or_beside_the_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    config, work = tmp_path / "etc" / "agent.toml", tmp_path / "work"
    for folder in (config.parent, work):
        folder.mkdir()
    config.write_text("[[pool]]\nid = 1\nkey_file = 'keys'\n")
    key_file(config.parent, KEYS[0])
    monkeypatch.chdir(work)
    assert settings("--config", "../etc/agent.toml").pools[0].keys == (KEYS[0],)
    key_file(work, KEYS[1])
    assert settings("--config", str(config)).pools[0].keys == (KEYS[1],)
    config.write_text("[[pool]]\nid = 1\nkey_file = 'none'\n")
    done = run(tmp_path, "agent", "--check", "--config", str(config))
    assert f"key file {config.parent / 'none'} cannot be read: no such file or directory" in done.stderr


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="mounts a file system")
@pytest.mark.parametrize(
    ("prepare", "is_secret"),
    [
        # As an engine mounts secrets.
        ("mount -t tmpfs none $0; cp $1 $0/keys", True),
        # The source of a mount can look like the separator in /proc/self/mountinfo.
        ("mount -t tmpfs - $0; cp $1 $0/keys", True),
        # As systemd shows /etc to a service: on the host all users can read the file.
        ("mount --bind ${1%/*} $0", False),
    ],
)
def test_a_key_file_on_a_read_only_mount_may_have_any_mode(public_path: Path, prepare: str, is_secret: bool) -> None:
    if subprocess.run(["unshare", "-m", "true"], capture_output=True, check=False).returncode:
        pytest.skip("cannot make a mount namespace")
    file, mounted = key_file(public_path, KEYS[0], mode=0o644), public_path / "mounted"
    mounted.mkdir()
    check = f"{sys.executable} -m gossip agent --check --key-file $0/keys"
    script = f"{prepare}; chmod 644 $0/keys; mount -o remount,bind,ro $0; exec {check}"
    done = subprocess.run(
        ["unshare", "-m", "sh", "-euc", script, str(mounted), file],
        capture_output=True, text=True, env=environment(public_path, container="docker"), check=False,
    )  # fmt: skip
    assert done.returncode == 0, done.stderr
    assert (f"warning: key file {mounted}/keys has mode 0644" in done.stderr) != is_secret

"""Where an agent's settings come from, and files as editors and containers write them."""

import base64
import os
import shlex
import subprocess
from pathlib import Path

import pytest
from cli import COMMAND, KEYS, environment, fingerprint, key_file, run
from conftest import MakeNode
from support import reserved_port

from .effects import Seeds, allows_commands, changed_by, meta_of, ring_of, start, warnings_of
from .namespace import Namespace
from .namespace import namespace as namespace
from .terminal import ASCII_LOCALE

KEY, OTHER = (base64.b64encode(key).decode() for key in KEYS[:2])
TOKEN = "a-token-of-some-length"


@pytest.mark.parametrize(
    "variable",
    [
        "GOSSIP_KEY", "GOSSIP_KEY_FILE", "GOSSIP_TOKEN", "GOSSIP_TOKEN_FILE", "GOSSIP_READ_TOKEN",
        "GOSSIP_READ_TOKEN_FILE", "GOSSIP_CONFIG", "GOSSIP_NAME", "GOSSIP_BIND", "GOSSIP_ADVERTISE", "GOSSIP_HTTP", "GOSSIP_CONTROL", "GOSSIP_LOG_LEVEL",
    ],
)  # fmt: skip
@pytest.mark.parametrize("value", ["", " \r\n"])
def test_a_blank_variable_is_an_error(tmp_path: Path, variable: str, value: str) -> None:
    done = run(tmp_path, "agent", "--check", **{variable: value})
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
    done = run(tmp_path, "agent", "--check", *arguments)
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
    done = run(tmp_path, "agent", "--check", "--config", str(tmp_path / "agent.toml"))
    assert done.returncode == 2 and "blank" in done.stderr


def test_pools_that_exclude_each_other_are_a_wrong_configuration(tmp_path: Path) -> None:
    pools = ["--pool", "1,framing=label:x", "--pool", "2,framing=label:x"]
    checked = run(tmp_path, "agent", "--check", *pools)
    for done in (checked, run(tmp_path, "agent", "--bind", "127.0.0.1:0", *pools)):
        assert (done.returncode, done.stdout) == (2, "") and 'pool 2: label "x" is in use by pool 1' in done.stderr


def test_a_warning_names_pools_that_accept_each_others_messages(tmp_path: Path) -> None:
    done = run(tmp_path, "agent", "--check", "--pool", "1", "--pool", "2", "--pool", "3,label=x", GOSSIP_KEY=KEY)
    assert done.returncode == 0 and "warning: pools 1, 2 have the same key" in done.stderr
    assert warnings_of(tmp_path, "--pool", "1,label=x", "--pool", "2,framing=label:x", GOSSIP_KEY=KEY)
    assert not warnings_of(
        tmp_path, "--pool", "1", "--pool", "2,label=x", "--pool", "3,framing=label:y", GOSSIP_KEY=KEY
    )
    assert not warnings_of(tmp_path, "--pool", "1", "--pool", "2")


def test_commands_do_not_guess_what_a_blank_setting_means(tmp_path: Path) -> None:
    for arguments, environ in ((["--agent", ""], {}), ([], {"GOSSIP_AGENT": ""}), ([], {"GOSSIP_TOKEN": ""})):
        done = run(tmp_path, "leave", *arguments, **environ)
        assert done.returncode == 2 and "is blank" in done.stderr
    assert run(tmp_path, "doctor", "127.0.0.1:1", "--as", "1", "--key-file", "").returncode == 2


def test_seeds_and_metadata_may_be_blank(tmp_path: Path, make_node: MakeNode) -> None:
    seeds = Seeds(make_node, "file")
    (file := tmp_path / "agent.toml").write_text(f"[[pool]]\nid = 1\nmeta = 'file'\nseeds = ['{seeds['file']}']\n")

    a = start(tmp_path, "--config", str(file), "--name", "a", GOSSIP_SEEDS="", GOSSIP_META="")
    b = start(tmp_path, "--config", str(file), "--name", "b", "--meta", "", GOSSIP_META="environment")

    seeds.assert_joined(a, "file")
    assert (meta_of(a), meta_of(b)) == ("file", "")


def test_the_command_line_goes_before_the_environment_whichever_option_says_it(
    tmp_path: Path, make_node: MakeNode
) -> None:
    file, (of_variable, of_file) = key_file(tmp_path, KEYS[1]), ([fingerprint(key)] for key in KEYS[:2])
    seeds = Seeds(make_node, "flag", "e", pools={1: [KEYS[1]], 2: [KEYS[0]]})
    flags = f"1,meta=flag,seed={seeds['flag']},key_file={file}"
    a = start(tmp_path, "--pool", flags, "--pool", "2", GOSSIP_META="e", GOSSIP_SEEDS=seeds["e"], GOSSIP_KEY=KEY)
    assert [(meta_of(a, id), ring_of(a, id)) for id in (1, 2)] == [("flag", of_file), ("e", of_variable)]
    seeds.assert_joined(a, "e", id=2)
    seeds.assert_joined(a, "flag")

    config = tmp_path / "agent.toml"
    (tmp_path / "token").write_text("the token of the file")
    (tmp_path / "token").chmod(0o600)
    config.write_text(f"[agent]\ntoken_file = 'token'\n[[pool]]\nid = 1\nkey_file = '{file}'\n")
    assert allows_commands(start(tmp_path, "--config", str(config)), "the token of the file")
    given = start(tmp_path, "--config", str(config), GOSSIP_TOKEN=TOKEN, GOSSIP_KEY=KEY)
    assert allows_commands(given, TOKEN) and not allows_commands(given, "the token of the file")
    assert ring_of(given) == of_variable
    assert ring_of(start(tmp_path, "--config", str(config), "--key-file", file, GOSSIP_KEY=KEY)) == of_file


def test_seeds_of_both_options_are_used(tmp_path: Path, make_node: MakeNode) -> None:
    seeds = Seeds(make_node, *"abce", pools={1: [], 2: []})
    options = ["--pool", f"1,seed={seeds['a']}", "--pool", "2", "--seed", f"{seeds['b']}, {seeds['c']}"]

    agent = start(tmp_path, *options, GOSSIP_SEEDS=seeds["e"])

    seeds.assert_joined(agent, "a", "b", "c")
    seeds.assert_joined(agent, "b", "c", id=2)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "port"),
    [
        ("0.0.0.0,[::]:7000", 7000), ("[::],0.0.0.0:7000", 7000), ("0.0.0.0:7000, [::]:7000", 7000), ("::,0.0.0.0:0", 0),
        ("[0.0.0.0,::]:7000", 7000), ("0.0.0.0,[::]", 7946), ("0.0.0.0,::", 7946),
    ],
)  # fmt: skip
def test_bind_accepts_addresses_of_both_families(namespace: Namespace, tmp_path: Path, text: str, port: int) -> None:
    namespace.shell("ip address replace ::1/128 dev lo", needs="IPv6")

    a = start(tmp_path, "--bind", text)

    assert (a.endpoint[1] == port) if port else a.endpoint[1] not in (0, 7946)
    assert sorted(a.snapshot()["node"]["addresses"]) == [f"{host}:{a.endpoint[1]}" for host in ("0.0.0.0", "[::]")]


@pytest.mark.slow
def test_bind_accepts_a_port_alone_and_an_address_in_brackets(namespace: Namespace, tmp_path: Path) -> None:
    (file := tmp_path / "agent.toml").write_text("[node]\nbind_port = 7001\n")
    assert start(tmp_path, "--config", str(file), "--bind", ":7002").endpoint[1] == 7002

    namespace.shell("ip address replace ::1/128 dev lo", needs="IPv6")
    assert start(tmp_path, "--bind", "[::1]:7005").snapshot()["node"]["addresses"] == ["[::1]:7005"]


def test_values_from_files_with_windows_line_ends(tmp_path: Path, make_node: MakeNode) -> None:
    seeds = Seeds(make_node, "a", "b", pools={1: [KEYS[0]]})
    variables = {"GOSSIP_NAME": "web\r", "GOSSIP_KEY": f'"{KEY}"\r', "GOSSIP_META": "x\r"}
    variables["GOSSIP_SEEDS"] = f"\ufeff{seeds['a']}\r\n{seeds['b']}\r\n\r"

    with reserved_port() as port:
        agent = start(tmp_path, GOSSIP_BIND=f" 127.0.0.1:{port}\r", **variables)

    assert (agent.ready["name"], agent.endpoint) == ("web", ("127.0.0.1", port))
    assert (ring_of(agent), meta_of(agent)) == ([fingerprint(KEYS[0])], "x")
    seeds.assert_joined(agent, "a", "b")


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

    a = start(tmp_path, "--config", str(config))

    assert (a.ready["name"], ring_of(a)) == ("Zoë", list(map(fingerprint, KEYS[:2]))) and allows_commands(a, TOKEN)


def test_a_configuration_in_a_code_page_names_the_line(tmp_path: Path) -> None:
    (tmp_path / "agent.toml").write_bytes("[node]\nname = 'Zoë'\n".encode("latin-1"))
    done = run(tmp_path, "agent", "--check", "--config", str(tmp_path / "agent.toml"))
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
    done = run(tmp_path, "agent", "--check", "--config", str(tmp_path / "agent.toml"))
    assert done.returncode == 2 and said in done.stderr


def test_words_count_in_any_case_and_numbers_as_text(tmp_path: Path) -> None:
    text = "[agent]\nhttp = 'OFF'\n[[pool]]\nid = '7'\npreset = 'WAN'\n"
    (file := tmp_path / "agent.toml").write_text(text)

    a = start(tmp_path, "--config", str(file))

    assert (a.ready["dashboard"], a.ready["pools"]) == (None, [7])
    assert changed_by(a, file, f"{text.lower()}probe_interval = 5\n") == []
    assert start(tmp_path, GOSSIP_CONTROL="OFF").ready["control"] is None


@pytest.mark.slow
def test_a_name_is_the_same_in_every_locale(tmp_path: Path) -> None:
    (file := tmp_path / "agent.toml").write_text("[node]\nname = 'Zoë'\n", "utf-8")
    for locale, name in (("C", "Zoë"), ("en_US.US-ASCII", r"Zo\xeb"), ("en_US.ISO-8859-1", r"Zo\xeb")):
        done = run(tmp_path, "agent", "--check", "--config", str(file), LC_ALL=locale)
        assert done.returncode == 0 and f"node {name}," in done.stdout, done


def test_a_relative_path_lies_in_the_working_directory_or_beside_the_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    config, work = tmp_path / "etc" / "agent.toml", tmp_path / "work"
    for folder in (config.parent, work):
        folder.mkdir()
    config.write_text("[[pool]]\nid = 1\nkey_file = 'keys'\n")
    key_file(config.parent, KEYS[0])
    monkeypatch.chdir(work)
    assert ring_of(start(tmp_path, "--config", "../etc/agent.toml")) == [fingerprint(KEYS[0])]
    key_file(work, KEYS[1])
    assert ring_of(start(tmp_path, "--config", str(config))) == [fingerprint(KEYS[1])]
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
    check = f"{shlex.join(COMMAND)} agent --check --key-file $0/keys"
    script = f"{prepare}; chmod 644 $0/keys; mount -o remount,bind,ro $0; exec {check}"
    done = subprocess.run(
        ["unshare", "-m", "sh", "-euc", script, str(mounted), file],
        capture_output=True, text=True, env=environment(public_path, container="docker"), check=False,
    )  # fmt: skip
    assert done.returncode == 0, done.stderr
    assert (f"warning: key file {mounted}/keys has mode 0644" in done.stderr) != is_secret

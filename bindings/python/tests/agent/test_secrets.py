"""Errors don't quote a secret that was given in the wrong place, and the command's secrets go to private files."""

import base64
import os
import shutil
import signal
from pathlib import Path

import pytest
from cli import DONE, FAILED, KEYS, USAGE, StartAgent, key_file, run, start_command, under

from .namespace import WITHOUT_PRIVILEGES

KEY = base64.b64encode(bytes(range(224, 256))).decode()
KEY_WITH_SLASHES = "/k3Tq8Zr+Lw0//Vb7Hn2Xc5Ym9Pd4Sf6Gj1Ka/Ue3Io="
HEX_KEY = "5f2c8e41d09b7a36c1e4f8a2b6d03957"
TOKEN = "my-token.of-any_form"

PLACES_OF_KEYS = [
    "GOSSIP_KEY_FILE={} agent --check",
    "GOSSIP_KEY_FILE={} agent --app shop --check",
    "agent --check --key-file {}",
    "agent --check --pool 1,key_file={}",
    "doctor 127.0.0.1:1 --as 1 --key-file {}",
    "keys install {} --agent none.sock",
    "keys rotate {} --agent none.sock",
    "keys use {} --agent none.sock",
    "keys remove {} --agent none.sock",
]
PLACES_OF_TOKENS = [
    "GOSSIP_TOKEN_FILE={} agent --check",
    "GOSSIP_READ_TOKEN_FILE={} agent --check",
    "GOSSIP_TOKEN_FILE={} members --agent none.sock",
    "agent --check --read-token-file {}",
    "agent --check --token {}",
    "members --read-token={}",
    "members --agent none.sock --token-file {}",
    "members --agent https://localhost/?token={}",
]
OTHER_PLACES = ["agent --check --key {}", "agent --check --pool 1,key={}", "agent --check --config {}", "keys {}"]


def assert_hidden(secret: str, output: str) -> None:
    assert "gossip:" in output and secret[-16:-2].lower() not in output.lower(), output


@pytest.mark.parametrize(
    ("line", "secret"),
    [
        *((line, key) for line in PLACES_OF_KEYS for key in (KEY, KEY_WITH_SLASHES, HEX_KEY)),
        *((line, token) for line in PLACES_OF_TOKENS for token in (KEY, TOKEN)),
        *((line, KEY) for line in OTHER_PLACES),
    ],
)
def test_a_misplaced_secret_is_not_printed(tmp_path: Path, line: str, secret: str) -> None:
    words = line.format(secret).split()
    variables = dict([words.pop(0).split("=", 1)]) if words[0].startswith("GOSSIP_") else {}

    done = run(tmp_path, *words, **variables)

    assert done.returncode == USAGE
    assert_hidden(secret, done.stdout + done.stderr)


@pytest.mark.parametrize(
    ("table", "secret"),
    [
        *(("[[pool]]\nid = 1\nkey_file", key) for key in (KEY, KEY_WITH_SLASHES, HEX_KEY)),
        ("[agent]\ntoken_file", TOKEN),
        ("[agent]\nread_token_file", TOKEN),
    ],
)
def test_a_secret_in_the_configuration_file_is_not_printed(tmp_path: Path, table: str, secret: str) -> None:
    (file := tmp_path / "agent.toml").write_text(f'{table} = "{secret}"\n')

    assert_hidden(secret, run(tmp_path, "agent", "--check", "--config", str(file)).stderr)


def test_a_missing_key_file_is_still_named(tmp_path: Path) -> None:
    path = str(tmp_path / "shop.key")

    assert path in run(tmp_path, "agent", "--check", "--key-file", path).stderr


def test_a_failed_reload_logs_no_key(agent: StartAgent, tmp_path: Path) -> None:
    file = tmp_path / "agent.toml"
    file.write_text(f'[[pool]]\nid = 1\nkey_file = "{key_file(tmp_path, KEYS[0])}"\n')
    a = agent("a", "--config", str(file))
    file.write_text(f'[[pool]]\nid = 1\nkey_file = "{KEY_WITH_SLASHES}"\n')

    a.process.send_signal(signal.SIGHUP)

    assert_hidden(KEY_WITH_SLASHES, "gossip: " + a.event("log", level="error")["text"])


def append_output(file: Path, *words: str) -> int:
    with file.open("a") as output:
        return start_command(file.parent, *words, stdout=output).wait()


@pytest.mark.parametrize(
    ("content", "before", "after"),
    [("", 0o644, 0o600), ("", 0o660, 0o600), ("# old\n", 0o644, 0o600), ("# old\n", 0o640, 0o640)],
)
def test_a_generated_key_goes_to_a_private_file(tmp_path: Path, content: str, before: int, after: int) -> None:
    (file := tmp_path / "key").write_text(content)
    file.chmod(before)

    assert append_output(file, "keys", "generate") == DONE

    assert file.stat().st_mode & 0o777 == after and len(base64.b64decode(file.read_text().split()[-1])) == 32


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("setpriv"), reason="gives a file to another user")
def test_no_key_goes_to_a_file_that_stays_open(tmp_path: Path) -> None:
    (file := tmp_path / "key").touch()
    file.chmod(0o644)
    os.chown(file, 65534, 65534)

    with under(*WITHOUT_PRIVILEGES):
        assert append_output(file, "keys", "generate") == FAILED and file.read_text() == ""


def test_the_url_of_the_dashboard_goes_to_a_private_file(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a")
    (file := tmp_path / "url").touch()
    file.chmod(0o644)

    assert append_output(file, "dashboard", "--agent", a.ready["control"]) == DONE

    assert file.stat().st_mode & 0o777 == 0o600 and file.read_text() == f"{a.url}\n"

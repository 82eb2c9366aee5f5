"""The commands and their options. Scripts rely on them, so they may only be added."""

import re
from pathlib import Path

import pytest
from cli import DONE, run

AGENT, POOL = "--agent --token-file", "--agent --token-file --pool --json"
OPTIONS = {
    "agent": "--app --json --config --name --bind --advertise --set --pool --seed --meta --key-file --allow-unencrypted "
    "--http --http-port --token-file --read-token-file --ready-timeout --control --log-level --message-text --check",
    "demo": "--json --nodes --port --once",
    "members": f"{POOL} --app --state --name",
    "watch": f"{POOL} --message-text --all",
    "dashboard": f"{AGENT} --json",
    "topics": f"{POOL} --app",
    "metrics": f"{AGENT} --app",
    "ping": POOL,
    "explain": POOL,
    "doctor": f"{POOL} --app --timeout --as --key-file",
    "send": f"{POOL} --reliable",
    "broadcast": POOL,
    "request": f"{POOL} --header --timeout",
    "call": f"{POOL} --app --header --timeout --key --all",
    "publish": f"{POOL} --app --header --lines --timeout",
    "subscribe": f"{POOL} --app --prefix",
    "map": f"{POOL} --app --limit --get --set --delete --dump --load --member --file --partial --ttl",
    "join": POOL,
    "leave": f"{AGENT} --json",
    "meta": POOL,
    "forget": f"{POOL} --app --accept-loss",
    "keys generate": "--bits",
    "keys rotate": f"{POOL} --app --timeout --until --without-crashed --without-lost --never-send --shut-out",
    "keys list": f"{POOL} --app",
    "keys install": f"{POOL} --app",
    "keys use": POOL,
    "keys remove": POOL,
    "completion": "",
    "man": "",
}
TOP_LEVEL = list(dict.fromkeys(command.split()[0] for command in OPTIONS))
VARIABLES = (
    "CONFIG NAME BIND ADVERTISE SEEDS META KEY KEY_FILE ALLOW_UNENCRYPTED HTTP TOKEN TOKEN_FILE READ_TOKEN "
    "READ_TOKEN_FILE CONTROL LOG_LEVEL MESSAGE_TEXT READY_TIMEOUT WORKER_PORTS MAP_FILE MIN_HOSTS AGENT"
)

STATUSES = {
    "": set(),
    "keys": set(),
    **dict.fromkeys(("agent", "demo"), {0, 1, 2, 130, 143}),
    **dict.fromkeys(("request", "call"), {*range(8), 130}),
    **dict.fromkeys(("keys generate", "completion", "man"), {0, 1, 2, 130}),
}
"""Those of the commands whose statuses differ from the usual ones."""


def options_in(text: str) -> set[str]:
    return set(re.findall(r"(?<![\w-])--[a-z][a-z-]*", text))


def completions(folder: Path, *words: str, **variables: str) -> list[str]:
    done = run(folder, "__complete", *words, **variables)
    assert done.returncode == DONE, done.stderr
    return [line.partition("\t")[0] for line in done.stdout.splitlines()]


@pytest.mark.parametrize("command", ["", "keys", *OPTIONS])
def test_help_reads_well(tmp_path: Path, command: str) -> None:
    done = run(tmp_path, *command.split(), "--help")

    out = done.stdout
    assert (done.returncode, done.stderr) == (DONE, "")
    assert "None" not in out and "SUPPRESS" not in out
    statuses = re.findall(r"(?m)^ +(\d+) ", out.lower().partition("exit statuses:")[2])
    assert set(map(int, statuses)) == STATUSES.get(command, {0, 1, 2, 3, 4, 130})
    assert "\t" not in out
    assert max(map(len, out.splitlines())) <= 100
    assert options_in(out) >= set(OPTIONS.get(command, "").split())
    if not command:
        groups = [name for name in re.findall(r"(?m)^(\w+):$", out.lower()) if name != "usage"]
        assert groups == ["run", "inspect", "send", "administer", "options"]
        assert sorted(re.findall(r"(?m)^ {1,4}([a-z]+)  ", out)) == sorted(TOP_LEVEL)


def test_completion_offers_exactly_these_commands(tmp_path: Path) -> None:
    actions = [f"keys {action}" for action in completions(tmp_path, "keys", "")]

    assert sorted([*completions(tmp_path, ""), *actions]) == sorted(["keys", *OPTIONS]) and len(OPTIONS) == 29


@pytest.mark.parametrize("command", OPTIONS)
def test_completion_offers_exactly_these_options(tmp_path: Path, command: str) -> None:
    assert sorted(completions(tmp_path, *command.split(), "--")) == sorted(["--help", *OPTIONS[command].split()])


def test_the_manual_page_has_each_command_with_its_options(tmp_path: Path) -> None:
    page = run(tmp_path, "man").stdout.replace("\\-", "-")
    sections = re.findall(r'(?ms)^\.SS "?gossip ((?:keys )?[a-z]+)\b(.*?)(?=^\.S[SH] |\Z)', page)

    assert sorted(name for name, _ in sections if name != "keys") == sorted(OPTIONS)
    for name, text in sections:
        assert options_in(text) >= set(OPTIONS.get(name, "").split()), name
    assert set(re.findall(r"\bGOSSIP_([A-Z_]+)", page)) == set(VARIABLES.split())

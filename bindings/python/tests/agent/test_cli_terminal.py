"""What people see: tables that fit, completion, the manual page, and Ctrl-C."""

import os
import pty
import random
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

import pytest
from cli import COMMAND, StartAgent, environment, run, run_here, start_command
from gossip_agent.cli import entries
from gossip_agent.cli.completion import SCRIPTS, candidates
from gossip_agent.cli.manual import page
from gossip_agent.cli.parser import build
from gossip_agent.cli.watch import State, _without_gaps
from gossip_agent.output.table import cut, fit, width
from gossip_agent.state import GONE
from support import DEADLINE

pytestmark = pytest.mark.slow

HEAD = ("pool", "name", "address", "state", "rtt", "meta")
LONG = "ip-10-0-12-31.eu-west-1.compute.internal"


def member(name: str, state: str = "alive", number: int = 1) -> dict[str, Any]:
    return {
        "pool": 1, "name": name, "endpoint": f"10.0.{number >> 8}.{number & 255}:7946", "state": state, "rtt_ms": 0.51,
        "meta": "role=web " * 20,
    }  # fmt: skip


@pytest.mark.parametrize("columns", [200, 130, 80, 60, 40])
@pytest.mark.parametrize("address", ["10.0.0.1:7946", "[2001:db8:1:2:3:4:5:6]:65535"])
def test_state_and_address_are_always_there(columns: int, address: str) -> None:
    row = ["1", LONG, address, "suspect", "12.34 ms", "role=web zone=eu-west-1a " * 8]
    head, line = fit(HEAD, [row], columns=columns)
    assert address in line and "suspect" in line and "ip-10" in line
    assert len(line) <= columns or (columns, address[0]) == (40, "[")
    assert line.index("suspect") == head.index("state") and line.index(address) == head.index("address")


@pytest.mark.parametrize("columns", [200, 120, 80])
@pytest.mark.parametrize("key", ["flags/dark", "k" * 255])
def test_the_table_of_the_map_gives_the_value_the_room(columns: int, key: str) -> None:
    written = "2026-01-01T00:00:00Z"
    _, line = fit(entries.HEAD, [[key, "shared", LONG, written, written, "256", "v" * 256]], columns=columns)
    assert len(line) <= columns and all(part in line for part in (key[:10], "ip-10", "v" * 23))
    assert (written in line) == (columns > 80)


@pytest.mark.parametrize(
    ("text", "columns"),
    [
        ("👩\u200d👩\u200d👧", 2), ("👩🏽\u200d💻", 2), ("🏳\ufe0f\u200d🌈", 2), ("🇩🇪🇫🇷", 4), ("می\u200cخواهم", 7),
        ("🏴\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f", 2),
    ],
)  # fmt: skip
def test_joined_characters_are_text(text: str, columns: int) -> None:
    assert fit(["value"], [[text]])[1] == text and width(text) == columns
    assert cut(text * 9, 2 * columns + 1, "utf-8") == text * 2 + "…"


def test_invisible_characters_that_join_nothing_are_escaped() -> None:
    assert fit(["value"], [["a\u200db\u202eé\u200c\u200c\U000e0067"]])[1] == "a\\u200db\\u202eé\u200c\\u200c\\U000e0067"


def test_wide_characters_and_others_that_a_terminal_cannot_show() -> None:
    _, *rows = fit(HEAD, [["1", name, "a", "alive", "", ""] for name in ("日本語", "abc", "e\u0301")])
    assert len({width(row[: row.index("alive")]) for row in rows}) == 1
    _, row = fit(HEAD, [["1", "Zoë\x1b\udcff", "a", "alive", "", ""]], encoding="ascii")
    assert r"Zo\xeb\x1b\udcff" in row
    assert cut(LONG, 12, "utf-8", keep_end=True) == "ip-10-0-…nal" and cut("日本語", 4, "ascii") == "日~"


def test_members_in_trouble_come_first_and_events_stay_visible() -> None:
    state = State(None)
    members = [member(f"node-{number:03}", number=number) for number in range(150)]
    members[120]["state"] = "suspect"
    gone = [member("gone", "left"), member("lost", "dead")]
    log = {"time": "2026-01-01T00:00:00Z", "event": "log", "level": "warning"}
    state.take(
        {
            "event": "snapshot", "node": {"name": LONG, "addresses": ["10.0.0.1:7946"]},
            "pools": [{"id": 1, "members": members, "gone": gone}],
            "events": [{**log, "text": f"event {number} {'x' * 100}"} for number in range(20)],
        }
    )  # fmt: skip
    lines = state.lines(os.terminal_size((80, 24)), "utf-8", False)
    assert len(lines) < 24 and max(map(len, lines)) < 80
    assert [line.split()[1] for line in lines[3:6]] == ["lost", "node-120", "node-000"]
    assert "event 19" in lines[-1] and "event 15" in lines[-5]
    listed = sum("alive" in line or "suspect" in line or "dead" in line for line in lines)
    assert f"and {152 - listed} more members; see: gossip members" in lines


def snapshot(told: int, *events: dict[str, Any], started: str = "then", **more: Any) -> dict[str, Any]:
    return {"event": "snapshot", "time": "9", "started": started, "told": told, "earlier": [], "events": events, **more}


def event(time: str, name: str) -> dict[str, Any]:
    return {"time": time, "event": "join", "pool": 1, "name": name}


def test_lines_of_events_have_no_gap_where_the_agent_has_cut_them_off() -> None:
    a, b, c, d, e = (event(time, name) for time, name in ("1a", "2b", "2c", "3d", "4e"))
    # It was cut off after `b`; `c` has the same time, and the agent has forgotten two events.
    stream = [snapshot(1, a), b, snapshot(7, b, c, d), e, snapshot(1, event("5", "f"), started="now")]

    told = [one for one in _without_gaps(iter(stream)) if one["event"] != "snapshot"]

    assert [one.get("name") for one in told] == ["b", "c", "d", None, "e", "f"]
    assert told[3]["text"].startswith("3 events are missing")


def test_who_went_long_ago_is_forgotten() -> None:
    state = State(None)
    node = {"name": "a", "addresses": []}
    state.take(snapshot(0, node=node, pools=[{"id": 1, "members": [member("a")], "gone": [member("first", "left")]}]))
    for number in range(1000):
        state.take({**member(f"job-{number}"), "event": "join"})
        state.take({**member(f"job-{number}", "left"), "event": "leave"})
    assert len(state.members) == 1 + GONE and (1, "job-999") in state.members and (1, "first") not in state.members


def test_a_member_whose_name_the_terminal_cannot_show_is_listed(agent: StartAgent) -> None:
    a = agent("Zoë-日本")
    done = a.tell_apart("members", PYTHONIOENCODING="ascii", PYTHONUTF8="0")
    assert done.returncode == 0 and r"Zo\xeb-\u65e5\u672c" in done.stdout, done.stderr
    for words in (["ping", "Zoë-日本"], ["explain", "Zoë-日本"], ["keys", "list"]):
        assert "Traceback" not in a.tell_apart(*words, PYTHONIOENCODING="ascii").stderr


# Ctrl-C


def test_the_demonstration_ends_in_good_order_whenever_it_is_interrupted(tmp_path: Path) -> None:
    chance = random.Random(5)
    for _ in range(6):
        process = start_command(tmp_path, "demo", "--nodes", "3")
        process.line()
        # Any moment of the scene: a point in time is what this is about.
        time.sleep(chance.random() * 1.5)
        process.send_signal(signal.SIGINT)
        out, err = process.finish(), process.log()
        assert "Traceback" not in err and "wrong" not in err, out + err


# Completion


def words(*given: str) -> list[str]:
    return [word for word, _ in candidates(build(), given)]


def test_what_may_come_next(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.startswith("GOSSIP_")]:
        monkeypatch.delenv(name)
    assert words("me") == ["members", "metrics", "meta"] or sorted(words("me")) == ["members", "meta", "metrics"]
    assert set(words("keys", "")) == {"generate", "list", "install", "use", "remove", "rotate"}
    assert words("agent", "--http", "") == ["token", "local", "open", "off"]
    assert words("agent", "--ke") == ["--key-file"] and words("agent", "--key-file", "") == [":files"]
    assert words("--ver") == ["--version"] and words("keys", "install", "x") == [":files"]
    assert words("keys", "generate", "--bits", "1") == ["128", "192"]
    monkeypatch.setenv("GOSSIP_AGENT", str(tmp_path / "none"))
    assert words("ping", "") == []


@pytest.mark.parametrize("shell", sorted(SCRIPTS))
def test_a_shell_completes_commands_members_and_files(shell: str, agent: StartAgent, tmp_path: Path) -> None:
    if not shutil.which(shell):
        pytest.skip(f"{shell} is not here")
    a = agent("web-1")
    script = tmp_path / "script"
    script.write_text(run_here(tmp_path, "completion", shell).stdout)
    (tmp_path / "some keys").write_text("")
    command = tmp_path / "bin" / "gossip"
    command.parent.mkdir()
    command.write_text(f'#!/bin/sh\nexec {" ".join(COMMAND)} "$@"\n')
    command.chmod(0o755)

    def complete(line: str) -> str:
        if shell == "bash":
            text = f"""source {script}; COMP_WORDS=({line} ""); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))
                COMP_LINE="{line} "; COMP_POINT=${{#COMP_LINE}}
                _gossip; printf '%s\\n' "${{COMPREPLY[@]}}\""""
        elif shell == "fish":
            text = f"source {script}; complete -C '{line} '"
        else:
            # The functions of the completion system print what they are given.
            text = f"""compdef() {{ }}; _describe() {{ print -l -- "${{(@P)2}}" }}; _files() {{ print -l -- * }}
                source {script}; words=({line} ""); CURRENT=${{#words}}; _gossip"""
        done = subprocess.run(
            [shell, "-c", text], capture_output=True, text=True, cwd=tmp_path, timeout=DEADLINE, check=False,
            env=environment(
                tmp_path, PATH=f"{command.parent}:{os.environ['PATH']}", GOSSIP_AGENT=a.ready["control"], HOME=str(tmp_path)
            ),
        )  # fmt: skip
        assert done.returncode == 0 or shell == "bash", done.stderr
        return done.stdout

    assert {"agent", "members", "keys"} <= {re.split(r"[\t:]", line)[0] for line in complete("gossip").splitlines()}
    assert "web-1" in complete("gossip ping") and re.search(r"some\\? keys", complete("gossip keys install"))


def test_bash_completes_words_that_it_splits(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("db@web:1", "--http", "local")
    (tmp_path / "script").write_text(SCRIPTS["bash"])
    (tmp_path / "old:some keys").write_text("")
    (tmp_path / "some keys").write_text("")
    lines = {
        f"ping --agent {a.address} --pool=1 ": "db@web:1",
        f"ping --agent={a.address} db@w": "db@web:1",
        f"ping --agent {a.address} db@web:": "db@web:1",
        "keys install old:s": "old:some keys",
        "keys install some\\ k": "some keys",
        'keys install ./"some k': "./some keys",
        # A path that cannot be completed stays as it is.
        "keys install o\\ld:s": "old:s",
    }
    # Tab completes each line; then Ctrl-A goes to its start, to insert a command that prints the last word.
    typed = "".join(f"gossip {line}\t\x01last \n" for line in lines)
    start = f'source ./script; gossip() {{ {" ".join(COMMAND)} "$@"; }}; last() {{ echo "${{!#}}"; }}\n'
    done = subprocess.run(
        ["bash", "--norc", "-i"], input=start + typed, capture_output=True, text=True, cwd=tmp_path, timeout=DEADLINE,
        env=environment(tmp_path, HOME=str(tmp_path), TERM="dumb", GOSSIP_AGENT=str(tmp_path / "none")),
        start_new_session=True, check=False,
    )  # fmt: skip
    assert done.stdout.splitlines() == list(lines.values()), done.stderr


def test_a_name_that_means_something_to_a_shell_is_not_completed(
    agent: StartAgent, monkeypatch: pytest.MonkeyPatch
) -> None:
    a = agent("$(reboot)")
    monkeypatch.setenv("GOSSIP_AGENT", a.ready["control"])
    assert words("ping", "") == []


def test_completion_lists_the_members_of_the_agent_and_pool_on_the_line(
    agent: StartAgent, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("GOSSIP_AGENT", agent("a").ready["control"])
    other = agent("b").ready["control"]
    assert words("ping", "--agent", other, "") == words("ping", f"--agent={other}", "--pool", "1", "") == ["b"]
    assert words("ping", "--pool", "2", "") == []
    # Shells pass the words as they were typed.
    monkeypatch.setenv("HOME", str(Path(other).parent))
    for typed in (f"'{other}'", f"~/{Path(other).name}", f'"$HOME"/{Path(other).name}'):
        assert words("ping", "--agent", typed, "") == ["b"]
    assert words("ping", "--agent", "'", "") == []


# The manual page


@pytest.mark.parametrize(("reaction", "status"), [(":", 0), ("exit 1", 130)])
def test_ctrl_c_in_the_manual_page_is_left_to_the_pager(tmp_path: Path, reaction: str, status: int) -> None:
    man = tmp_path / "man"
    # The signal goes to the whole process group, as a terminal sends it.
    man.write_text(f"#!/bin/sh\ntrap '{reaction}' INT\nwhile read -r line; do :; done\nkill -INT 0\n")
    man.chmod(0o755)
    leader, follower = pty.openpty()
    try:
        done = subprocess.run(
            [*COMMAND, "man"], stdout=follower, process_group=0, timeout=DEADLINE, check=False,
            env=environment(tmp_path, PATH=str(tmp_path)),
        )  # fmt: skip
    finally:
        os.close(leader)
        os.close(follower)
    assert done.returncode == status


def test_the_manual_page_names_every_command_and_option() -> None:
    text = page(build()).replace("\\-", "-")
    for name in ("gossip keys rotate", "--key-file FILE", "GOSSIP_KEY_FILE", "--without-lost", "EXIT STATUS"):
        assert name in text
    assert "None" not in text


@pytest.mark.skipif(not shutil.which("groff"), reason="groff is not here")
def test_the_manual_page_is_right_for_troff(tmp_path: Path) -> None:
    source = run(tmp_path, "man").stdout
    done = subprocess.run(
        ["groff", "-man", "-Tutf8", "-ww", "-Kutf8"], input=source, capture_output=True, text=True, check=True
    )
    assert done.stderr == "" and "gossip keys rotate [FILE]" in re.sub(r".\x08|\x1b\[[0-9;]*m", "", done.stdout)

"""What people see: tables that fit, completion, the manual page, and Ctrl-C."""

import json
import os
import pty
import random
import re
import shlex
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import pytest
from cli import COMMAND, DONE, FAILED, StartAgent, assert_no_crash, environment, run, start_command
from support import DEADLINE

from .fakes import TIME, Json, event, fake_agent, member, snapshot, stream, watched
from .terminal import ASCII_LOCALE, Terminal, screen_of
from .test_surface import completions

pytestmark = pytest.mark.slow

LONG = "ip-10-0-12-31.eu-west-1.compute.internal"


def table_of(folder: Path, members: list[Json], columns: int = 200, **variables: str) -> list[str]:
    with fake_agent(lambda *_: snapshot(members)) as fake:
        return screen_of(folder, columns, "members", "--agent", fake.address, **variables)


def meta_within(folder: Path, meta: str, room: int) -> str:
    """The last column of a table that has only so much room for it."""
    head, _ = table_of(folder, [member("a", meta=meta)])
    return table_of(folder, [member("a", meta=meta)], head.index("meta") + room)[1][head.index("meta") :]


def screen_of_watch(folder: Path, events: list[Json], size: tuple[int, int], until: str) -> list[str]:
    """The first whole screen that contains a text."""
    ended = threading.Event()

    def endless() -> Iterator[Json]:
        yield from events
        # The screen is redrawn only after an event.
        while not ended.wait(0.05):
            yield {"time": TIME, "event": "numbers", "pools": {}, "port": {}}

    def found(output: str) -> list[str]:
        return [frame for frame in re.findall(r"(?s)\x1b\[H(.*?)\x1b\[J", output) if until in frame]

    with fake_agent(lambda *_: stream(endless())) as fake, ExitStack() as stack:
        stack.callback(ended.set)
        with Terminal(folder, "watch", "--agent", fake.address, size=size, variables={"NO_COLOR": "1"}) as terminal:
            return found(terminal.read(found))[0].replace("\x1b[K", "").splitlines()


@pytest.mark.parametrize("columns", [200, 130, 80, 60, 40])
@pytest.mark.parametrize("address", ["10.0.0.1:7946", "[2001:db8:1:2:3:4:5:6]:65535"])
def test_state_and_address_are_always_there(tmp_path: Path, columns: int, address: str) -> None:
    row = member(LONG, "suspect", endpoint=address, rtt_ms=12.34, meta="role=web zone=eu-west-1a " * 8)
    head, line = table_of(tmp_path, [row], columns)
    assert address in line and "suspect" in line and "ip-10" in line
    assert len(line) <= columns or (columns, address[0]) == (40, "[")
    assert line.index("suspect") == head.index("state") and line.index(address) == head.index("address")


@pytest.mark.parametrize("columns", [200, 120, 80])
@pytest.mark.parametrize("key", ["flags/dark", "k" * 255])
def test_the_table_of_the_map_gives_the_value_the_room(tmp_path: Path, columns: int, key: str) -> None:
    written = "2026-01-01T00:00:00Z"
    entry = {"key": key, "writer": LONG, "own": False, "written": TIME, "expires": TIME, "size": 256}
    entry |= {"text": "v" * 256, "shortened": False}
    page = {"pool": 1, "total": 1, "complete": True, "values": True, "entries": [entry], "with_token": False}
    with fake_agent(lambda *_: page) as fake:
        _, line = screen_of(tmp_path, columns, "map", "--agent", fake.address)
    assert len(line) <= columns and all(part in line for part in (key[:10], "ip-10", "v" * 23))
    assert (written in line) == (columns > 80)


@pytest.mark.parametrize(
    ("text", "columns"),
    [
        ("👩\u200d👩\u200d👧", 2), ("👩🏽\u200d💻", 2), ("🏳\ufe0f\u200d🌈", 2), ("🇩🇪🇫🇷", 4), ("می\u200cخواهم", 7),
        ("🏴\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f", 2),
    ],
)  # fmt: skip
def test_joined_characters_are_text(tmp_path: Path, text: str, columns: int) -> None:
    _, row, ruler = table_of(tmp_path, [member(text), member("x" * 10)])
    assert row == ruler.replace("x" * 10, text + " " * (10 - columns))
    assert meta_within(tmp_path, text * 9, 3 * columns + 1) == text * 3 + "…"


def test_invisible_characters_that_join_nothing_are_escaped(tmp_path: Path) -> None:
    _, row = table_of(tmp_path, [member("a", meta="a\u200db\u202eé\u200c\u200c\U000e0067")])
    assert row.endswith("  a\\u200db\\u202eé\u200c\\u200c\\U000e0067")


def test_wide_characters_and_others_that_a_terminal_cannot_show(tmp_path: Path) -> None:
    _, *rows = table_of(tmp_path, [member(name) for name in ("日本語", "abc", "e\u0301")])
    assert len({row.replace("日本語", "abc   ").replace("e\u0301  ", "abc") for row in rows}) == 1
    assert r"Zo\xeb\x1b\udcff" in table_of(tmp_path, [member("Zoë\x1b\udcff")], 200, **ASCII_LOCALE)[1]
    # The name gets its least width of 12.
    assert table_of(tmp_path, [member(LONG)], 30)[1].split()[0] == "ip-10-0-…nal"
    assert table_of(tmp_path, [member(LONG)], 30, **ASCII_LOCALE)[1].split()[0] == "ip-10-0-~nal"
    assert meta_within(tmp_path, "日本語" * 3, 8) == "日本語…"


def test_members_in_trouble_come_first_and_events_stay_visible(tmp_path: Path) -> None:
    members = [member(f"node-{number:03}", meta="role=web " * 20) for number in range(150)]
    members[120]["state"] = "suspect"
    gone = [member("gone", "left"), member("lost", "dead")]
    log = {"time": TIME, "event": "log", "level": "warning"}
    events = [{**log, "text": f"event {number} {'x' * 100}"} for number in range(20)]

    lines = screen_of_watch(tmp_path, [snapshot(members, gone, LONG, events=events)], (80, 24), until="lost")

    assert len(lines) < 24 and max(map(len, lines)) < 80
    assert [line.split()[1] for line in lines[3:6]] == ["lost", "node-120", "node-000"]
    assert "event 19" in lines[-1] and "event 15" in lines[-5]
    listed = sum("alive" in line or "suspect" in line or "dead" in line for line in lines)
    assert f"and {152 - listed} more members; see: gossip members" in lines


def test_lines_of_events_have_no_gap_where_the_agent_has_cut_them_off(tmp_path: Path) -> None:
    at = "2026-01-01T00:00:0{}.000Z".format
    a, b, c, d, e, f = (event("join", member(name), at(time)) for time, name in zip("122345", "abcdef", strict=True))
    # It was cut off after `b`; `c` has the same time, and the agent has forgotten two events.
    streams = [
        stream([snapshot(told=1, events=[a]), b]),
        stream([snapshot(told=7, events=[b, c, d], time=at(3)), e]),
        stream([snapshot(told=1, events=[f], time=at(5), started=at(5))]),
    ]

    told = list(map(json.loads, watched(tmp_path, streams, "--json")))

    assert [one.get("name") for one in told] == ["b", "c", "d", None, "e", "f"]
    assert told[3]["text"].startswith("3 events are missing")


def test_who_went_long_ago_is_forgotten(tmp_path: Path) -> None:
    events = [snapshot([member("a")], [member("first", "left")])]
    for number in range(1000):
        events += [event("join", member(f"job-{number}")), event("leave", member(f"job-{number}", "left"))]
    events.append({"time": TIME, "event": "log", "level": "warning", "text": "that was all"})

    lines = screen_of_watch(tmp_path, events, (100, 1100), until="that was all")

    names = [line.split()[1] for line in lines if line.startswith("1 ")]
    assert names == ["a", *(f"job-{number}" for number in range(1000 - 256, 1000))]


def test_a_member_whose_name_the_terminal_cannot_show_is_listed(agent: StartAgent) -> None:
    a = agent("Zoë-日本")
    done = a.tell("members", **ASCII_LOCALE)
    assert done.returncode == 0 and r"Zo\xeb-\u65e5\u672c" in done.stdout, done.stderr
    for words in (["ping", "Zoë-日本"], ["explain", "Zoë-日本"], ["keys", "list"]):
        done = a.tell(*words, **ASCII_LOCALE)
        assert done.returncode in (DONE, FAILED) and (done.stdout + done.stderr).isascii()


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
        assert_no_crash(err)
        assert "wrong" not in err, out + err


# Completion


def test_what_may_come_next(tmp_path: Path) -> None:
    words = partial(completions, tmp_path, GOSSIP_AGENT=str(tmp_path / "none"))
    assert sorted(words("me")) == ["members", "meta", "metrics"]
    assert set(words("keys", "")) == {"generate", "list", "install", "use", "remove", "rotate"}
    assert words("agent", "--http", "") == ["token", "local", "open", "off"]
    assert words("agent", "--ke") == ["--key-file"] and words("agent", "--key-file", "") == [":files"]
    assert words("--ver") == ["--version"] and words("keys", "install", "x") == [":files"]
    assert words("keys", "generate", "--bits", "1") == ["128", "192"]
    assert words("ping", "") == []


@pytest.mark.parametrize("shell", ["bash", "fish", "zsh"])
def test_a_shell_completes_commands_members_and_files(shell: str, agent: StartAgent, tmp_path: Path) -> None:
    if not shutil.which(shell):
        pytest.skip(f"{shell} is not here")
    a = agent("web-1")
    script = tmp_path / "script"
    script.write_text(run(tmp_path, "completion", shell).stdout)
    (tmp_path / "some keys").write_text("")
    command = tmp_path / "bin" / "gossip"
    command.parent.mkdir()
    command.write_text(f'#!/bin/sh\nexec {shlex.join(COMMAND)} "$@"\n')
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
    (tmp_path / "script").write_text(run(tmp_path, "completion", "bash").stdout)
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
    start = f'source ./script; gossip() {{ {shlex.join(COMMAND)} "$@"; }}; last() {{ echo "${{!#}}"; }}\n'
    done = subprocess.run(
        ["bash", "--norc", "-i"], input=start + typed, capture_output=True, text=True, cwd=tmp_path, timeout=DEADLINE,
        env=environment(tmp_path, HOME=str(tmp_path), TERM="dumb", GOSSIP_AGENT=str(tmp_path / "none")),
        start_new_session=True, check=False,
    )  # fmt: skip
    assert done.stdout.splitlines() == list(lines.values()), done.stderr


def test_a_name_that_means_something_to_a_shell_is_not_completed(agent: StartAgent) -> None:
    a = agent("$(reboot)")
    assert completions(a.folder, "ping", "", GOSSIP_AGENT=a.ready["control"]) == []


def test_completion_lists_the_members_of_the_agent_and_pool_on_the_line(agent: StartAgent, tmp_path: Path) -> None:
    words = partial(completions, tmp_path, GOSSIP_AGENT=agent("a").ready["control"], HOME=str(tmp_path))
    other = agent("b").ready["control"]
    assert words("ping", "--agent", other, "") == words("ping", f"--agent={other}", "--pool", "1", "") == ["b"]
    assert words("ping", "--pool", "2", "") == []
    # Shells pass the words as they were typed.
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


def test_the_manual_page_names_every_command_and_option(tmp_path: Path) -> None:
    text = run(tmp_path, "man").stdout.replace("\\-", "-")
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

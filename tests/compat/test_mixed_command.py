"""The command of the last release works with today's agent, and today's command with the agent of that release."""

import base64
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from release_build import SOURCES
from rig.paths import ROOT
from rig.process import Drained, Process, supervised
from rig.waiting import DEADLINE, eventually

COMMAND = (sys.executable, "-m", "gossip")
OLD_KEY, NEW_KEY, SPARE_KEY = (base64.b64encode(bytes([number]) * 32).decode() for number in range(3))
TOKEN = "a-token-of-some-length"
# `ping` and a rotation wait for `probe_timeout`, and no member may fail during a pause.
POOL = "1,map_size=1MiB,probe_timeout=2s,probe_interval=4s,suspicion_mult=100"
SERVER = """
import sys, gossip
with gossip.Gossip(gossip.Config(name="server", bind_addr="127.0.0.1", bind_port=0)) as node:
    pool = node.register_pool(gossip.PoolConfig.lan(1, keys=[bytes(32)], map_size=1 << 20, suspicion_mult=100))
    pool.serve("shout", lambda request: request.data.upper() + request.headers.get("end", "").encode())
    messages = pool.messages()
    print(pool.local_node.endpoint, flush=True)
    for _ in sys.stdin:
        print(messages.get().data.decode(), flush=True)
"""


class Pair:
    """A running agent of one release, and the command of the other. The agent has joined a member that serves."""

    def __init__(self, folder: Path, of_command: Path, of_agent: Path) -> None:
        self.folder = folder
        kept = {name: value for name, value in os.environ.items() if not name.startswith("GOSSIP_")}
        options = ["--name", "agent", "--bind", "127.0.0.1:0", "--pool", POOL, "--control", str(folder / "agent.sock")]
        options += ["--key-file", self.key_file("keys", OLD_KEY), "--json"]
        self.agent = Drained(
            *COMMAND, "agent", *options, env={**kept, "PYTHONPATH": str(of_agent), "GOSSIP_TOKEN": TOKEN}
        )
        self.ready = json.loads(self.agent.line())
        self._variables = {**kept, "PYTHONPATH": str(of_command), "GOSSIP_AGENT": self.ready["control"]}
        self.server = Process(sys.executable, "-c", SERVER, env={**kept, "PYTHONPATH": str(ROOT / SOURCES)})
        address = self.server.line()
        assert self.json("join", address)["joined"] == [address]

    def key_file(self, name: str, key: str) -> str:
        (file := self.folder / name).touch(0o600)
        file.write_text(f"{key}\n")
        return str(file)

    def run(self, *words: str, status: int = 0, input: str = "", **variables: str) -> str:
        done = subprocess.run(
            [*COMMAND, *words], input=input, capture_output=True, text=True, env=self._variables | variables,
            timeout=DEADLINE, check=False,
        )  # fmt: skip
        assert done.returncode == status, done
        return done.stdout

    def json(self, *words: str) -> Any:
        return json.loads(self.run(*words, "--json"))

    def start(self, *words: str) -> Process:
        return Process(*COMMAND, *words, env=self._variables)

    def next_message(self) -> str:
        self.server.send("")
        return self.server.line()


@pytest.fixture(params=["former command", "former agent"])
def pair(request: pytest.FixtureRequest, last_release: Path, tmp_path: Path) -> Iterator[Pair]:
    former, today = last_release / SOURCES, ROOT / SOURCES
    with supervised():
        yield Pair(tmp_path, *((former, today) if request.param == "former command" else (today, former)))


def test_commands_that_inspect(pair: Pair) -> None:
    assert [row.split()[1] for row in pair.run("members").splitlines()] == ["name", "agent", "server"]
    assert pair.json("members", "--name", "^server$")["state"] == "alive"
    assert pair.run("__complete", "ping", "se").startswith("server\t")
    assert "\ngossip_build_info{" in pair.run("metrics")
    assert "shout" in pair.run("topics")
    assert pair.run("ping", "server").startswith("server answered in ")
    assert "conclusion: " in pair.run("explain", "server")
    assert "healthy: " in pair.run("doctor", "server", "--timeout", "15")

    url = pair.run("dashboard").strip()
    assert "server" in pair.run("members", GOSSIP_AGENT=url)
    pair.run("meta", "role=db", status=4, GOSSIP_AGENT=url)

    watchers = [pair.start("watch", *options) for options in ([], ["--json", "--all"])]
    eventually(lambda: "\ngossip_agent_followers 2\n" in pair.run("metrics"))
    pair.run("meta", "role=db", GOSSIP_AGENT=pair.ready["address"], GOSSIP_TOKEN=TOKEN)
    for watcher in watchers:
        watcher.says(".*update.*role=db.*")
    watchers[1].says('.*"event":"numbers".*')


def test_commands_that_send(pair: Pair) -> None:
    for text, words in (
        ("one", ["send", "server"]),
        ("two", ["send", "server", "--reliable"]),
        ("three", ["broadcast"]),
    ):
        pair.run(*words, input=text)
        assert pair.next_message() == text

    assert pair.run("request", "server", "shout", "hello", "--header", "end=!") == "HELLO!"
    assert pair.run("call", "shout", "hello", "--key", "k") == "HELLO"
    assert pair.run("call", "shout", "hello", "--all") == "server: HELLO\n"
    pair.run("request", "server", "whisper", "hello", status=6)

    subscriber = pair.start("subscribe", "news", "--prefix", "--json")
    eventually(lambda: "subscribed" in subscriber.log())
    pair.run("publish", "news/1", "one", "--header", "by=ada")
    pair.run("publish", "news/2", "--lines", input="two\nthree\n")
    received = [json.loads(subscriber.line()) for _ in range(3)]
    assert [(it["subject"], it["text"]) for it in received] == [
        ("news/1", "one"),
        ("news/2", "two"),
        ("news/2", "three"),
    ]
    assert received[0]["headers"] == {"by": "ada"}


def test_commands_of_the_map(pair: Pair) -> None:
    eventually(lambda: pair.json("map", "--set", "flag", "on")["complete"])
    pair.run("map", "--set", "banner", "sale", "--ttl", "1h")
    assert pair.run("map", "--get", "flag") == "on"
    assert [row.split()[0] for row in pair.run("map").splitlines()] == ["key", "banner", "flag"]
    assert pair.json("map", "fl")["text"] == "on"

    pair.run("map", "--dump", "--file", dump := str(pair.folder / "dump"))
    pair.run("map", "--delete", "flag")
    pair.run("map", "--get", "flag", status=1)
    assert pair.json("map", "--load", dump)["loaded"] == 2
    assert pair.run("map", "--get", "flag") == "on"


def test_commands_that_administer(pair: Pair) -> None:
    def ring(*words: str) -> list[str]:
        return [key["fingerprint"] for key in pair.json("keys", *words)["keys"]]

    [old] = ring("list")
    _, spare = ring("install", pair.key_file("spare", SPARE_KEY))
    assert ring("use", old) == [old, spare]
    assert ring("remove", spare) == [old]
    assert "the new key is " in pair.run("keys", "rotate", pair.key_file("new", NEW_KEY))
    assert (pair.folder / "keys").read_text().split() == [NEW_KEY]

    pair.server.kill()
    pair.run("forget", "server")
    pair.agent.says('.*"event":"leave".*')
    assert pair.json("members", "--state", "left")["name"] == "server"

    pair.run("leave")
    assert pair.agent.wait() == 0

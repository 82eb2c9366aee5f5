"""With `--app`, the commands and the agent join the workers of an application."""

import json
import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import gossip
import pytest
from cli import (
    DONE,
    FAILED,
    KEYS,
    UNREACHABLE,
    USAGE,
    AgentProcess,
    environment,
    fingerprint,
    get,
    key_file,
    run,
    start_command,
)
from rig.pausing import PAUSED, assert_quiet, without_pauses
from support import DEADLINE

from .effects import announced_wait, meta_of, pool_of, ring_of, start, systemd, warnings_of


class Host:
    """A loopback address of its own, with ports that a developer's own workers don't use."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.address = "127.{}.{}.{}".format(*(1 + byte % 254 for byte in os.urandom(3)))
        self.variables = {"GOSSIP_BIND": f"{self.address}:17946"}

    def run(self, *words: str, app: str = "shop", **more: str) -> subprocess.CompletedProcess[str]:
        return run(self.folder, *words, "--app", app, **self.variables, **more)

    def output(self, *words: str, **more: str) -> str:
        done = self.run(*words, **more)
        assert (done.returncode, done.stderr) == (DONE, "")
        return done.stdout


class Forgiven(Host):
    """The same host, without the warnings about pauses in the errors of its commands."""

    def __init__(self, host: Host) -> None:
        self.folder, self.address, self.variables = host.folder, host.address, host.variables

    def run(self, *words: str, app: str = "shop", **more: str) -> subprocess.CompletedProcess[str]:
        done = super().run(*words, app=app, **more)
        done.stderr = without_pauses(done.stderr)
        return done


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return Host(tmp_path)


@pytest.fixture
def shop(host: Host) -> Iterator[gossip.Pool]:
    with gossip.connect("shop", bind_addr=host.address, bind_port=17946, map_file=host.folder / "shop.map") as pool:
        yield pool


@pytest.mark.slow
def test_each_command_joins_and_leaves(host: Host, shop: gossip.Pool) -> None:
    host = Forgiven(host)
    shop.serve("shout", lambda request: request.data.upper())
    with shop.subscribe("news") as news, shop.events(gossip.MemberLeft) as left:
        assert json.loads(host.output("members", "--json"))["name"] == shop.local_node.name
        assert "set tea" in host.output("map", "--set", "tea", "4.50") and shop.map["tea"] == b"4.50"
        assert json.loads(host.output("map", "--dump"))["text"] == "4.50"
        assert host.output("call", "shout", "hello") == "HELLO"
        assert "healthy" in host.output("doctor", host.address)
        assert "published 2 lines" in host.output("publish", "news", "--lines", input="a\nb\n")

        assert [getattr(news.get(DEADLINE), "data", None) for _ in range(2)] == [b"a", b"b"]
        assert not any(left.get(DEADLINE).failed for _ in range(6))


@pytest.mark.parametrize(("number", "status"), [(signal.SIGINT, 130), (signal.SIGTERM, -signal.SIGTERM)])
def test_a_subscriber_leaves_after_a_signal(host: Host, shop: gossip.Pool, number: int, status: int) -> None:
    variables = environment(host.folder, **host.variables)
    process = start_command(host.folder, "subscribe", "news", "--app", "shop", stderr="lines", env=variables)
    with shop.events(gossip.MemberLeft) as left:
        not_a_pause = f"(?!.*{PAUSED}).*"
        assert "subscribed" in process.says(not_a_pause)
        shop.publish("news", b"hello")
        assert process.says(not_a_pause).endswith("hello")
        process.send_signal(number)
        assert_quiet(process.finish(status))
        assert not left.get(DEADLINE).failed


@pytest.mark.slow
def test_without_workers_only_the_map_file_can_be_used(host: Host) -> None:
    for words in (["publish", "news", "hello"], ["map", "--dump"]):
        done = host.run(*words)
        assert (done.returncode, done.stdout) == (UNREACHABLE, "") and "no process of 'shop'" in done.stderr

    file = str(host.folder / "shop.map")
    assert f"{file} is new or empty" in host.run("map", "--set", "tea", "4.50", GOSSIP_MAP_FILE=file).stderr
    assert Forgiven(host).output("map", "--get", "tea", GOSSIP_MAP_FILE=file) == "4.50"


def test_members_are_listed_while_they_wait_for_another_host(host: Host) -> None:
    seeds = f"{host.address},{Host(host.folder).address}"
    waiting = gossip.connect("shop", bind_addr=host.address, bind_port=17946, seeds=seeds, min_hosts=2)
    try:
        waiting.stats()
        done = host.run("members", "--json", GOSSIP_SEEDS=seeds, GOSSIP_MIN_HOSTS="2")
    finally:
        waiting.shutdown()

    assert done.returncode == DONE and "'shop' is not ready: min_hosts needs 1 more" in done.stderr
    assert json.loads(done.stdout)["state"] == "alive"


def test_a_command_without_app_suggests_it(host: Host, shop: gossip.Pool) -> None:
    done = run(host.folder, "members", "--agent", host.variables["GOSSIP_BIND"])

    assert done.returncode == UNREACHABLE and "--app" in done.stderr


def test_a_write_that_no_member_keeps_fails(host: Host) -> None:
    with gossip.connect("shop", bind_addr=host.address, bind_port=17946, map_size=0):
        done = host.run("map", "--set", "tea", "4.50")

    assert (done.returncode, done.stdout) == (FAILED, "") and "may be lost" in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(("command", "status"), [("members", UNREACHABLE), ("agent", FAILED)])
def test_a_wrong_name_is_reported(host: Host, shop: gossip.Pool, command: str, status: int) -> None:
    done = host.run(command, app="shpo")

    assert done.returncode == status and "another application" in done.stderr


def test_the_agent_is_one_more_worker(host: Host, shop: gossip.Pool) -> None:
    shop.map["tea"] = b"4.50"
    variables = host.variables | {"GOSSIP_MAP_FILE": str(host.folder / "shop.map")}
    assert "valid" in host.output("agent", "--check", GOSSIP_MAP_FILE=variables["GOSSIP_MAP_FILE"])
    with closing(AgentProcess(host.folder, "--app", "shop", **variables)) as agent:
        agent.event("serving")

        assert agent.endpoint == (host.address, 17948) and get(agent.endpoint, "/")[0] == 200
        assert agent.tell("map", "--get", "tea").stdout == "4.50"
        assert agent.stop(signal.SIGINT) == DONE


def test_the_agents_sources_keep_their_order(host: Host, tmp_path: Path) -> None:
    text = '[[pool]]\nid = 1\nmap_file = "of_file"\nmap_size = "2MiB"\n'
    (file := tmp_path / "agent.toml").write_text(text)
    variables = {"GOSSIP_MAP_FILE": str(tmp_path / "of_variable"), "GOSSIP_WORKER_PORTS": "17950-17959"}
    # Otherwise it would wait for the map of its seed's host.
    variables["GOSSIP_MIN_HOSTS"] = "1"
    options = ["--config", str(file), "--set", "worker_ports=17960-17969", "--ready-timeout", "1s", "--meta", "web"]
    options += [
        "--seed",
        Host(tmp_path).address,
        "--advertise",
        host.address,
        "--key-file",
        key_file(tmp_path, KEYS[0]),
    ]

    with systemd(tmp_path) as told:
        a = start(tmp_path, "--app", "shop", *options, NOTIFY_SOCKET=told.getsockname(), **host.variables, **variables)
        assert announced_wait(told) == 1
        a.event("serving")

    assert (pool_of(a)["label"], pool_of(a)["map_size"], meta_of(a)) == ("shop", 2 << 20, "web")
    assert 17960 <= a.endpoint[1] <= 17969 and ring_of(a) == [fingerprint(KEYS[0])]
    a.command("set", key="tea", data="")
    assert a.stop(signal.SIGINT) == DONE
    assert (tmp_path / "of_variable").exists() and not (tmp_path / "of_file").exists()
    assert "GOSSIP_MAP_FILE is ignored without --app" in str(warnings_of(tmp_path, **variables))


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        (["members", "--app", " "], "--app is blank"),
        (["members", "--app", "shop", "--agent", "a.sock"], "cannot be combined"),
        (["agent", "--check", "--app", "shop", "--pool", "2"], "only pool 1"),
        (["agent", "--check", "--app", "shop", "--seed", "192.0.2.1"], "GOSSIP_KEY"),
    ],
)
def test_wrong_options_are_named(host: Host, words: list[str], cause: str) -> None:
    done = run(host.folder, *words, **host.variables)

    assert done.returncode == USAGE and cause in done.stderr

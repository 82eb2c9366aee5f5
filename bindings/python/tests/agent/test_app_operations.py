"""The everyday tasks of an operator, with `--app`. `tests/workers/procedures.py` runs them on separate hosts."""

import json
import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import gossip
import pytest
from cli import DONE, FAILED, KEYS, UNREACHABLE, USAGE, AgentProcess, StartAgent, fingerprint, key_file, read_keys, run
from connect.hosts import Host, never_ready, new_address
from connect.hosts import host as host
from rig.pausing import assert_quiet
from support import DEADLINE, eventually

pytestmark = pytest.mark.slow


def variables() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if name.startswith("GOSSIP_")}


def app(*words: str, status: int = DONE, **more: str) -> subprocess.CompletedProcess[str]:
    done = run(Path.cwd(), *words, "--app", "shop", **variables() | more)
    assert done.returncode == status, done.stderr
    return done


def rows(done: subprocess.CompletedProcess[str]) -> dict[str, str]:
    return {row["name"]: row["state"] for row in map(json.loads, done.stdout.splitlines())}


@pytest.fixture
def new_key(host: Host, tmp_path: Path) -> str:
    """Also gives the application a key file."""
    host.set(GOSSIP_KEY_FILE=key_file(tmp_path, KEYS[0]))
    (tmp_path / "new").mkdir()
    return key_file(tmp_path / "new", KEYS[1])


@pytest.fixture
def shop(host: Host) -> Iterator[gossip.Pool]:
    with gossip.connect("shop") as pool:
        yield pool


def test_topics_says_which_pool_it_covers(shop: gossip.Pool) -> None:
    assert "this covers only pool 1" in app("topics").stdout


def test_a_command_that_finds_no_worker_names_the_seeds_and_no_variable_that_is_set(host: Host) -> None:
    seed = new_address()

    with_seeds, without = app("members", status=UNREACHABLE, GOSSIP_SEEDS=seed), app("members", status=UNREACHABLE)

    # Another thread writes the log, so a line of it may follow.
    [error] = (line for line in with_seeds.stderr.splitlines() if "no process of" in line)
    assert seed in error and "GOSSIP_" not in error
    assert "GOSSIP_SEEDS" in without.stderr and "GOSSIP_BIND" not in without.stderr


def test_metrics_topics_and_the_doctor_need_no_agent(shop: gossip.Pool) -> None:
    shop.serve("price", lambda _: b"")
    name, (_, port) = shop.local_node.name, shop.local_node.address

    ready = [line for line in app("metrics").stdout.split("\n") if line.startswith("gossip_pool_ready")]
    topic = json.loads(app("topics", "--json").stdout)
    found = json.loads(app("doctor", "--json", os.environ["GOSSIP_BIND"]).stdout)

    assert ready == [f'gossip_pool_ready{{pool="1",worker="{port}"}} 1']
    assert (topic["member"], topic["topic"]) == (name, "price")
    assert found["healthy"] and f"the seed port of {name}, alive" in found["text"]
    results = {check["kind"]: check["result"] for check in found["checks"]}
    assert [results[kind] for kind in ("version", "listed", "topics")] == ["ok"] * 3


def test_metrics_are_printed_while_the_workers_wait(host: Host) -> None:
    host.set(**never_ready())
    gossip.connect("shop").stats()

    assert 'gossip_pool_ready{pool="1",worker="18947"} 0' in app("metrics").stdout


def test_without_workers_a_command_fails(new_key: str) -> None:
    for words in (["metrics"], ["topics"], ["forget", "web3"], ["keys", "rotate"]):
        assert "no process of 'shop'" in app(*words, status=UNREACHABLE).stderr
    assert read_keys(os.environ["GOSSIP_KEY_FILE"]) == (KEYS[0],)


def test_a_host_that_died_outside_the_seeds_is_named_and_forgotten(host: Host) -> None:
    here, there = os.environ["GOSSIP_BIND"], new_address()
    with gossip.connect("shop", probe_interval=0.2, probe_timeout=0.1) as shop:
        host.set(GOSSIP_SEEDS=here, GOSSIP_BIND=there)
        program = host.script("with pool: os.kill(os.getpid(), signal.SIGSTOP)")
        host.set(GOSSIP_BIND=here)
        shop.wait_for(2, timeout=DEADLINE)
        [dead] = [member for member in shop.members() if member != shop.local_node]
        eventually(lambda: shop.stats().counters["members_lost"] == 1)
        alive = {shop.local_node.name: "alive"}

        table = app("members")
        assert dead.name not in table.stdout and f"on {dead.address[0]}: {dead.name};" in table.stderr
        assert rows(app("members", "--json")) == alive
        assert rows(app("members", "--json", "--state", "all")) == alive | {dead.name: "dead"}
        assert "no lost member has the address 127.0.0.9" in app("forget", "127.0.0.9", status=FAILED).stderr

        assert_quiet(app("forget", dead.address[0]).stderr)
        assert shop.stats().counters["members_lost"] == 0
        assert_quiet(app("members").stderr)
        program.kill()


def test_an_agent_names_members_that_died_before_it_started(agent: StartAgent) -> None:
    first = agent("a")
    dead = agent("b", "--seed", first.address)
    first.event("join", name="b")
    dead.close()
    first.event("fail", name="b")

    late = agent("c", "--seed", first.address)

    eventually(lambda: rows(late.tell("members", "--json", "--state", "dead")) == {"b": "dead"})
    assert rows(late.tell("members", "--json")).keys() == {"a", "c"}
    assert late.tell("forget", "b").returncode == DONE
    first.event("leave", name="b")
    assert late.tell("members").stderr == ""


def test_a_rotation_and_the_list_name_a_missing_host(host: Host, new_key: str, tmp_path: Path) -> None:
    spare = new_address()
    host.set(GOSSIP_SEEDS=f"{os.environ['GOSSIP_BIND']},{spare}")
    address = spare.partition(":")[0]
    with gossip.connect("shop", ready_timeout=0.1) as shop:
        assert f"no worker runs on the seed host {address};" in app("members").stderr

        output = app("keys", "rotate", "--timeout", "7").stdout

        assert f"lack the new key: {address}\n  copy the key file" in output
        assert list(read_keys(os.environ["GOSSIP_KEY_FILE"])) == shop.keyring.keys() != KEYS[:1]
        with closing(AgentProcess(tmp_path, "--app", "shop", **variables())) as agent:
            agent.event("serving")
            assert address in agent.tell("members").stderr


def test_after_a_leak_workers_that_were_not_reloaded_are_named(new_key: str, shop: gossip.Pool) -> None:
    assert "reload" in app("keys", "install", new_key).stdout
    assert [key["fingerprint"] for key in json.loads(app("keys", "list", "--json").stdout)["keys"]] == [
        fingerprint(key) for key in KEYS[:2]
    ]

    blocked = app("keys", "rotate", "--never-send", new_key, status=FAILED)
    assert shop.local_node.name in blocked.stderr and "reload" in blocked.stderr
    output = app("keys", "rotate", "--never-send", "--shut-out", new_key).stdout
    assert f"still use the old key: {shop.local_node.name}\n" in output and shop.keyring.keys() == KEYS[:1]


def test_a_rotation_in_steps_needs_a_file(new_key: str, shop: gossip.Pool) -> None:
    assert "requires a file" in app("keys", "rotate", "--until", "accept", status=USAGE).stderr

    for step, keys in (("accept", KEYS[:2]), ("speak", KEYS[1::-1]), ("require", KEYS[1:2])):
        output = app("keys", "rotate", new_key, "--until", step).stdout
        assert "skipped" not in output and "lack" not in output and shop.keyring.keys() == keys


def test_a_key_that_cannot_be_saved_is_not_installed(host: Host, new_key: str) -> None:
    file = Path(os.environ["GOSSIP_KEY_FILE"])
    file.chmod(0o400)
    assert "read-only" in app("keys", "install", new_key, status=FAILED).stderr

    host.patch.delenv("GOSSIP_KEY_FILE")
    assert "GOSSIP_KEY_FILE" in app("keys", "install", new_key, status=USAGE).stderr
    key = file.read_text().split()[-1]
    assert "GOSSIP_KEY" in app("keys", "install", new_key, status=FAILED, GOSSIP_KEY=key).stderr
    assert fingerprint(KEYS[0]) in app("keys", "list", GOSSIP_KEY=key).stdout


@pytest.mark.parametrize("has_crashed", [False, True])
def test_a_member_that_was_lost_before_the_command_blocks_a_rotation(
    host: Host, new_key: str, has_crashed: bool
) -> None:
    here = os.environ["GOSSIP_BIND"]
    with gossip.connect("shop", probe_interval=0.2, probe_timeout=0.1) as shop:
        # Workers would forget the crash of another worker, so its port is outside their range.
        host.set(GOSSIP_SEEDS=here, GOSSIP_BIND=new_address().partition(":")[0] + ":0")
        program = host.script("with pool: signal.pause()")
        host.set(GOSSIP_BIND=here)
        shop.wait_for(2, timeout=DEADLINE)
        [dead] = [member.name for member in shop.members() if member != shop.local_node]
        # Only its own watch, and not that of the other node, lets this node prove the crash.
        eventually(lambda: shop.stats().counters["watches"] == 2)
        program.process.send_signal(signal.SIGKILL if has_crashed else signal.SIGSTOP)
        eventually(lambda: shop.stats().counters["members_lost"] == 1)

        for options in [[]] if has_crashed else [[], ["--without-crashed"]]:
            error = app("keys", "rotate", new_key, *options, status=FAILED).stderr
            assert dead in error and "--without-lost" in error and shop.keyring.keys() == KEYS[:1]

        output = app("keys", "rotate", new_key, "--without-crashed" if has_crashed else "--without-lost").stdout
        assert f"still use the old key: {dead}\n" in output and shop.keyring.keys() == KEYS[1:2]
        program.kill()

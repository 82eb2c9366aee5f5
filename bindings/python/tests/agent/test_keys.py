"""Keys of running agents: rotated in one call, and never put back by a file that is read again."""

import base64
import json
import re
import signal
import threading
from pathlib import Path

import gossip
import pytest
from cli import FAST_POOL, KEYS, AgentProcess, StartAgent, fingerprint, key_file, read_keys, run
from conftest import MakeNode
from support import DEADLINE, eventually, pool_config

from .fakes import fake_agent, refuse
from .namespace import Namespace
from .namespace import namespace as namespace

OLD, NEW, OTHER = KEYS


def ring(agent: AgentProcess, pool: int = 1) -> list[str]:
    """The fingerprints of an agent's keys, the primary key first."""
    done = agent.tell("keys", "list", "--json", "--pool", str(pool))
    return [key["fingerprint"] for key in json.loads(done.stdout)["keys"]]


def folder(parent: Path, name: str) -> Path:
    made = parent / name
    made.mkdir()
    return made


def reload(agent: AgentProcess) -> None:
    agent.process.send_signal(signal.SIGHUP)
    agent.event("reloaded")


@pytest.mark.slow
def test_one_call_rotates_the_key_of_every_member_and_writes_it_to_the_key_files(
    agent: StartAgent, tmp_path: Path, make_node: MakeNode
) -> None:
    files = [key_file(folder(tmp_path, name), OLD) for name in "abc"]
    a = agent("a", "--key-file", files[0])
    b = agent("b", "--key-file", files[1], "--seed", a.address)
    c = agent("c", "--key-file", files[2], "--seed", a.address)
    program = make_node("program").register_pool(pool_config(keys=[OLD]))
    program.join([a.endpoint], timeout=DEADLINE)
    for each in (a, b, c):
        eventually(lambda each=each: len(each.tell("members", "--json").stdout.splitlines()) == 4)  # type: ignore[misc]

    done = a.tell("keys", "rotate")

    assert done.returncode == 0, done.stderr
    [new] = program.keyring.keys()
    assert new != OLD and f"the new key is {fingerprint(new)}; it is saved in {files[0]}\n" in done.stdout
    assert [ring(each) for each in (a, b, c)] == [[fingerprint(new)]] * 3
    assert [read_keys(file) for file in files] == [(new,)] * 3
    assert (
        Path(files[0]).read_text().startswith("# keys of the pool\n") and Path(files[0]).stat().st_mode & 0o777 == 0o600
    )

    # Neither a file that is as it was, nor one that brings the old key back, takes it in again.
    for each in (a, b, c):
        reload(each)
    key_file(tmp_path / "a", OLD)
    a.process.send_signal(signal.SIGHUP)
    a.warning("replaced by a rotation")
    a.event("reloaded")
    assert [ring(each) for each in (a, b, c)] == [[fingerprint(new)]] * 3


@pytest.mark.slow
def test_a_member_in_the_way_is_named_with_what_can_be_done(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a", "--key-file", key_file(tmp_path, OLD))
    b = agent("b", "--key-file", key_file(folder(tmp_path, "b"), OLD), "--seed", a.address)
    a.event("join", name="b")
    b.process.kill()
    a.event("fail", name="b")

    stuck = a.tell("keys", "rotate", "--timeout", "1")

    assert stuck.returncode == 1 and "b is dead" in stuck.stderr and "use --without-lost" in stuck.stderr
    assert fingerprint(OLD) in ring(a) and OLD in read_keys(str(tmp_path / "keys"))
    assert a.tell("keys", "rotate", "--without-lost").returncode == 0
    [new] = read_keys(str(tmp_path / "keys"))
    assert ring(a) == [fingerprint(new)] and new != OLD


@pytest.mark.slow
def test_a_reload_after_a_rotation_by_hand_leaves_the_ring_alone(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a", "--key-file", key_file(tmp_path, OLD))
    new = key_file(folder(tmp_path, "new"), NEW)
    for words in (["install", new], ["use", fingerprint(NEW)], ["remove", fingerprint(OLD)]):
        assert a.tell("keys", *words).returncode == 0
    assert a.tell("meta", "by command").returncode == 0

    reload(a)

    assert ring(a) == [fingerprint(NEW)]
    assert json.loads(a.tell("members", "--json").stdout)["meta"] == "by command"
    assert read_keys(str(tmp_path / "keys")) == (NEW,)
    key_file(tmp_path, NEW, OTHER)
    reload(a)
    assert ring(a) == [fingerprint(NEW), fingerprint(OTHER)]
    key_file(tmp_path, OTHER)
    reload(a)
    assert ring(a) == [fingerprint(OTHER)]


@pytest.mark.slow
def test_reloads_in_the_middle_of_a_rotation_put_nothing_back(agent: StartAgent, tmp_path: Path) -> None:
    files = [key_file(folder(tmp_path, name), OLD) for name in "ab"]
    a = agent("a", "--key-file", files[0])
    b = agent("b", "--key-file", files[1], "--seed", a.address)
    a.event("join", name="b")
    ended = threading.Event()

    def reload_often() -> None:
        while not ended.wait(0.005):
            for each in (a, b):
                each.process.send_signal(signal.SIGHUP)

    thread = threading.Thread(target=reload_often)
    thread.start()
    try:
        for _ in range(3):
            done = a.tell("keys", "rotate")
            assert done.returncode == 0, done.stderr
    finally:
        ended.set()
        thread.join()

    [new] = read_keys(files[0])
    eventually(lambda: read_keys(files[1]) == (new,))
    assert ring(a) == ring(b) == [fingerprint(new)]


@pytest.mark.slow
def test_a_key_that_no_file_would_keep_is_not_made(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a", GOSSIP_KEY=base64.b64encode(OLD).decode())
    refused = a.tell("keys", "rotate")
    assert (
        refused.returncode == 1 and "gossip keys generate > new.key, then gossip keys rotate new.key" in refused.stderr
    )
    assert ring(a) == [fingerprint(OLD)]

    done = a.tell("keys", "rotate", key_file(tmp_path, NEW))

    assert done.returncode == 0 and "its keys come from GOSSIP_KEY; put key" in done.stdout
    assert ring(a) == [fingerprint(NEW)]


@pytest.mark.slow
def test_pools_with_one_key_file_are_rotated_together(agent: StartAgent, tmp_path: Path) -> None:
    file = key_file(tmp_path, OLD)
    a = agent("a", "--pool", "2,preset=local", "--key-file", file)

    done = a.tell("keys", "rotate", "--json")

    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["to_do"] is None
    [new] = read_keys(file)
    assert new != OLD and ring(a, 1) == ring(a, 2) == [fingerprint(new)]


@pytest.mark.slow
def test_a_read_only_file_stops_a_rotation_until_it_has_the_new_key(agent: StartAgent, tmp_path: Path) -> None:
    secret = Path(key_file(folder(tmp_path, "b"), OLD, mode=0o400))
    a = agent("a", "--key-file", key_file(tmp_path, OLD))
    b = agent("b", "--key-file", str(secret), "--seed", a.address)
    a.event("join", name="b")
    new = key_file(folder(tmp_path, "new"), NEW, mode=0o400)

    stuck = a.tell("keys", "rotate", new)

    assert stuck.returncode == 1 and "b refuses: it cannot write its key_file" in stuck.stderr
    assert "its mode is 0400" in b.warning("cannot be saved")
    assert ring(a)[:1] == ring(b) == [fingerprint(OLD)]
    Path(new).replace(secret)
    assert a.tell("keys", "rotate").returncode == 0
    assert ring(a) == ring(b) == [fingerprint(NEW)]


@pytest.mark.slow
def test_a_rotation_follows_a_read_only_secret_step_by_step(agent: StartAgent, tmp_path: Path) -> None:
    """The steps for a read-only file in operations/key-rotation.md."""
    secret = key_file(folder(tmp_path, "secret"), OLD, mode=0o400)
    # A member that fails during a pause would block the rotation.
    pool = "1,preset=local,suspicion_mult=60"
    a = agent("a", "--key-file", secret, pool=pool)
    b = agent("b", "--key-file", secret, "--seed", a.address, pool=pool)
    a.event("join", name="b")
    new = key_file(folder(tmp_path, "new"), NEW)

    for keys, step in (((OLD, NEW), "accept"), ((NEW, OLD), "speak"), ((NEW,), "require")):
        Path(key_file(tmp_path, *keys, mode=0o400)).replace(secret)
        if step != "require":
            assert "cannot write its key_file" in a.tell("keys", "rotate", new).stderr

        done = a.tell("keys", "rotate", new, "--until", step)

        assert done.returncode == 0 and f"the new key is {fingerprint(NEW)}; it is saved in" in done.stdout, done.stderr
        assert ring(a) == ring(b) == [fingerprint(key) for key in keys]


@pytest.mark.slow
def test_a_rotation_with_a_generated_key_stops_where_it_is_told_and_continues(
    agent: StartAgent, tmp_path: Path
) -> None:
    file = key_file(tmp_path, OLD)
    a = agent("a", "--pool", "2,preset=local", "--key-file", file)

    assert a.tell("keys", "rotate", "--until", "accept").returncode == 0
    old, new = read_keys(file)
    assert old == OLD and ring(a, 1) == ring(a, 2) == [fingerprint(OLD), fingerprint(new)]

    assert a.tell("keys", "rotate").returncode == 0
    assert read_keys(file) == (new,)


@pytest.mark.slow
@pytest.mark.parametrize("shown", [(OLD,), (OLD, NEW)], ids=["old secret", "secret with both"])
def test_after_a_leak_an_installed_key_replaces_that_of_a_read_only_file(
    agent: StartAgent, tmp_path: Path, shown: tuple[bytes, ...]
) -> None:
    secret = key_file(folder(tmp_path, "secret"), OLD, mode=0o400)
    a = agent("a", "--key-file", secret)
    b = agent("b", "--key-file", secret, "--seed", a.address)
    a.event("join", name="b")
    Path(key_file(tmp_path, *shown, mode=0o400)).replace(secret)
    new = key_file(folder(tmp_path, "new"), NEW)

    installed = a.tell("keys", "install", new)
    assert installed.returncode == 0 and ("not saved" in installed.stderr) == (NEW not in shown)
    stuck = a.tell("keys", "rotate", new)
    assert "b refuses: it cannot write" in stuck.stderr and "gossip keys install on that agent" in stuck.stderr
    assert b.tell("keys", "install", new).returncode == 0
    done = a.tell("keys", "rotate", "--never-send", new)

    assert done.returncode == 0 and "not saved" in done.stdout and f"delete key {fingerprint(OLD)}" in done.stdout
    assert "not saved" in b.warning("has a new key")
    reload(b)
    assert ring(a) == ring(b) == [fingerprint(NEW)] and read_keys(secret) == shown
    other = a.tell("keys", "rotate", key_file(folder(tmp_path, "other"), OTHER))
    assert "a refuses: it cannot write" in other.stderr and ring(a) == ring(b) == [fingerprint(NEW)]


@pytest.mark.slow
def test_steps_by_hand_work_with_a_read_only_file_and_say_what_is_not_saved(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a", "--key-file", key_file(tmp_path, OLD, mode=0o400))
    new, other = (key_file(folder(tmp_path, name), key) for name, key in (("new", NEW), ("other", OTHER)))
    # A key that was removed again is like any other.
    assert a.tell("keys", "install", other).returncode == 0
    assert a.tell("keys", "remove", fingerprint(OTHER)).stderr == ""
    assert a.tell("keys", "rotate", other).returncode == 1

    for words, to_do in (
        (["install", new], f"add key {fingerprint(NEW)}"),
        (["use", fingerprint(NEW)], f"move key {fingerprint(NEW)}"),
        (["remove", fingerprint(OLD)], f"delete key {fingerprint(OLD)}"),
    ):
        done = a.tell("keys", *words)
        assert done.returncode == 0 and to_do in done.stderr and "read-only" in a.warning(to_do)

    assert ring(a) == [fingerprint(NEW)]


@pytest.mark.slow
def test_a_key_file_that_its_group_can_write_is_used_with_one_warning_and_keeps_its_mode(
    agent: StartAgent, tmp_path: Path
) -> None:
    file = key_file(tmp_path, OLD, mode=0o660)
    a = agent("a", "--key-file", file)

    assert a.tell("keys", "rotate").returncode == 0

    a.event("migrated", step="require")
    assert len([event for event in a.seen if "fsGroup" in event.get("text", "")]) == 1
    assert read_keys(file) != (OLD,) and Path(file).stat().st_mode & 0o777 == 0o660


@pytest.mark.slow
def test_a_rotation_skips_a_member_whose_crash_was_proved(agent: StartAgent, tmp_path: Path) -> None:
    pool = "1,preset=local,suspicion_mult=30"
    a = agent("a", "--key-file", key_file(tmp_path, OLD), pool=pool)
    b = agent("b", "--key-file", key_file(folder(tmp_path, "b"), OLD), "--seed", a.address, pool=pool)
    a.event("join", name="b")
    eventually(lambda: re.search(r"^gossip_pool_watches\S* [1-9]", a.tell("metrics").stdout, re.MULTILINE))
    b.process.kill()
    a.event("fail", name="b")

    assert "--without-crashed" in a.tell("keys", "rotate").stderr
    done = a.tell("keys", "rotate", "--without-crashed")

    assert done.returncode == 0, done.stderr
    assert fingerprint(OLD) not in ring(a)


@pytest.mark.slow
def test_a_credential_is_told_of_as_soon_as_members_speak_the_new_key(
    agent: StartAgent, tmp_path: Path, make_node: MakeNode
) -> None:
    file = key_file(tmp_path, OLD, mode=0o400)
    a = agent("a", "--key-file", file, CREDENTIALS_DIRECTORY=str(tmp_path))
    pool = make_node("b").register_pool(pool_config(keys=[OLD]))
    pool.join([a.endpoint], timeout=DEADLINE)

    pool.migrate(key=NEW, until="speak", timeout=DEADLINE)

    told = a.warning("cannot be written")
    assert f"{file} cannot be written" in told and f"put key {fingerprint(NEW)} where" in told
    pool.migrate(key=NEW, timeout=DEADLINE)
    a.event("migrated", step="require")
    reload(a)
    assert not [event for event in a.seen if event["event"] == "log" and "cannot be written" in event["text"]][1:]


@pytest.mark.slow
def test_a_member_in_the_way_in_one_pool_leaves_a_file_with_which_both_pools_start(
    agent: StartAgent, tmp_path: Path, make_node: MakeNode
) -> None:
    file = key_file(tmp_path, OLD)
    a = agent("a", "--pool", FAST_POOL.replace("1", "2", 1), "--key-file", file)
    node = make_node("b")
    first = node.register_pool(pool_config(keys=[OLD]))
    second = node.register_pool(pool_config(2, keys=[OLD], remote_migration="never"))
    for pool in (first, second):
        pool.join([a.endpoint], timeout=DEADLINE)
        pool.wait_for(2, timeout=DEADLINE)

    stuck = a.tell("keys", "rotate")

    assert stuck.returncode == 1 and "pool 2: " in stuck.stderr and "remote_migration" in stuck.stderr
    assert read_keys(file)[0] == OLD == first.keyring.primary == second.keyring.primary


@pytest.mark.slow
def test_pools_that_other_programs_rotate_apart_keep_their_keys_in_the_file(
    agent: StartAgent, tmp_path: Path, make_node: MakeNode
) -> None:
    file = key_file(tmp_path, OLD)
    a = agent("a", "--pool", FAST_POOL.replace("1", "2", 1), "--key-file", file)
    pool = make_node("b").register_pool(pool_config(keys=[OLD]))
    pool.join([a.endpoint], timeout=DEADLINE)

    a.warning("pools 1, 2 have the same key")
    pool.rotate_key(NEW, timeout=DEADLINE)

    a.warning("also serves a pool that has a different key")
    assert set(read_keys(file)) == {OLD, NEW}


def test_two_names_of_one_key_file_are_one_file(agent: StartAgent, tmp_path: Path) -> None:
    file = key_file(tmp_path, OLD)
    (tmp_path / "link").symlink_to(file)
    a = agent("a", "--pool", f"2,preset=local,key_file={tmp_path}/link", pool=f"{FAST_POOL},key_file={file}")

    assert a.tell("keys", "rotate", "--pool", "1").returncode == 0

    [new] = read_keys(file)
    assert new != OLD and ring(a, 1) == ring(a, 2) == [fingerprint(new)]


@pytest.mark.slow
def test_the_next_rotation_goes_on_with_the_key_of_one_that_stopped(
    agent: StartAgent, tmp_path: Path, make_node: MakeNode
) -> None:
    files = [key_file(folder(tmp_path, name), OLD) for name in "ab"]
    a = agent("a", "--key-file", files[0])
    b = agent("b", "--key-file", files[1], "--seed", a.address)
    a.event("join", name="b")
    # As it is when a member dies after the first step.
    pool = make_node("c").register_pool(pool_config(keys=[OLD]))
    pool.join([a.endpoint], timeout=DEADLINE)
    pool.wait_for(3, timeout=DEADLINE)
    pool.migrate(key=NEW, until="accept", timeout=DEADLINE)
    eventually(lambda: read_keys(files[1]) == (OLD, NEW))

    done = b.tell("keys", "rotate")

    assert done.returncode == 0, done.stderr
    assert ring(a) == ring(b) == [fingerprint(NEW)] and pool.keyring.keys() == [NEW]


@pytest.mark.slow
def test_a_node_that_was_restarted_in_a_rotation_is_told_to_wait(make_node: MakeNode) -> None:
    first = make_node("a").register_pool(pool_config(keys=[OLD]))
    first.migrate(key=NEW, until="accept", timeout=DEADLINE)
    again = make_node("b").register_pool(pool_config(keys=[OLD, NEW]))
    again.join([first.local_node], timeout=DEADLINE)

    with pytest.raises(
        gossip.MigrationError, match="a refuses: another migration is in progress .* wait and call again"
    ):
        again.rotate_key(OTHER, timeout=1)


@pytest.mark.slow
def test_after_a_leak_the_new_key_is_sent_to_nobody(agent: StartAgent, tmp_path: Path, make_node: MakeNode) -> None:
    a = agent("a", "--key-file", key_file(tmp_path, OLD))
    b = agent("b", "--key-file", key_file(folder(tmp_path, "b"), OLD), "--seed", a.address)
    stranger = make_node("stranger").register_pool(pool_config(keys=[OLD]))
    stranger.join([a.endpoint], timeout=DEADLINE)
    for each in (a, b):
        eventually(lambda each=each: len(each.tell("members", "--json").stdout.splitlines()) == 3)  # type: ignore[misc]
    new = key_file(folder(tmp_path, "new"), NEW)

    without = a.tell("keys", "rotate", "--never-send", new)
    assert without.returncode == 1 and "b refuses: it does not hold the key" in without.stderr
    assert ring(a) == [fingerprint(OLD)] and a.tell("keys", "rotate", "--never-send").returncode == 1

    assert [each.tell("keys", "install", new).returncode for each in (a, b)] == [0, 0]
    stuck = a.tell("keys", "rotate", "--never-send", new)
    assert "stranger refuses" in stuck.stderr and " b " not in stuck.stderr and "--shut-out" in stuck.stderr
    # The key of a rotation that stopped may have been sent.
    assert "give the file" in a.tell("keys", "rotate", "--never-send").stderr
    done = a.tell("keys", "rotate", "--never-send", "--shut-out", new)

    assert done.returncode == 0, done.stderr
    assert ring(a) == ring(b) == [fingerprint(NEW)] and stranger.keyring.keys() == [OLD]


def test_an_agent_of_an_earlier_version_is_not_asked_for_what_would_send_the_key(tmp_path: Path) -> None:
    with fake_agent(refuse) as fake:
        run(tmp_path, "keys", "rotate", "--never-send", key_file(tmp_path, NEW), "--agent", fake.address)
        run(tmp_path, "keys", "rotate", "--until", "accept", "--agent", fake.address)

    assert [body["action"] for body in fake.bodies("keys")] == ["rotate_held", "rotate_until"]


@pytest.mark.slow
def test_keys_go_to_no_program_that_only_listens_at_the_port(namespace: Namespace, tmp_path: Path) -> None:
    listener, file = namespace.listener("127.0.0.1", 7946), key_file(tmp_path, NEW)
    for words in (["rotate"], ["rotate", file], ["install", file], ["use", "abcd"], ["remove", "abcd"]):
        done = run(tmp_path, "keys", *words, GOSSIP_TOKEN="a token of some length")
        assert done.returncode == 3 and "name it with --agent" in done.stderr
    assert listener.finish() == "False\n"


@pytest.mark.slow
def test_keys_are_not_sent_to_another_machine(namespace: Namespace, tmp_path: Path) -> None:
    namespace.shell("ip address add 203.0.113.5/32 dev lo")
    listener = namespace.listener("203.0.113.5", 7946)
    for action in ("install", "rotate"):
        done = run(tmp_path, "keys", action, key_file(tmp_path, NEW), "--agent", "203.0.113.5:7946")
        assert done.returncode == 2 and "unencrypted" in done.stderr
    assert listener.finish() == "False\n"


def test_an_unencrypted_pool_has_no_key_to_rotate(agent: StartAgent) -> None:
    done = agent("a", pool=FAST_POOL).tell("keys", "rotate")
    assert done.returncode == 1 and "pool 1 has no keys" in done.stderr


@pytest.mark.slow
def test_a_spare_key_does_not_make_the_next_rotation_repeat_the_last(agent: StartAgent, tmp_path: Path) -> None:
    file = key_file(tmp_path, OLD)
    a = agent("a", "--key-file", file)
    assert a.tell("keys", "rotate").returncode == 0
    [first] = ring(a)
    assert a.tell("keys", "install", key_file(folder(tmp_path, "spare"), OTHER)).returncode == 0

    assert a.tell("keys", "rotate").returncode == 0

    assert ring(a)[0] not in (first, fingerprint(OTHER))


@pytest.mark.slow
def test_a_blocked_rotation_does_not_continue_with_a_spare_key(
    agent: StartAgent, tmp_path: Path, make_node: MakeNode
) -> None:
    a = agent("a", "--key-file", key_file(tmp_path, OLD))
    assert a.tell("keys", "install", key_file(folder(tmp_path, "spare"), OTHER)).returncode == 0
    pool = make_node("b").register_pool(pool_config(keys=[OLD], remote_migration="never"))
    pool.join([a.endpoint], timeout=DEADLINE)
    a.event("join", name="b")
    assert a.tell("keys", "rotate").returncode == 1
    pool.leave(timeout=DEADLINE)
    a.event("leave", name="b")

    assert a.tell("keys", "rotate").returncode == 0

    assert ring(a)[0] not in (fingerprint(OLD), fingerprint(OTHER))


@pytest.mark.slow
def test_keys_that_were_changed_by_hand_are_not_mistaken_for_a_rotation(
    agent: StartAgent, tmp_path: Path, make_node: MakeNode
) -> None:
    a, latest = agent("a", "--key-file", key_file(tmp_path, OLD)), bytes([9]) * 32

    def install(key: bytes) -> None:
        a.command("keys", action="install", key=base64.b64encode(key).decode())

    def replace(old: bytes, new: bytes) -> None:
        a.command("keys", action="use", fingerprint=fingerprint(new))
        a.command("keys", action="remove", fingerprint=fingerprint(old))

    install(NEW)
    replace(OLD, NEW)
    with make_node("b") as node:
        pool = node.register_pool(pool_config(keys=[NEW]))
        pool.join([a.endpoint], timeout=DEADLINE)
        pool.migrate(key=latest, until="accept", timeout=DEADLINE)
        a.event("migrated", step="accept")
    a.event("leave", name="b")
    rotate = ("keys", "rotate", "--until", "accept", "--json")
    assert json.loads(a.tell(*rotate).stdout)["new"] == fingerprint(latest)

    replace(NEW, latest)
    install(OTHER)
    # For a minute, the pool accepts only the key of the last rotation. So a refusal shows another key too.
    done = a.tell(*rotate)
    if "a migration is in progress" not in done.stderr:
        assert json.loads(done.stdout)["new"] not in map(fingerprint, [*KEYS, latest])


@pytest.mark.slow
def test_a_reload_holds_back_a_first_key_whose_settings_need_a_restart(agent: StartAgent, tmp_path: Path) -> None:
    file = tmp_path / "agent.toml"
    file.write_text("[[pool]]\nid = 1\nallow_unencrypted = true\n")
    a = agent("a", "--config", str(file))
    keyed = f"[[pool]]\nid = 1\nallow_unencrypted = true\nkey_file = '{key_file(tmp_path, OLD)}'\n"
    # The first step towards encryption. With the key alone, the node would refuse all other members.
    file.write_text(f"{keyed}gossip_verify_incoming = false\ngossip_verify_outgoing = false\n")

    a.process.send_signal(signal.SIGHUP)

    told = a.warning("restart the agent")
    assert ring(a) == []
    assert "keys of pool 1" in told
    a.event("reloaded")
    file.write_text(keyed)
    reload(a)
    assert ring(a) == [fingerprint(OLD)]
    assert a.tell("keys", "rotate", key_file(folder(tmp_path, "new"), NEW)).returncode == 0
    assert read_keys(str(tmp_path / "keys")) == (NEW,)


@pytest.mark.slow
def test_a_program_keeps_its_keys_in_the_format_of_the_agent(node: gossip.Gossip, tmp_path: Path) -> None:
    pool = node.register_pool(pool_config(key_file=Path(key_file(tmp_path, OLD))))
    assert pool.keyring.keys() == [OLD]

    pool.rotate_key(NEW, timeout=DEADLINE)

    assert read_keys(str(tmp_path / "keys")) == (NEW,)

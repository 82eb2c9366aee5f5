"""Workers without an encryption key admit only their own user, and root's commands."""

import re
from functools import partial
from pathlib import Path

import pytest
from python_node import ADA, BOB, COMMAND, Python, as_user, environment
from rig.commands import run
from rig.process import Process
from rig.waiting import eventually

pytestmark = pytest.mark.usefixtures("sandbox")
NOBODY = 65534
FLAG = "pool.map['flag']"


def worker(*prefix: str | Path, settings: str = "", **variables: str) -> Python:
    """It opens its node at the first use of `pool`."""
    process = Python(*prefix, **variables)
    process.do(f"pool = gossip.connect('shop', {settings})")
    return process


def first_worker(*prefix: str | Path, settings: str = "", **variables: str) -> Python:
    process = worker(*prefix, settings=settings, **variables)
    process.do(f"{FLAG} = b'on'")
    return process


def flag_of(process: Python) -> object:
    return process.ask(f"pool.wait_ready(timeout=60) and {FLAG}")


def has_flag(process: Python) -> bool:
    return flag_of(process) == b"on"


def command(*words: str, prefix: tuple[str, ...] = ()) -> Process:
    return Process(*prefix, *COMMAND, *words, "--app", "shop", env=environment())


def key_sockets() -> list[str]:
    return re.findall(r"@gossip-key\S+", run("ss", "-Hxl"))


def test_workers_that_start_together_form_one_pool_which_survives_kills_and_freezes() -> None:
    workers = [worker(*as_user(ADA)) for _ in range(5)]
    for each in workers:
        each.send("pool.wait_for(5, timeout=60) and None")
    assert [each.answer() for each in workers] == [None] * 5
    workers[0].do(f"{FLAG} = b'on'")
    eventually(lambda: all(each.ask(FLAG) == b"on" for each in workers), "all have the entry")

    for each in workers[:3]:
        each.kill()
    workers[3].freeze()

    assert flag_of(worker(*as_user(ADA))) == b"on"
    assert len(key_sockets()) == 1


@pytest.mark.parametrize("continues", [True, False])
def test_new_workers_wait_for_a_frozen_one_and_meet_meanwhile(continues: bool) -> None:
    frozen = first_worker(*as_user(ADA))
    frozen.freeze()
    waiting = [worker(*as_user(ADA)) for _ in range(2)]
    for each in waiting:
        each.do("pool.start()")
    eventually(lambda: waiting[0].ask("len(pool._worker().pool)") == 2, "the new workers have met")

    if continues:
        frozen.resume()
    else:
        frozen.kill()
        waiting[0].do("pool.wait_ready(timeout=60) and None", f"{FLAG} = b'on'")

    for each in (*waiting, worker(*as_user(ADA))):
        eventually(partial(has_flag, each), "the worker has the map")
    eventually(lambda: len(key_sockets()) == 1, "the provisional key is gone")


@pytest.mark.parametrize("stranger", [BOB, 0])
def test_a_worker_of_another_user_learns_whose_ports_these_are(stranger: int) -> None:
    own = first_worker(*as_user(ADA))

    error = str(flag_of(worker(*as_user(stranger))))

    assert f"the user with the id {ADA}" in error and "GOSSIP_BIND=:8946" in error
    assert worker(*as_user(stranger), GOSSIP_BIND=":8946").ask("len(pool), len(pool.map)") == (1, 0)
    assert own.ask("len(pool)") == 1


def test_the_commands_of_root_and_of_the_same_user_work() -> None:
    first_worker(*as_user(ADA))

    for prefix in ((), as_user(ADA)):
        assert command("map", "--get", "flag", prefix=prefix).finish().strip() == "on"
    assert command("map", "--get", "flag", prefix=as_user(BOB)).wait() == 3


def test_the_agent_of_root_keeps_the_key_while_the_workers_restart() -> None:
    first = first_worker(*as_user(ADA))
    agent = command("agent", "--control", "off", "--http", "off")
    agent.says(".*join.*")
    eventually(lambda: first.ask("len(pool)") == 2, "the agent is a member")
    assert command("map", "--get", "flag").finish().strip() == "on"
    first.finish()

    assert command("map", "--get", "flag").finish().strip() == "on"
    assert flag_of(worker(*as_user(ADA))) == b"on"


def test_the_agent_of_root_joins_workers_that_start_after_it() -> None:
    agent = command("agent", "--control", "off", "--http", "off")
    agent.line()

    late = first_worker(*as_user(ADA))

    eventually(lambda: late.ask("len(pool)") == 2, "the agent is a member")


def test_the_command_of_root_gives_a_map_file_to_no_other_user() -> None:
    first_worker(GOSSIP_MAP_FILE="shop.map").finish()
    bob = worker(*as_user(BOB))
    assert bob.ask("len(pool.map)") == 0

    reader = Process(*COMMAND, "map", "--app", "shop", env=environment(GOSSIP_MAP_FILE="shop.map"))

    assert reader.wait() == 3 and str(BOB) in reader.log()
    assert bob.ask("len(pool.map)") == 0


def test_a_worker_on_any_free_port_learns_whose_seed_port_it_is() -> None:
    first_worker(*as_user(ADA), GOSSIP_WORKER_PORTS="0")

    error = str(flag_of(worker(*as_user(BOB), GOSSIP_WORKER_PORTS="0")))

    assert f"the user with the id {ADA}" in error and "GOSSIP_BIND=:8946" in error


def test_the_socket_gives_the_key_to_no_other_user_and_takes_none_from_one() -> None:
    own = first_worker(*as_user(ADA))
    [name] = key_sockets()
    address = "\0" + name[1:]
    bob = Python(*as_user(BOB))
    bob.do("import socket", "unix = socket.socket(socket.AF_UNIX)", f"unix.connect({address!r})")
    assert bob.ask("socket.recv_fds(unix, 100, 1)[:2]") == (b"\0", [])

    own.finish()
    bob.do("unix = socket.socket(socket.AF_UNIX)", f"unix.bind({address!r})", "unix.listen()")
    error = str(flag_of(worker(*as_user(ADA))))
    assert f"the user with the id {BOB} has taken" in error and "GOSSIP_KEY_FILE" in error


def test_workers_meet_across_loopback_addresses_and_ports() -> None:
    first_worker(*as_user(ADA), GOSSIP_BIND="127.0.0.2")

    for bind in ("127.0.0.3", "127.0.0.1:8946", "127.0.0.1:0"):
        assert flag_of(worker(*as_user(ADA), GOSSIP_BIND=bind, GOSSIP_SEEDS="127.0.0.2:7946")) == b"on"


def test_a_forked_child_does_not_keep_the_socket() -> None:
    parent = first_worker(*as_user(ADA))
    parent.do("import time", "if os.fork() == 0: time.sleep(600)")

    parent.kill()

    eventually(lambda: not key_sockets(), "the name is free")


def test_a_rootless_container_and_a_read_only_root_need_no_setting() -> None:
    first_worker(*as_user(ADA))
    holder = Process("unshare", "--user", "sh", "-c", "echo; exec cat")
    holder.line()
    for ids in ("uid_map", "gid_map"):
        # The host's root is mapped too, because it owns the interpreter.
        Path(f"/proc/{holder.pid}/{ids}").write_text(f"0 {ADA} 1\n1 0 1\n")
    contained = worker("nsenter", f"--target={holder.pid}", "--user")
    script = 'for place in / /run /dev/shm; do mount -o remount,bind,ro $place; done; exec "$@"'

    assert (contained.ask("os.geteuid()"), flag_of(contained)) == (0, b"on")
    assert flag_of(worker("unshare", "--mount", "sh", "-ec", script, "sh", *as_user(ADA))) == b"on"


def test_nobody_in_a_user_namespace_still_gets_the_key_after_the_first_worker_has_ended() -> None:
    holder = Process("unshare", "--user", f"--map-user={NOBODY}", "sh", "-c", "echo; exec cat")
    holder.line()
    inside = ("nsenter", f"--target={holder.pid}", "--user", "--preserve-credentials")
    first, second = first_worker(*inside), worker(*inside)
    assert flag_of(second) == b"on"

    first.kill()

    assert flag_of(worker(*inside)) == b"on"


def test_the_generated_key_is_neither_shown_nor_changed() -> None:
    own = first_worker(settings="gossip_verify_incoming=False")

    assert own.ask("len(pool.keyring.keys())") == 0
    for change in (
        "rotate_key(bytes(32))",
        "keyring.add(bytes(32))",
        "set_gossip_verify(incoming=False, outgoing=False)",
    ):
        assert "GOSSIP_KEY_FILE" in own.ask(f"pool.{change}")
    assert "GOSSIP_BIND" in str(flag_of(worker(*as_user(BOB), settings="allow_unencrypted=True")))


def test_allow_unencrypted_admits_other_users() -> None:
    first_worker(*as_user(ADA), GOSSIP_ALLOW_UNENCRYPTED="true")

    assert flag_of(worker(*as_user(BOB), GOSSIP_ALLOW_UNENCRYPTED="true")) == b"on"
    assert not key_sockets()


def test_a_worker_of_each_version_gets_the_generated_key_from_the_other(released_package: str) -> None:
    released, today = first_worker(PYTHONPATH=released_package), worker()
    assert flag_of(today) == b"on"

    released.finish()

    assert flag_of(worker(PYTHONPATH=released_package)) == b"on"


def test_a_wait_that_the_closing_of_a_refused_worker_interrupts_still_names_the_remedy() -> None:
    first_worker(*as_user(ADA))
    stranger = worker(*as_user(BOB))
    # The wait gets the worker before the refusal, and reaches its node only after that has closed.
    stranger.do("opened = pool._lazy.worker(); opened.ended.wait(0, None); pool._lazy.opened = lambda: opened")

    assert "GOSSIP_BIND" in str(flag_of(stranger))

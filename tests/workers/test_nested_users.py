"""A process in nested user namespaces, as in Toolbx, is the same user as on its host, and no other."""

from pathlib import Path

import pytest
from python_node import ADA, BOB, as_user
from rig.process import Process
from test_other_users import FLAG, command, first_worker, flag_of, key_sockets, worker

pytestmark = pytest.mark.usefixtures("sandbox")
Prefix = tuple[str, ...]


def user_namespace(parent: Prefix, ids: str) -> Prefix:
    """The prefix of a command that enters a new namespace with these `ids`, and keeps its own."""
    holder = Process(*parent, "unshare", "--user", "sh", "-c", "echo; exec cat")
    holder.line()
    for table in ("uid_map", "gid_map"):
        writer = Process(*parent, "sh", "-c", 'printf "$1" >$2', "sh", ids, Path(f"/proc/{holder.pid}/{table}"))
        writer.finish()
    return ("nsenter", f"--target={holder.pid}", "--user")


def toolbox(user: int, inner_id: int) -> Prefix:
    """As with `podman run --userns=keep-id`: the user is root in Podman's own namespace, and `inner_id` below it."""
    # The host's root is mapped too, because it owns the interpreter.
    podman = user_namespace((), f"0 {user} 1\n1 0 1\n")
    return (*user_namespace(podman, f"{inner_id} 0 1\n0 1 1\n"), *as_user(inner_id))


@pytest.mark.parametrize("inner_id", [ADA, 1000])
@pytest.mark.parametrize("begins_inside", [True, False])
def test_the_workers_of_a_toolbox_and_of_its_host_meet(inner_id: int, begins_inside: bool) -> None:
    places = [toolbox(ADA, inner_id), as_user(ADA)]
    first_place, second_place = places if begins_inside else reversed(places)
    first, second = first_worker(*first_place), worker(*second_place)
    assert flag_of(second) == b"on"

    first.kill()

    assert flag_of(worker(*toolbox(ADA, inner_id))) == b"on"
    assert command("map", "--get", "flag").finish().strip() == "on"
    assert len(key_sockets()) == 1


def test_workers_that_start_together_under_different_names_get_one_key() -> None:
    places = [as_user(ADA), toolbox(ADA, ADA), toolbox(ADA, 1000)]
    workers = [worker(*place) for place in places * 2]

    for each in workers:
        each.send("pool.wait_for(6, timeout=60) and None")

    assert [each.answer() for each in workers] == [None] * 6


def test_a_toolbox_neither_admits_nor_blocks_another_user() -> None:
    own = first_worker(*toolbox(ADA, BOB))
    strangers = [as_user(BOB), toolbox(BOB, BOB), toolbox(BOB, ADA), as_user(0)]

    for index, stranger in enumerate(strangers):
        assert "admit only their own user" in str(flag_of(worker(*stranger)))
        apart = worker(*stranger, GOSSIP_BIND=f":{8946 + 100 * index}")
        assert apart.ask("len(pool), len(pool.map)") == (1, 0)
    assert own.ask(f"len(pool), {FLAG}") == (1, b"on")

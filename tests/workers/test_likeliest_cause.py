"""If the workers refuse a process, its error names the likeliest cause first."""

import base64
import os
from pathlib import Path

import pytest
from lab import KEY, Lab, ready, shorten_ready_timeout
from python_node import ADA, BOB, COMMAND, as_user, environment
from rig.process import Process
from rig.waiting import eventually
from test_other_users import first_worker, flag_of, worker

OLD_KEY = base64.b64encode(bytes(range(1, 33))).decode()


def first_cause(error: object) -> str:
    return str(error).split(";")[0]


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("user", [ADA, BOB, 0])
@pytest.mark.parametrize("ports", [{}, {"GOSSIP_WORKER_PORTS": "0"}], ids=["range", "any port"])
def test_a_process_without_the_key_is_told_about_the_key(user: int, ports: dict[str, str]) -> None:
    first_worker(*as_user(ADA), GOSSIP_KEY=KEY, **ports)

    error = str(flag_of(worker(*as_user(user), **ports)))

    assert "this process has no encryption key" in first_cause(error) and "user" not in error, error


@pytest.mark.usefixtures("sandbox")
def test_another_key_is_told_from_another_application() -> None:
    first_worker(GOSSIP_KEY=KEY)
    blog = worker(GOSSIP_KEY=KEY)
    blog.do("pool = gossip.connect('blog')")

    other_application, other_key = first_cause(flag_of(blog)), first_cause(flag_of(worker(GOSSIP_KEY=OLD_KEY)))

    assert "another application" in other_application and "key" not in other_application, other_application
    assert "encryption key" in other_key and "application" not in other_key, other_key


@pytest.mark.usefixtures("sandbox")
def test_root_is_told_that_the_owner_of_the_map_file_keeps_it_out() -> None:
    first_worker(GOSSIP_MAP_FILE="shop.map").finish()
    os.chown("shop.map", BOB, BOB)
    first_worker(*as_user(ADA))
    members = (*COMMAND, "members", "--app", "shop")

    refused = Process(*members, env=environment(GOSSIP_MAP_FILE=str(Path("shop.map").absolute())))

    assert refused.wait() == 3
    cause, remedy = refused.log().splitlines()[-1].split(";")
    assert "shop.map" in cause and str(BOB) in cause and "without GOSSIP_MAP_FILE" in remedy, refused.log()
    Process(*members, env=environment()).finish()


def test_a_host_with_an_old_key_is_not_advised_to_turn_a_protection_off(lab: Lab) -> None:
    first, second, late, *_ = lab.make(4, GOSSIP_MAP_FILE="shop.map")
    running = ready([host.worker(GOSSIP_MIN_HOSTS="2") for host in (first, second)], {})
    shorten_ready_timeout(lab)

    outdated = late.worker(GOSSIP_KEY=OLD_KEY)

    eventually(lambda: "this node is not ready, although" in outdated.log(), "the worker says why it waits")
    said = "".join(each.log() for each in (outdated, *running))
    assert "copy the key file" in outdated.log(), said
    for advice in ("gossip_verify", "allow_unencrypted", "MIN_HOSTS", "from the seeds", "stop all old nodes"):
        assert advice not in said, said

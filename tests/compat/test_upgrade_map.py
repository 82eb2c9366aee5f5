"""The upgrade steps under "The map and calls"."""

import os

import pytest
from rig.namespaces import mounted
from rig.waiting import eventually
from steps import follows
from versions import ENTRIES, KEY, Version, Worker, boot, expect_pool, fill, folder, new, stop
from versions import released_version as released_version
from workers.python_node import ADA, BOB, as_user

OWN_FILE = "Give each application its own map file."
SERVICE = """
def price(request):
    if int(request.data) == os.getpid():
        raise gossip.Declined("busy")
    return b"4.50"

service = pool.serve("price", price)
"""


@follows("Turn `sticky_keys` off if any server can handle your routing keys.")
def test_the_owner_of_a_routing_key_declines(old: Version) -> None:
    [host] = boot(1)
    servers = fill([old.worker(host, GOSSIP_KEY=KEY) for _ in range(2)])
    for server in servers:
        server.do(f"exec({SERVICE!r})")

    def expect_result(caller: Worker, start: str) -> None:
        """The request is the owner's process id. A caller that is still joining may skip the owner, so it repeats."""
        caller.expect("len(pool.servers('price'))", 2)
        owner = caller.ask("gossip.owners('tea', pool.servers('price'), 1)[0].name")
        [pid] = [server.pid for server in servers if f"-{server.pid}-" in owner]
        call = f"pool.call('price', b'{pid}', key='tea', timeout=30).data.decode()"
        eventually(lambda: caller.ask(call).startswith(start), f"the result of a call begins with {start}")

    expect_result(old.worker(host, GOSSIP_KEY=KEY), "4.50")
    expect_result(new.worker(host, GOSSIP_KEY=KEY), "NotTakenError")

    expect_result(new.worker(host, GOSSIP_KEY=KEY, sticky_keys=False), "4.50")


@follows(OWN_FILE)
@pytest.mark.parametrize("remedy", ["delete the saver", "former_label"])
def test_an_application_is_renamed(old: Version, remedy: str) -> None:
    [host] = boot(1)
    stop(fill([old.worker(host, map_file="shop.map")]))
    assert "shop.map.saver" in new.refusal(host, app="store", map_file="shop.map")

    if remedy == "former_label":
        once = new.worker(host, app="store", map_file="shop.map", former_label="label:shop")
        expect_pool([once])
        once.finish()
    else:
        (folder(host) / "shop.map.saver").unlink()

    expect_pool([new.worker(host, app="store", map_file="shop.map")])


@follows(OWN_FILE)
def test_the_label_of_running_workers_was_changed(old: Version) -> None:
    [host] = boot(1)
    [worker] = fill([old.worker(host, map_file="shop.map", GOSSIP_KEY=KEY)])
    worker.do("pool.accept_label('store')", "pool.speak_label('store')", "pool.require_label('store')")
    worker.finish()
    assert "shop.map.saver" in new.refusal(host, map_file="shop.map", GOSSIP_KEY=KEY, label="store")

    (folder(host) / "shop.map.saver").unlink()

    expect_pool([new.worker(host, map_file="shop.map", GOSSIP_KEY=KEY, label="store")])


@follows("If several users share a map file on a file system without access control lists")
def test_users_share_a_file_without_access_control_lists(old: Version) -> None:
    """Ada owns the files, and their group is Bob's. ramfs has no such lists."""
    [host] = boot(1)
    with mounted(folder(host), "-t", "ramfs", "-o", "mode=770", "ramfs"):
        os.chown(folder(host), ADA, BOB)
        stop(fill([old.worker(host, as_user(BOB), map_file="shop.map")]))
        for file in folder(host).iterdir():
            os.chown(file, ADA, BOB)
            file.chmod(0o660)
        outsider = new.worker(host, as_user(ADA), map_file="shop.map")
        expect_pool([outsider])
        outsider.ask("pool.map.update(tea=b'4.50')")
        eventually(lambda: "add this user to that group" in outsider.log(), "a save fails because of the group")
        outsider.close()

        in_group = [word.replace("--clear-groups", f"--groups={BOB}") for word in as_user(ADA)]
        ada = new.worker(host, in_group, map_file="shop.map")
        expect_pool([ada])
        ada.do("pool.map['milk'] = b'1.20'")
        ada.finish()

        assert b"milk" in (folder(host) / "shop.map").read_bytes()
        expect_pool([new.worker(host, as_user(BOB), map_file="shop.map")], ENTRIES | {"milk": b"1.20"})


@follows("Remove comments and quotes from the paths in environment files.")
@pytest.mark.parametrize("path", ["shop.map # the prices", '"shop.map"'])
def test_a_path_with_a_comment_or_quotes(old: Version, path: str) -> None:
    [host] = boot(1)
    workers = fill([old.worker(host, GOSSIP_MAP_FILE=path) for _ in range(2)])
    assert "GOSSIP_MAP_FILE" in new.refusal(host, GOSSIP_MAP_FILE=path)

    stop(workers)
    for file in list(folder(host).iterdir()):
        file.rename(file.with_name(file.name.replace(path, "shop.map")))

    expect_pool([new.worker(host, GOSSIP_MAP_FILE="shop.map")])

"""The upgrade steps under "Access"."""

import os
import re
import sys
from pathlib import Path

from rig.network import Host
from rig.waiting import eventually
from steps import follows
from versions import KEY, Version, boot, expect_pool, fill, folder, key_file, new, roll, seeds, stop, stop_agent
from versions import released_version as released_version
from workers.python_node import ADA, BOB, as_user

UNENCRYPTED = "If a pool without a key spans several hosts or containers, set `allow_unencrypted`."
KEYLESS = "Stop all workers of a host that have no encryption key, and then start the new ones."
GIVE_A_KEY = "Give workers a key if they run as several users, or if a node that isn't a worker joins them"
TOKEN = "Give clients of the agent's HTTP routes a token."
GROUP = 41000

GET = """
import http.client, sys
connection = http.client.HTTPConnection("127.0.0.1", 7946)
connection.request("GET", sys.argv[1], headers={"Authorization": f"Bearer {token}" for token in sys.argv[2:]})
print(connection.getresponse().status)
"""


def status_of(host: Host, route: str, *token: str) -> int:
    return int(host.run(sys.executable, "-c", GET, route, *token))


def expect_agents(version: Version, host: Host, count: int) -> None:
    def alive() -> int:
        return version.command(host, "members").finish().count("alive")

    eventually(lambda: alive() == count, f"the agent lists {count} members")


@follows(UNENCRYPTED)
def test_workers_without_a_key_are_updated_and_then_encrypted(old: Version) -> None:
    """Unlike other nodes, the release's workers already need the setting."""
    hosts = boot(2)
    addresses = seeds(hosts)
    workers = fill([old.worker(host, GOSSIP_SEEDS=addresses, GOSSIP_ALLOW_UNENCRYPTED="true") for host in hosts])

    roll(workers, GOSSIP_SEEDS=addresses, GOSSIP_ALLOW_UNENCRYPTED="true")

    for worker in workers:
        worker.do("pool.set_gossip_verify(incoming=False, outgoing=False)", "pool.keyring.add(bytes(range(32)))")
    for incoming in False, True:
        for worker in workers:
            worker.do(f"pool.set_gossip_verify(incoming={incoming}, outgoing=True)")
    roll(workers, GOSSIP_SEEDS=addresses, GOSSIP_KEY=KEY)


@follows(UNENCRYPTED)
def test_agents_without_a_key_on_several_hosts(old: Version) -> None:
    first, second = boot(2)
    agents = [old.agent(first, "--seed", second.address), old.agent(second, "--seed", first.address)]
    expect_agents(old, first, 2)
    stop_agent(agents[0])
    refused = new.command(first, "agent", "--seed", second.address)
    assert refused.wait() != 0 and re.search("allow.unencrypted", refused.log()), refused.log()

    new.agent(first, "--seed", second.address, "--allow-unencrypted")
    expect_agents(new, first, 2)
    stop_agent(agents[1])
    new.agent(second, "--seed", first.address, GOSSIP_ALLOW_UNENCRYPTED="true")
    expect_agents(new, second, 2)


@follows(KEYLESS)
def test_workers_without_a_key_are_stopped_and_started(old: Version) -> None:
    [host] = boot(1)
    workers = fill([old.worker(host, map_file="shop.map") for _ in range(2)])
    assert "stop it first" in new.refusal(host, map_file="shop.map")

    stop(workers)

    expect_pool([new.worker(host, map_file="shop.map") for _ in range(2)])


@follows(KEYLESS)
def test_workers_without_a_key_are_reloaded_until_the_next_planned_stop(old: Version) -> None:
    [host] = boot(1)
    workers = fill([old.worker(host, map_file="shop.map") for _ in range(2)])

    roll(workers, map_file="shop.map", GOSSIP_ALLOW_UNENCRYPTED="true")
    stop(workers)

    expect_pool([new.worker(host, map_file="shop.map") for _ in range(2)])


@follows(GIVE_A_KEY)
def test_workers_of_several_users_share_a_key_file(old: Version) -> None:
    [host] = boot(1)
    ada, bob = (tuple(word.replace("--clear-groups", f"--groups={GROUP}") for word in as_user(it)) for it in (ADA, BOB))
    stop(reversed(fill([old.worker(host, user) for user in (ada, bob)])))
    first = new.worker(host, ada)
    first.expect_ready()
    assert str(ADA) in new.refusal(host, bob)
    first.finish()

    os.chown(file := key_file(host, 0o640), 0, GROUP)

    fill([new.worker(host, user, GOSSIP_KEY_FILE=str(file)) for user in (ada, bob)])


@follows(GIVE_A_KEY)
def test_an_agent_without_app_joins_workers(old: Version) -> None:
    [host] = boot(1)
    joining = ("--bind", "127.0.0.1:8946", "--pool", "1,label=shop,seed=127.0.0.1:7946")
    [worker] = fill([old.worker(host, map_file="shop.map")])
    agent = old.agent(host, *joining)
    worker.expect("len(pool)", 2)
    stop_agent(agent)
    worker.finish()

    worker = new.worker(host, map_file="shop.map", GOSSIP_KEY_FILE=str(key_file(host)))
    expect_pool([worker])
    new.agent(host, *joining, "--key-file", "shop.key")

    worker.expect("len(pool)", 2)


@follows("Run `chmod 600` on each key file that all users can read")
def test_a_key_file_that_all_users_can_read(old: Version) -> None:
    [host] = boot(1)
    file = key_file(host, 0o644)
    workers = fill([old.worker(host, key_file=str(file)) for _ in range(2)])
    assert "chmod 600" in new.refusal(host, key_file=str(file))

    file.chmod(0o600)

    roll(workers, key_file=str(file))


@follows("Don't pass an empty `key_file`.")
def test_an_empty_key_file(old: Version) -> None:
    [host] = boot(1)
    stop(fill([old.worker(host, map_file="shop.map", key_file="")]))
    assert "key_file" in new.refusal(host, map_file="shop.map", key_file="")

    expect_pool([new.worker(host, map_file="shop.map", key_file=None)])


@follows(TOKEN)
def test_clients_of_the_agent_get_a_token(old: Version) -> None:
    [host] = boot(1)
    agent = old.agent(host)
    assert status_of(host, "/metrics") == 200
    stop_agent(agent)
    token = new.command(host, "keys", "generate").finish().strip()
    (file := folder(host) / "read-token").touch(0o600)
    file.write_text(token + "\n")

    new.agent(host, "--read-token-file", file)

    for route in "/metrics", "/members.json":
        assert (status_of(host, route), status_of(host, route, token)) == (401, 200)
    [query] = re.findall(r"http://\S+/(\?token=\S+)", new.command(host, "dashboard").finish())
    assert status_of(host, f"/members.json{query}") == 200
    assert "agent-0" in new.command(host, "members").finish()


@follows(TOKEN)
def test_a_copy_of_the_example_keeps_the_dashboard_open(old: Version, last_release: Path) -> None:
    [host] = boot(1)
    # The pools of the example have seeds that don't exist here.
    example = (last_release / "examples/agent.toml").read_text().partition("[[pool]]")[0]
    (file := folder(host) / "agent.toml").write_text(example)
    for version in old, new:
        agent = version.agent(host, "--config", file)
        assert status_of(host, "/members.json") == 200
        stop_agent(agent)

    file.write_text(re.sub(r'(?m)^http = "local".*\n', "", example))

    new.agent(host, "--config", file)
    assert status_of(host, "/members.json") == 401

"""The upgrade steps under "The backends". Both backends open their node alike, so the tests use the one for Channels."""

from collections.abc import Sequence
from typing import Any

from rig.network import Host
from rig.waiting import eventually
from steps import follows
from versions import KEY, Version, Worker, boot, key_file, new, seeds, stop, stop_agent
from versions import released_version as released_version
from workers.python_node import ADA, as_user

PROGRAM = """
import asyncio, threading
from gossip.contrib.channels import GossipChannelLayer
loop, received = asyncio.new_event_loop(), set()
threading.Thread(target=loop.run_forever, daemon=True).start()

def run(coroutine):
    return asyncio.run_coroutine_threadsafe(coroutine, loop).result()

def send(text):
    run(layer.group_send("room", {"type": "chat", "text": text}))

async def listen():
    global consumer
    channel = await layer.new_channel()
    await layer.group_add("room", channel)
    consumer = asyncio.create_task(consume(channel))

async def consume(channel):
    while True:
        received.add((await layer.receive(channel))["text"])
"""


def backend(version: Version, host: Host, prefix: Sequence[str] = (), **options: Any) -> Worker:
    """Its node opens when it first sends or listens."""
    process = version.python(host, prefix, **{name: value for name, value in options.items() if name.isupper()})
    settings = {name: value for name, value in options.items() if name.islower()}
    process.do(f"exec({PROGRAM!r})", f"layer = GossipChannelLayer(**{settings!r})")
    return process


def server(version: Version, host: Host, prefix: Sequence[str] = (), **options: Any) -> Worker:
    """A process with a consumer in the group."""
    process = backend(version, host, prefix, **options)
    process.do("run(listen())")
    return process


def site(version: Version, hosts: Sequence[Host], **options: Any) -> list[Worker]:
    """Starts a server for each item, and waits until messages pass between all of them."""
    servers = [server(version, host, **options) for host in hosts]
    for sender in servers:
        for receiver in servers:
            expect_delivery(sender, receiver)
    return servers


def has_received(receiver: Worker, sender: Worker) -> bool:
    return receiver.ask(f"{sender.pid} in received") is True


def expect_delivery(sender: Worker, receiver: Worker) -> None:
    def is_delivered() -> bool:
        sender.do(f"send({sender.pid})")
        return has_received(receiver, sender)

    eventually(is_delivered, f"{receiver} gets a message of {sender}")


@follows("If you use the layer for Django Channels, restart all processes of the site together")
def test_old_and_new_processes_of_channels_overlap(old: Version) -> None:
    [host] = boot(1)
    file = str(key_file(host))
    former = site(old, [host, host], key_file=file)
    early = server(new, host, key_file=file)

    def both_have_warned() -> bool:
        for sender in former[0], early:
            sender.do(f"send({sender.pid})")
        return "earlier version" in early.log() and "dropped an invalid publication" in former[0].log()

    eventually(both_have_warned, "both versions warn")
    assert not has_received(early, former[0]) and not has_received(former[0], early)

    stop([*former, early])

    site(new, [host, host], key_file=file)


@follows("If `GOSSIP_KEY` or `GOSSIP_KEY_FILE` is set for a backend without a key in its settings")
def test_a_backend_uses_the_key_of_the_variable(old: Version) -> None:
    hosts = boot(2)
    addresses = seeds(hosts).split(",")
    stop(site(old, hosts, seeds=addresses, GOSSIP_KEY=KEY))

    servers = site(new, hosts, seeds=addresses, GOSSIP_KEY=KEY)

    expect_delivery(backend(new, hosts[0], seeds=addresses, key_file=str(key_file(hosts[0]))), servers[1])


@follows("If a pool without a key spans several hosts or containers, set `allow_unencrypted`.")
def test_a_backend_without_a_key_on_several_hosts(old: Version) -> None:
    hosts = boot(2)
    addresses = seeds(hosts).split(",")
    stop(site(old, hosts, seeds=addresses))
    assert "allow_unencrypted" in backend(new, hosts[0], seeds=addresses).ask("run(listen())").lower()

    site(new, hosts, seeds=addresses, allow_unencrypted=True)


@follows("If a backend has no key, stop all its processes before you start new ones, and run them all as one user")
def test_a_backend_without_a_key_and_a_cron_job_of_root(old: Version) -> None:
    [host] = boot(1)
    ada = as_user(ADA)
    former, job = server(old, host, ada), backend(old, host)
    expect_delivery(job, former)
    stop([job, former])

    today = server(new, host, ada)

    job = backend(new, host)
    eventually(lambda: str(ADA) in str(job.ask("send(0)")), "the job of root is refused")
    job.close()
    expect_delivery(backend(new, host, ada), today)


@follows("If an agent is the seed of a backend's host, set `bind_port` to 0 for the backend")
def test_an_agent_is_the_seed(old: Version) -> None:
    [host] = boot(1)
    file, seed = str(key_file(host)), f"{host.address}:7946"
    agent = old.agent(host, "--key-file", file)
    stop(site(old, [host, host], seeds=[seed], key_file=file))

    first, _ = site(new, [host, host], seeds=[seed], key_file=file, bind_port=0)
    stop_agent(agent)
    new.agent(host, "--key-file", file)

    expect_delivery(backend(new, host, seeds=[seed], key_file=file, bind_port=0), first)


@follows("If several sites on one host share `worker_ports`, give each its own range.")
def test_two_sites_share_a_range_of_ports(old: Version) -> None:
    [host] = boot(1)
    shared = "9000-9019"

    def assert_apart(version: Version, other_range: str) -> None:
        shop = site(version, [host, host], worker_ports=shared)
        blog = site(version, [host, host], worker_ports=other_range, bind_port=8946)
        expect_delivery(*shop)
        assert not any(has_received(one, other) or has_received(other, one) for one in shop for other in blog)
        stop(shop + blog)

    assert_apart(old, shared)
    mixed = server(new, host, worker_ports=shared), server(new, host, worker_ports=shared, bind_port=8946)
    expect_delivery(*mixed)
    stop(mixed)

    assert_apart(new, "9020-9039")


@follows("Remove `min_members` from a backend's settings")
def test_min_members_of_a_backend(old: Version) -> None:
    [host] = boot(1)
    stop(site(old, [host, host], min_members=4))
    unready = server(new, host, min_members=4)
    eventually(lambda: "min_members" in unready.log(), "the log names min_members")
    unready.finish()

    site(new, [host, host])

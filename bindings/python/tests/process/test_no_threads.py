"""Calls that wait start no thread, so they also work in a process that has reached its limit of threads."""

import os
import subprocess
import sys
from pathlib import Path

import gossip
import pytest
from support import DEADLINE

PROGRAM = """
import asyncio, inspect, os, resource, sys, threading
import gossip, gossip.aio

class Merger(gossip.Delegate):
    def merge_remote_state(self, state, join):
        pass

async def call_all(node, pool, other, label):
    member = other.pool(1).local_node
    address = member.endpoint
    calls = {
        "join": lambda: pool.join([address], timeout=30),
        "wait_ready": lambda: pool.wait_ready(),
        "ping by name": lambda: pool.ping("b", timeout=30),
        "ping by address": lambda: pool.ping(address, timeout=30),
        "ping of an unknown name": lambda: pool.ping("nobody.invalid", timeout=30),
        "update_node": lambda: pool.update_node(label),
        "broadcast": lambda: pool.broadcast(b"x", timeout=30),
        "send": lambda: pool.send(address, bytes(pool.max_broadcast_size + 1)),
        "send_reliable": lambda: pool.send_reliable("b", b"x"),
        "request": lambda: pool.request("b", "echo", b"x"),
        "request_first": lambda: pool.request_first([member], "echo", b"x"),
        "dial": lambda: pool.dial("b"),
        "dial by address": lambda: pool.dial(address),
        "doctor": lambda: pool.doctor("b"),
        "migrate": lambda: pool.migrate(label=label, progress=lambda report: None),
        "leave": lambda: pool.leave(30),
        "join again": lambda: pool.join([address], timeout=30),
        "leave of the node": lambda: node.leave(30),
    }
    for name, call in calls.items():
        try:
            result = call()
            result = await result if inspect.isawaitable(result) else result
            if name.startswith("dial"):
                result.close()
        except Exception as error:
            if not (name.endswith("unknown name") and "no live member" in str(error)):
                print(f"{name}: {error!r}", flush=True)

def forbid_threads():
    # The limit doesn't apply to root (setrlimit(2)).
    if os.getuid() == 0:
        os.setuid(65534)
    resource.setrlimit(resource.RLIMIT_NPROC, (0, 0))
    try:
        threading.Thread(target=int).start()
    except RuntimeError:
        print("threads are forbidden", flush=True)

async def main():
    local = {"bind_addr": "127.0.0.1", "bind_port": 0}
    config = gossip.PoolConfig.local(1, remote_migration="always", gossip_interval=0.02, dns_config_path=os.devnull)
    config = config.replace(allow_unencrypted=True)
    node = await gossip.aio.Gossip(gossip.Config(name="a", **local)).start()
    other = gossip.Gossip(gossip.Config(name="b", **local)).start()
    pool = node.register_pool(config, Merger())
    theirs = other.register_pool(config)
    theirs.set_local_state(b"state")
    messages, server = theirs.messages(), theirs.serve("echo", lambda request: request.data)
    if sys.argv[1] == "blocking":
        node, pool = node.sync, pool.sync
    # The first round imports modules that another user may be unable to read.
    await call_all(node, pool, other, b"first")
    forbid_threads()
    await call_all(node, pool, other, b"second")
    os._exit(0)

asyncio.run(main())
"""


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere the limit counts only processes")
@pytest.mark.parametrize("api", ["blocking", "asyncio"])
def test_calls_work_while_no_thread_can_be_started(api: str) -> None:
    command = [sys.executable, "-c", PROGRAM, api]
    environment = {**os.environ, "PYTHONPATH": str(Path(gossip.__file__).parents[1])}

    ended = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=2 * DEADLINE, check=False)

    assert (ended.returncode, ended.stdout.splitlines()) == (0, ["threads are forbidden"]), ended.stderr

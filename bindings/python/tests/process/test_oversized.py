"""A value that is far too large is refused without a copy, for which the process may have no memory."""

import subprocess
import sys
from pathlib import Path

import pytest
from cli import environment
from support import DEADLINE

PROGRAM = """
import asyncio, resource, sys
import gossip
from gossip import MessageTooLargeError, PoolConfig, aio
from gossip.testing import Simulation

SIZE = 96 << 20
DATA = [
    "pool.map.put('key', data)", "pool.map.own.put('key', data)", "pool.map.put_many({'a': b'', 'key': data})",
    "pool.call('topic', data)", "pool.request('ada', 'topic', data)", "pool.request_all('topic', data)",
    "pool.request_first(pool.members(), 'topic', data)", "pool.send('ada', data)", "pool.send_reliable('ada', data)",
    "pool.broadcast(data)", "pool.broadcast(data, timeout=1)", "pool.broadcast(b'', name=data)",
    "pool.update_node(data)", "pool.set_local_state(data)", "pool.set_ack_payload(data)", "pool.migrate(label=data)",
]
OTHERS = [
    "pool.accept_label(data)", "pool.keyring.add(data)", "pool.rotate_key(data)", "node.listen_prefix(data)",
    "node.packets().sendto(data, node.address)", "PoolConfig.lan(1, meta=data)", "PoolConfig.lan(1, keys=[data])",
    "PoolConfig.lan(1, seeds=[text])", "gossip.Config(name=text)", "pool.map.put(text, b'')",
    "pool.map.put_many({text: b''})", "pool.map.pop(text, None)", "pool.call(text, b'')", "pool.serve(text, print)",
    "pool.send(text, b'')", "pool.request(text, 'topic', b'')", "pool.ping((text, 1))", "pool.join([text])",
    "pool.add_seeds([text])", "pool.doctor(text)", "pool.dial(text)", "gossip.dial(text)", "pool.explain(text)",
    "pool.forget(text)", "pool.disable_tcp_pings_for([text])", "pool.speak_label(text)",
    "pool.broadcast(b'', name=text)", "pool.call('big', b'')", "pool.map.put_many(many)",
    "pool.map.remove_many([text])",
]
big, text = bytes(SIZE), "x" * SIZE
many = dict.fromkeys(map(str, range(100)), bytes(1 << 20))
settings = PoolConfig.lan(1, map_size=4 << 20, allow_unencrypted=True)


def config():
    return gossip.Config(name="ada", bind_addr="127.0.0.1", bind_port=0)


async def refusal(call, **names):
    limits = resource.getrlimit(resource.RLIMIT_DATA)
    status = dict(line.split(":", 1) for line in open("/proc/self/status"))
    resource.setrlimit(resource.RLIMIT_DATA, ((int(status["VmData"].split()[0]) << 10) + SIZE // 2, limits[1]))
    print(call, flush=True)
    try:
        result = eval(call, globals(), names)
        if asyncio.iscoroutine(result):
            await result
    except gossip.GossipError as error:
        return error
    finally:
        resource.setrlimit(resource.RLIMIT_DATA, limits)
    sys.exit("accepted")


async def check(pool):
    for call in DATA:
        for data in (big, memoryview(big)):
            error = await refusal(call, pool=pool, data=data)
            assert isinstance(error, MessageTooLargeError) and error.size == SIZE, error
    # The core refuses 2000 bytes itself.
    for call in DATA[7:8] + DATA[9:13] + DATA[14:]:
        small, large = [await refusal(call, pool=pool, data=data) for data in (bytes(2000), big)]
        assert (small.args[0], small.limit) == (large.args[0], large.limit), (small, large)


async def main():
    async with aio.Gossip(config()) as node:
        await check(node.register_pool(settings))
    with gossip.Gossip(config()) as node:
        pool = node.register_pool(settings)
        pool.serve("big", lambda request: big)
        await check(pool)
        assert (await refusal(DATA[2], pool=pool, data=big)).written == 1
        for call in OTHERS:
            assert len(str(await refusal(call, pool=pool, node=node, data=big))) < 500
        assert "0" in pool.map


asyncio.run(main())
with Simulation(seed=1) as simulation:
    simulated = simulation.spawn_one("ada", settings)
    for call in DATA:
        try:
            simulation.wait(eval(call, {"pool": simulated, "data": big}))
            sys.exit(f"the simulator has accepted {call}")
        except MessageTooLargeError as error:
            assert error.size == SIZE, call
"""


@pytest.mark.slow
def test_it_is_refused_with_its_size_and_limit(tmp_path: Path) -> None:
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM], env=environment(tmp_path), capture_output=True, text=True, timeout=DEADLINE
    )

    assert done.returncode == 0, (done.stdout.splitlines()[-1:], done.stderr[-2000:])

"""The workload from which optimise.py records the profile of the wheel. All real nodes are on loopback.

The compiler optimises code that never runs here for size. So each feature whose speed matters needs a share.
"""

import asyncio
import json
import random
from collections.abc import Sequence
from contextlib import suppress

import gossip
from gossip import aio
from gossip.testing import Quality, Simulation, cluster

TIMEOUT = 120
SERVERS = 4
CROWD = 100
LISTENER_ID = 7

chance = random.Random(1)
NOISE = chance.randbytes(1 << 20)
TEXT = json.dumps([{"user": chance.randrange(100_000), "zone": f"eu-{i % 4}"} for i in range(40_000)]).encode()


def some_data(limit: int = 0) -> bytes:
    """Most payloads are short, and a few need many frames."""
    limit = limit or chance.choices((500, 8000, len(NOISE)), (900, 99, 1))[0]
    return chance.choice((TEXT, NOISE))[: chance.randint(1, limit)]


def some_publications() -> list[bytes]:
    """A few publications, or a burst that travels in batches. Both fit a subscription's queue."""
    if chance.random() < 0.05:
        return [some_data(300) for _ in range(chance.randrange(500))]
    return [some_data() for _ in range(chance.randrange(3))]


def answer(request: gossip.Message) -> bytes:
    return request.data[:300] if len(request.data) % 3 else request.data


async def answer_in_task(request: gossip.Message) -> bytes:
    return answer(request)


class Reader(gossip.Delegate):
    def notify_msg(self, message: gossip.Message) -> None:
        assert message.data


def use_map(pool: gossip.Pool) -> None:
    keys = [f"user/{chance.randrange(5000)}" for _ in range(chance.choices((1, 50), (9, 1))[0])]
    pool.map.update({key: some_data(200) for key in keys})
    assert all(pool.map[key] for key in keys)
    chance.choice((pool.map, pool.map.own))[keys[0]] = some_data(100)
    pool.map.entries(keys[0])
    if chance.random() < 0.3:
        pool.map.put(f"session/{chance.randrange(50)}", some_data(100), ttl=1)
        pool.map.pop(f"session/{chance.randrange(50)}", None)


def run_threads(config: gossip.PoolConfig, rounds: int) -> None:
    with cluster(SERVERS, config, delegate=lambda _: Reader(), timeout=TIMEOUT, check_leaks=False) as nodes:
        listeners = {node: node.listen(LISTENER_ID) for node in nodes}
        inboxes = {node: node.pool(1).messages() for node in nodes}
        rooms = {node: node.pool(1).subscribe(f"{node.node_name}/", prefix=True) for node in nodes}
        for node in nodes:
            node.pool(1).serve("store", answer, threads=2)
        for _ in range(rounds):
            node, other = chance.sample(nodes, 2)
            pool, to = node.pool(1), other.node_name
            for _ in range(chance.randrange(12)):
                pool.request(to, "store", some_data(), timeout=TIMEOUT)
                pool.call("store", some_data(), key=some_data(20), timeout=TIMEOUT)
                pool.send(to, some_data(300), timeout=TIMEOUT)
            pool.send_reliable(to, some_data(), timeout=TIMEOUT)
            pool.broadcast(some_data(200), timeout=TIMEOUT)
            if chance.random() < 0.3:
                pool.request_all("store", some_data(), timeout=TIMEOUT)
                inboxes[other].drain()
            with suppress(TimeoutError):
                while True:
                    inboxes[other].get(timeout=0)
            publications = some_publications()
            for data in publications:
                pool.publish(f"{to}/room", data, timeout=TIMEOUT)
            for _ in publications:
                assert isinstance(rooms[other].get(timeout=TIMEOUT), gossip.Publication)
            use_map(pool)
            assert all(member.name for member in pool)
            with pool.dial(to, LISTENER_ID, timeout=TIMEOUT):
                listeners[other].accept()[0].close()
            if chance.random() < 0.01:
                pool.metrics()


async def run_client(pool: aio.Pool, to: str) -> None:
    for _ in range(chance.randrange(6)):
        await pool.request(to, "search", some_data(), timeout=TIMEOUT)
    await pool.call("search", some_data(), timeout=TIMEOUT)
    await pool.send_reliable(to, some_data(), timeout=TIMEOUT)


async def run_room(pool: aio.Pool, rooms: Sequence[aio.Subscription[object]]) -> None:
    publications = some_publications()
    for data in publications:
        await pool.publish("room", data, timeout=TIMEOUT)
    async with asyncio.timeout(TIMEOUT):
        for room in rooms:
            for _ in publications:
                assert isinstance(await room.get(), gossip.Publication)


async def run_tasks(config: gossip.PoolConfig, rounds: int) -> None:
    async with cluster(SERVERS, config, delegate=lambda _: Reader(), timeout=TIMEOUT, check_leaks=False) as nodes:
        for node in nodes:
            node.pool(1).serve("search", answer_in_task)
        rooms = [await node.pool(1).subscribe("room") for node in nodes]
        for _ in range(rounds):
            node, other = chance.sample(nodes, 2)
            count = chance.choice((1, 1, 4, 40))
            await asyncio.gather(*(run_client(node.pool(1), other.node_name) for _ in range(count)))
            await run_room(node.pool(1), rooms)


def run_crowd(config: gossip.PoolConfig) -> None:
    """A large pool on a lossy network. The simulator runs the same protocol code as real nodes."""
    with Simulation(seed=1) as sim:
        nodes = sim.spawn(CROWD, config)
        sim.join_all()
        sim.run_until(sim.converged, limit=600)
        sim.set_quality(Quality.lan(loss=0.02))
        nodes[0].power_off()
        nodes[1].kill()
        nodes[2].leave()
        for node in nodes[3:20]:
            node.update_node(some_data(100))
            node.broadcast(some_data(200))
            sim.advance(1)


def main() -> None:
    # Each length of key has its own cipher.
    for key_len, rounds in ((0, 600), (32, 400), (24, 40), (16, 40)):
        keys = [NOISE[:key_len]] if key_len else []
        # A busy build machine must not make members look dead.
        config = gossip.PoolConfig.lan(1, keys=keys, map_size=64 << 20, suspicion_mult=60, tcp_timeout=60)
        config = config.replace(allow_unencrypted=not keys)
        run_threads(config, rounds)
        asyncio.run(run_tasks(config, rounds // 2))
    for keys in ([], [NOISE[:32]]):
        run_crowd(gossip.PoolConfig.lan(1, keys=keys, allow_unencrypted=not keys))


if __name__ == "__main__":
    main()

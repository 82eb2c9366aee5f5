"""The blocks of docs/recipes.md, and the trap that each recipe names."""

import asyncio
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import gossip
import pytest
from cli import AgentProcess, environment, run_here
from gossip import aio
from loops import until
from support import DEADLINE, ROOT, config, eventually, need, reserved_port

PAGE = (ROOT / "docs" / "recipes.md").read_text()
BLOCKS: list[str] = re.findall(r"```\w+\n(.*?)```", PAGE, re.DOTALL)


def recipe(word: str) -> str:
    (block,) = [block for block in BLOCKS if word in block]
    return block


def defined_by(word: str, **names: Any) -> SimpleNamespace:
    names.update(asyncio=asyncio, gossip=gossip)
    exec(recipe(word), names)
    return SimpleNamespace(**names)


def settings(**changes: Any) -> gossip.PoolConfig:
    return gossip.PoolConfig.lan(1, map_size=64 << 20, **changes)


def variables(folder: Path, seed_port: int) -> dict[str, str]:
    return environment(folder, BIND_ADDR="127.0.0.1", SEEDS=f"127.0.0.1:{seed_port}")


@pytest.fixture
def agent_port(tmp_path: Path) -> Iterator[int]:
    with reserved_port() as port:
        address = f"127.0.0.1:{port}"
        (command,) = re.findall("(gossip agent .*) &", recipe("gossip agent").replace("$BIND_ADDR:7946", address))
        (option,) = re.findall("Add `(--seed .*?)`", PAGE)
        command += " " + option.replace("$SEEDS", f"{address},{address}")
        with closing(AgentProcess(tmp_path, *shlex.split(command)[2:])):
            yield port


@contextmanager
def uvicorn(folder: Path, seed_port: int) -> Iterator[int]:
    with reserved_port() as port, (log := folder / f"{port}.log").open("w") as output:
        command = [sys.executable, "-m", "uvicorn", "site_of_recipes:app", f"--port={port}", f"--app-dir={folder}"]
        with subprocess.Popen(command, env=variables(folder, seed_port), stdout=output, stderr=output) as process:
            try:
                eventually(lambda: "Uvicorn running" in log.read_text())
                yield port
                process.terminate()
                process.wait(DEADLINE)
            finally:
                process.kill()
    assert "Application shutdown complete" in log.read_text() and "Traceback" not in log.read_text()


def test_no_block_is_untested_or_longer_than_25_lines() -> None:
    assert len(BLOCKS) == 8
    assert max(block.count("\n") for block in BLOCKS) <= 25


def test_two_servers_share_their_rooms(agent_port: int, tmp_path: Path) -> None:
    aiohttp, *_ = map(need, ("aiohttp", "fastapi", "uvicorn", "wsproto"))
    (tmp_path / "site_of_recipes.py").write_text(recipe("def lifespan") + recipe("def chat"))

    async def talk(ports: list[int]) -> None:
        async with aiohttp.ClientSession() as session, asyncio.timeout(DEADLINE):
            clients = [await session.ws_connect(f"ws://127.0.0.1:{port}/rooms/tea") for port in ports]
            other = await session.ws_connect(f"ws://127.0.0.1:{ports[0]}/rooms/teapot")
            assert [await client.receive_json() for client in (*clients, other)] == [{"reload": True}] * 3
            await other.send_str("elsewhere")
            assert await other.receive_json() == {"text": "elsewhere"}
            await clients[0].send_str("Zoë")
            assert [await client.receive_json() for client in clients] == [{"text": "Zoë"}] * 2
            for client in (*clients, other):
                await client.close()
            for count in range(40):
                async with session.ws_connect(f"ws://127.0.0.1:{ports[0]}/rooms/tea") as hasty:
                    for _ in range(count % 4):
                        await hasty.send_str("goodbye")

    with ExitStack() as stack:
        asyncio.run(talk([stack.enter_context(uvicorn(tmp_path, agent_port)) for _ in range(2)]))


class Database:
    def __init__(self) -> None:
        self.value, self.loads, self.responds = "old", 0, asyncio.Event()

    async def load(self, key: str) -> str:
        value, self.loads = self.value, self.loads + 1
        await self.responds.wait()
        return value

    async def store(self, key: str, value: str) -> None:
        self.value = value


def test_a_cache_keeps_neither_an_overtaken_load_nor_entries_after_a_loss() -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as a, aio.Gossip(config("b")) as b:
            pools, database = [node.register_pool(settings(seeds=[a.address])) for node in (a, b)], Database()
            apps = [SimpleNamespace(state=SimpleNamespace(pool=pool)) for pool in pools]
            reader, writer = (defined_by("def follow", app=app, database=database) for app in apps)
            assert await pools[1].wait_ready(DEADLINE)
            (line,) = re.findall(r"`(app.state.follower = .*)`", PAGE)
            exec(f"async def start(pool): {line}", vars(reader))
            await reader.start(pools[0])

            slow_read = asyncio.create_task(reader.read("key"))
            await until(lambda: database.loads == 1)
            await writer.write("key", "new")
            await until(lambda: not reader.cache)
            database.responds.set()
            assert [await slow_read, await reader.read("key"), await reader.read("key")] == ["old", "new", "new"]
            assert database.loads == 2

            await pools[0].leave(DEADLINE)
            await pools[0].join([b.address])
            await until(lambda: not reader.cache)
        await reader.app.state.follower

    asyncio.run(asyncio.wait_for(main(), DEADLINE))


def test_reads_share_a_load_and_repeat_one_that_failed() -> None:
    async def main() -> None:
        load = AsyncMock(side_effect=[OSError(), "value"])
        cache = defined_by("def follow", database=SimpleNamespace(load=load))
        with pytest.raises(OSError):
            await cache.read("key")
        hasty, patient = (asyncio.create_task(cache.read("key")) for _ in range(2))
        asyncio.get_running_loop().call_soon(hasty.cancel)

        assert await patient == "value"
        assert hasty.cancelled() and load.await_count == 2

    asyncio.run(asyncio.wait_for(main(), DEADLINE))


def test_a_node_with_an_outdated_file_waits_for_the_switch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for file, value in (("flags.map", b"on"), ("newer.map", b"off")):
        with gossip.Gossip(config("former")) as node:
            node.register_pool(settings(map_file=file)).map["payments"] = value

    with ThreadPoolExecutor() as threads, gossip.Gossip(config("a")) as outdated, gossip.Gossip(config("b")) as newer:
        seeds = [outdated.address, newer.address]
        is_on = threads.submit(lambda: defined_by("payments_are_on", node=outdated, seeds=seeds).payments_are_on())
        eventually(lambda: any(pool.map.get("payments") == b"on" for pool in outdated.pools.values()))
        newer.register_pool(settings(seeds=seeds, map_file="newer.map", min_members=2))

        assert is_on.result(DEADLINE) is False


def test_a_user_is_online_until_the_last_connection_ends(node: gossip.Gossip) -> None:
    presence, here = defined_by("def online"), node.register_pool(settings())
    with gossip.Gossip(config("b")) as other:
        there = other.register_pool(settings(seeds=[node.address]))
        with presence.online(there, "ann"):
            with presence.online(there, "ann"), presence.online(there, "a/b"):
                eventually(lambda: presence.online_users(here) == {"ann", "a/b"})
            eventually(lambda: len(here.map.entries("online/")) == 1 and presence.online_users(here) == {"ann"})
        eventually(lambda: not presence.online_users(here))


def test_a_client_gets_the_users_at_first_and_once_for_several_changes() -> None:
    async def main() -> None:
        presence, sent = defined_by("def online"), asyncio.Queue[object]()
        async with aio.Gossip(config("a")) as seed, aio.Gossip(config("b")) as node:
            seed.register_pool(settings())
            pool = node.register_pool(settings(seeds=[seed.address]))
            assert await pool.wait_ready(DEADLINE)
            sending = asyncio.create_task(presence.send_users(pool, SimpleNamespace(send_json=sent.put)))
            assert await sent.get() == {"users": []}
            with presence.online(pool, "bob"), presence.online(pool, "ann"):
                assert await sent.get() == {"users": ["ann", "bob"]}
            assert await sent.get() == {"users": []}
        await sending

    asyncio.run(asyncio.wait_for(main(), DEADLINE))


def run_script(folder: Path, seed_port: int) -> tuple[int, str]:
    command, env = [sys.executable, "-c", recipe("leave_confirmed")], variables(folder, seed_port)
    ended = subprocess.run(command, env=env, capture_output=True, text=True, timeout=DEADLINE, check=False)
    return ended.returncode, ended.stderr


def test_a_script_delivers_its_flag(node: gossip.Gossip, tmp_path: Path) -> None:
    pool = node.register_pool(settings())

    assert run_script(tmp_path, node.address[1]) == (0, "")
    eventually(lambda: pool.map.get("payments") == b"off")


def test_a_script_without_a_seed_fails(tmp_path: Path) -> None:
    with reserved_port() as port:
        assert run_script(tmp_path, port) == (1, "could not join the pool\n")


def test_a_backup_replaces_newer_values(
    agent_port: int, node: gossip.Gossip, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    # The shell makes the name of the file, and prints the arguments of each command.
    commands = subprocess.check_output(["sh", "-ec", 'gossip() { echo "$@"; }\n' + recipe("--dump")], text=True)
    dump, load = map(shlex.split, commands.splitlines())
    pool = node.register_pool(settings(seeds=[f"127.0.0.1:{agent_port}"]))
    assert pool.wait_ready(DEADLINE)
    assert run_here(tmp_path, "map", "--set", "payments", "off").returncode == 0
    eventually(lambda: run_here(tmp_path, *dump).returncode == 0)
    pool.map.update(payments=b"on", later=b"")

    assert run_here(tmp_path, *load).returncode == 0
    eventually(lambda: pool.map.copy() == {"payments": b"off", "later": b""})

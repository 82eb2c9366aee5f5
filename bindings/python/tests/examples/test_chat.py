"""The chat example, with real processes and a browser."""

import asyncio
import inspect
import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, suppress
from pathlib import Path
from typing import Any

import gossip
import pytest
from dashboard.test_browser import HOSTILE, WAIT
from dashboard.test_browser import browser as browser_of_module
from gossip._workers.app_settings import ISOLATED, resolve
from loops import until
from rig.pausing import freeze
from support import DEADLINE, ROOT, need, reserved_port

from examples.test_examples import EXAMPLES, Process
from examples.test_sharded_cache import LIBRARY

pytestmark = pytest.mark.slow


class Copies:
    """The running copies by address, the oldest first."""

    def __init__(self, stack: ExitStack) -> None:
        self.stack = stack
        self.running: dict[str, Process] = {}

    def start(self, port: int = 0) -> str:
        port = port or self.stack.enter_context(reserved_port())
        uvicorn = [sys.executable, "-m", "uvicorn", "chat:app", f"--app-dir={EXAMPLES}", f"--port={port}"]
        process = Process(f"{ISOLATED}={os.environ[ISOLATED]}", *uvicorn, "--log-level=warning", program="env")
        self.stack.callback(process.kill)
        address = f"127.0.0.1:{port}"
        # In a thread, because Playwright runs a loop in this one.
        with ThreadPoolExecutor() as thread:
            thread.submit(asyncio.run, until_ready(address)).result()
        self.running[address] = process
        return address

    def stop(self, address: str) -> None:
        process = self.running.pop(address).process
        process.terminate()
        assert process.wait(DEADLINE) == -signal.SIGTERM


async def until_ready(address: str) -> None:
    async with asyncio.timeout(DEADLINE), need("aiohttp").ClientSession() as session:
        while True:
            with suppress(OSError):
                async with session.ws_connect(f"http://{address}/socket?room=probe") as socket:
                    if isinstance((await socket.receive()).data, str):
                        return
            await asyncio.sleep(0.02)


@pytest.fixture
def copies() -> Iterator[Copies]:
    for package in ("starlette", "uvicorn", "websockets", "aiohttp"):
        need(package)
    with gossip.testing.isolated(), ExitStack() as stack:
        yield Copies(stack)


class Client:
    """Does what chat.html does. It reconnects to the oldest running copy, as a load balancer might choose."""

    def __init__(self, session: Any, copies: Copies, address: str, user: str, room: str = "lobby") -> None:
        self.user = user
        self.shown: list[str] = []
        self.users: list[str] = []
        self.reloads = self.connections = self.sent = 0
        self.unconfirmed: dict[str, dict[str, str]] = {}
        self.socket: Any = None
        self.task = asyncio.create_task(self._run(session, copies, address, room))

    async def say(self) -> None:
        id = f"{self.user} {self.sent}"
        self.sent += 1
        self.unconfirmed[id] = {"id": id, "text": "hello"}
        if self.socket is not None:
            with suppress(ConnectionError):
                await self.socket.send_json(self.unconfirmed[id])

    async def _run(self, session: Any, copies: Copies, address: str, room: str) -> None:
        while True:
            async with session.ws_connect(f"http://{address}/socket?user={self.user}&room={room}") as socket:
                self.connections += 1
                for message in list(self.unconfirmed.values()):
                    await socket.send_json(message)
                self.socket, known = socket, set(self.shown)
                async for frame in socket:
                    if isinstance(frame.data, str):
                        self._handle(json.loads(frame.data), known)
                self.socket = None
            address = next(iter(copies.running))

    def _handle(self, event: dict[str, Any], known: set[str]) -> None:
        """Skips only the messages of earlier connections, so that a copy that repeats one is noticed."""
        self.reloads += event["type"] == "reload"
        self.users = sorted({*event.get("users", self.users), *event.get("joined", ())} - {*event.get("left", ())})
        if event["type"] == "message" and event["id"] not in known:
            self.shown.append(event["id"])
            self.unconfirmed.pop(event["id"], None)


def by_sender(ids: list[str]) -> list[str]:
    """Keeps the order of each sender's messages."""
    return sorted(ids, key=lambda id: id.split()[0])


@pytest.fixture
def c_member(tmp_path: Path) -> str:
    if not (shutil.which("cc") and LIBRARY.exists()):
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(f"cc or {LIBRARY} is missing")
    # The loader looks for the name with the version.
    (tmp_path / f"libgossip.so.{gossip.__version__.rpartition('.')[0]}").symlink_to(LIBRARY)
    flags = ["-std=c23", "-Wall", "-Wextra", "-Werror", "-pthread", f"-I{ROOT / 'include'}", f"-Wl,-rpath,{tmp_path}"]
    source = Path(__file__).with_name("chat_member.c")
    subprocess.run(["cc", *flags, source, LIBRARY, "-o", tmp_path / "chat_member"], check=True)
    return str(tmp_path / "chat_member")


def test_a_rolling_update_loses_and_repeats_nothing(copies: Copies, c_member: str) -> None:
    aiohttp = need("aiohttp")
    old = [copies.start(), copies.start()]
    node, pool = resolve("chat", {})
    member = Process(pool.label, f"{node.bind_addr[0]}:{node.bind_port}", program=c_member)
    copies.stack.callback(member.kill)
    member.says("subscribed")

    def update() -> None:
        for address in old:
            copies.start()
            copies.stop(address)

    async def main() -> None:
        async with asyncio.timeout(2 * DEADLINE), aiohttp.ClientSession() as session:
            ann, ben = Client(session, copies, old[0], "ann"), Client(session, copies, old[1], "ben")
            elsewhere = Client(session, copies, old[1], "eve", room="other")
            await until(lambda: ann.users == ben.users == ["ann", "ben"])

            updating = asyncio.create_task(asyncio.to_thread(update))
            while not updating.done():
                # Each round waits for the previous one, so the rounds stay within the recent messages of a copy.
                await until(lambda: len(ann.unconfirmed) < 5 and len(ben.unconfirmed) < 5)
                member.tell(json.dumps({"id": f"c {ann.sent}", "user": "c", "text": "hello"}))
                await asyncio.gather(ann.say(), ben.say(), asyncio.wait([updating], timeout=0.02))
            await updating

            expected = [f"{user} {number}" for user in ("ann", "ben", "c") for number in range(ann.sent)]
            await until(lambda: len(ann.shown) >= len(expected) and len(ben.shown) >= len(expected))
            assert by_sender(ann.shown) == by_sender(ben.shown) == expected
            assert (ann.connections, ben.connections, ann.reloads, ben.reloads) == (3, 2, 0, 0)
            await until(lambda: ann.users == ben.users == ["ann", "ben"] and elsewhere.users == ["eve"])
            assert not elsewhere.shown

            # A client may send a message again after it has reconnected, and only the copies skip that.
            printed: dict[str, None] = {}
            while len(printed) < len(expected):
                printed[json.loads(member.line())["id"]] = None
            assert by_sender(list(printed)) == expected and member.end() == 0
            for client in (ann, ben, elsewhere):
                client.task.cancel()

    asyncio.run(main())


def test_only_the_clients_of_a_frozen_copy_are_told_to_reload(copies: Copies) -> None:
    aiohttp = need("aiohttp")
    healthy, frozen = copies.start(), copies.start()
    pool = gossip.connect("chat")

    def overflow() -> None:
        """Publishes more than a log holds."""
        for number in range(60):
            pool.publish("room:lobby", json.dumps({"id": f"a {number}", "user": "a", "text": "hello"}).encode())
            pool.publish("padding", bytes(100_000))

    async def main() -> None:
        async with asyncio.timeout(DEADLINE), aiohttp.ClientSession() as session:
            ann, ben = Client(session, copies, healthy, "ann"), Client(session, copies, frozen, "ben")
            await until(lambda: ann.users == ben.users == ["ann", "ben"])
            await asyncio.to_thread(pool.publish, "padding", b"")

            await asyncio.to_thread(freeze, copies.running[frozen].process.pid)
            await asyncio.to_thread(overflow)
            copies.running[frozen].process.send_signal(signal.SIGCONT)

            await until(lambda: ben.reloads and "a 59" in ann.shown)
            assert ann.shown == [f"a {number}" for number in range(60)] and not ann.reloads
            for client in (ann, ben):
                client.task.cancel()

    asyncio.run(main())


@pytest.fixture
def browser() -> Iterator[Any]:
    """It ends with its test, because Playwright's event loop would break `asyncio.run` in later ones."""
    yield from inspect.unwrap(browser_of_module)()


def test_browsers_on_two_copies_see_each_others_text(browser: Any, copies: Copies) -> None:
    port = copies.stack.enter_context(reserved_port())
    addresses = [copies.start(), copies.start(port)]
    context = browser.new_context()
    copies.stack.callback(context.close)
    context.set_default_timeout(WAIT)
    wrong: list[object] = []
    context.on("weberror", lambda error: wrong.append(error.error))
    ann, ben = context.new_page(), context.new_page()
    ann.goto(f"http://{addresses[0]}/?user=<i>Ann</i>")
    ben.goto(f"http://{addresses[1]}/?user=Ben")

    def say(page: Any, text: str) -> None:
        page.fill("#text", text)
        page.press("#text", "Enter")

    def lines(page: Any, count: int) -> list[str]:
        page.locator("#messages div").nth(count - 1).wait_for()
        return list(page.locator("#messages div").all_text_contents())

    for page in (ann, ben):
        page.get_by_text("Here: <i>Ann</i>, Ben").wait_for()
    say(ann, HOSTILE)
    assert lines(ben, 1) == [f"<i>Ann</i>{HOSTILE}"]
    say(ben, "<b>hi</b>")
    assert lines(ann, 2) == lines(ben, 2) == [f"<i>Ann</i>{HOSTILE}", "Ben<b>hi</b>"]
    assert ann.locator("img, b, i").count() == ben.locator("img, b, i").count() == 0
    assert ann.locator("#reload").is_hidden()

    # The page reconnects, and sends the message that it has kept meanwhile.
    copies.running.pop(addresses[1]).kill()
    ann.locator("#reload").wait_for()
    ben.get_by_text("Connecting").wait_for()
    say(ben, "back")
    copies.start(port)
    assert lines(ann, 3)[2:] == lines(ben, 3)[2:] == ["Benback"]
    assert not wrong
    assert ben.locator("#reload").is_visible()

    ann.get_by_text("Here: <i>Ann</i>, Ben").wait_for()
    ben.goto(f"http://{addresses[1]}/?room={'x' * 41}")
    ben.get_by_text("at most 40 characters").wait_for()
    ann.get_by_text("Here: <i>Ann</i>", exact=True).wait_for()


def test_a_client_gets_only_the_changes_of_its_room(copies: Copies) -> None:
    aiohttp = need("aiohttp")
    ada, bob = copies.start(), copies.start()

    async def main() -> None:
        async with asyncio.timeout(DEADLINE), aiohttp.ClientSession() as session, AsyncExitStack() as stack:

            async def enter(address: str, user: str, room: str = "tea time") -> Any:
                connecting = session.ws_connect(f"http://{address}/socket", params={"user": user, "room": room})
                return await stack.enter_async_context(connecting)

            ann = await enter(ada, "ann")
            while "ann" not in await ann.receive_str():
                pass
            await enter(bob, "eve", "tea time/2")
            pages = [await enter(bob, "ben"), await enter(bob, "ben")]
            assert await ann.receive_json() == {"type": "presence", "joined": ["ben"], "left": []}
            await pages[0].close()
            await enter(bob, "cat")
            assert await ann.receive_json() == {"type": "presence", "joined": ["cat"], "left": []}
            await pages[1].close()
            assert await ann.receive_json() == {"type": "presence", "joined": [], "left": ["ben"]}
            assert (await (await enter(ada, "ann")).receive_json())["users"] == ["ann", "cat"]

    asyncio.run(main())


def test_ctrl_c_prints_no_traceback(copies: Copies, capfd: pytest.CaptureFixture[str]) -> None:
    aiohttp = need("aiohttp")
    address = copies.start()
    process = copies.running[address].process

    async def main() -> None:
        async with aiohttp.ClientSession() as session, session.ws_connect(f"http://{address}/socket"):
            process.send_signal(signal.SIGINT)
            assert await asyncio.to_thread(process.wait, DEADLINE) == 0

    asyncio.run(main())
    assert "Traceback" not in capfd.readouterr().err

"""Sites that are built from the manual's recipes, and run by the commands that users type."""

import re
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from examples.test_examples import ENVIRONMENT
from rig.process import Process
from support import DEADLINE, ROOT, eventually, need

from frameworks.deployment import Deployment


def recipe(name: str) -> str:
    page = (ROOT / "docs" / "integrations/python-backends.md").read_text()
    (block,) = re.findall(rf"<!-- tested: {name} -->\n```python\n(.*?)```", page, re.DOTALL)
    return str(block)


SOCKETS = """
import os, socketio
from ast import literal_eval
from gossip.contrib.socketio import AsyncGossipManager
manager = AsyncGossipManager(**literal_eval(os.environ["BACKEND"]))
sio = socketio.AsyncServer(client_manager=manager, async_mode="asgi")
@sio.event
async def say(sid, text):
    await sio.emit("said", text)
"""

FILES = {
    "settings.py": """
import os
from ast import literal_eval
SECRET_KEY, ALLOWED_HOSTS, ROOT_URLCONF, ASGI_APPLICATION = "test", ["*"], "chat.urls", "asgi.application"
INSTALLED_APPS = ["channels", "chat"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db"}}
layer = {"BACKEND": "gossip.contrib.channels.GossipChannelLayer", "CONFIG": literal_eval(os.environ["BACKEND"])}
CHANNEL_LAYERS = {"default": layer}
""",
    "manage.py": f"""
import sys
from django.core.management import execute_from_command_line
{recipe("manage")}
execute_from_command_line(sys.argv)
""",
    "asgi.py": f"""
from channels.routing import ChannelNameRouter, ProtocolTypeRouter
from django.core.asgi import get_asgi_application
from chat.consumers import Jobs, Room
jobs = ChannelNameRouter(dict(jobs=Jobs.as_asgi()))
your_routes = dict(http=get_asgi_application(), websocket=Room.as_asgi(), channel=jobs)
{recipe("asgi")}
""",
    "chat/__init__.py": "",
    "chat/consumers.py": """
from channels.consumer import AsyncConsumer
from channels.generic.websocket import AsyncWebsocketConsumer
class Room(AsyncWebsocketConsumer):
    groups = ["room"]
    async def receive(self, text_data):
        await self.channel_layer.group_send("room", {"type": "said", "text": text_data})
    async def said(self, message):
        await self.send(message["text"])
class Jobs(AsyncConsumer):
    async def job(self, message):
        await self.channel_layer.group_send("room", {"type": "said", "text": "done"})
        print("job done")
""",
    "chat/urls.py": """
from asgiref.sync import async_to_sync
from channels.layers import get_channel_layer
from django.http import HttpResponse
from django.urls import path
def say(request=None):
    async_to_sync(get_channel_layer().group_send)("room", {"type": "said", "text": "news"})
    return HttpResponse()
def job(request=None):
    async_to_sync(get_channel_layer().send)("jobs", {"type": "job"})
    return HttpResponse()
urlpatterns = [path("say", say), path("job", job)]
""",
    "chat/tests.py": """
from django.test import SimpleTestCase
class Views(SimpleTestCase):
    def test_both(self):
        assert self.client.get("/say").status_code == self.client.get("/job").status_code == 200
""",
    "chat/migrations/__init__.py": "",
    "chat/migrations/0001_endless.py": """
import signal
from django.db import migrations
class Migration(migrations.Migration):
    operations = [migrations.RunPython(lambda *_: print("migrating") or signal.pause())]
""",
    "alone.py": SOCKETS + recipe("alone"),
    "wrapped.py": SOCKETS
    + "from contextlib import asynccontextmanager\nfrom fastapi import FastAPI\n"
    + recipe("fastapi"),
}


class Program:
    """A process whose two output streams go to one log."""

    def __init__(self, process: Process) -> None:
        self.process = process

    def output(self) -> str:
        return self.process.log()

    def says(self, pattern: str) -> str:
        eventually(lambda: re.search(pattern, self.output()) or self.process.status() is not None, pattern)
        assert (found := re.search(pattern, self.output())), self.output()
        return found[0]

    def url(self) -> str:
        return "http://" + self.says(r"(TCP address |running on http://)[\d.:]+\s").replace("/", " ").split()[-1]

    def end(self) -> tuple[int, str]:
        return self.process.wait(DEADLINE), self.output()

    def stop(self) -> int:
        self.process.terminate()
        return self.process.wait(DEADLINE)

    def warnings(self) -> list[str]:
        return re.findall(r".*(?:WARNING|ERROR|Traceback).*", self.output())


class Site(Deployment):
    def __init__(self, stack: ExitStack, folder: Path) -> None:
        super().__init__(stack, folder)
        self.folder = folder
        self.programs: list[Program] = []
        for name, text in FILES.items():
            (folder / name).parent.mkdir(exist_ok=True)
            (folder / name).write_text(text)

    def python(self, *arguments: str, inside: list[str] | None = None, **changes: Any) -> Program:
        environment = ENVIRONMENT | {"DJANGO_SETTINGS_MODULE": "settings", "BACKEND": repr(self.settings | changes)}
        process = Process(*(inside or []), sys.executable, *arguments, stdout="log", cwd=self.folder, env=environment)
        self.stack.callback(process.kill)
        self.programs.append(Program(process))
        return self.programs[-1]

    def command(self, view: str, **changes: Any) -> Program:
        return self.python("manage.py", "shell", "-v0", "-c", f"from chat import urls; urls.{view}()", **changes)


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    for package in ("channels", "daphne", "msgpack", "socketio", "uvicorn", "websockets"):
        need(package)
    with ExitStack() as stack:
        yield Site(stack, tmp_path)

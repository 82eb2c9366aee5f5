"""The example for FastAPI, under the real `uvicorn` command."""

import json
import os
import signal
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http.client import HTTPConnection, HTTPResponse

import gossip
import pytest
from connect.hosts import never_ready
from rig.pausing import await_stop
from rig.process import Process
from support import DEADLINE, eventually, need, reserved_port

from examples.test_examples import ENVIRONMENT, EXAMPLES

pytestmark = pytest.mark.slow

RELOAD = b"event: reload\ndata: null\n"
ROOM = "/rooms/tea%20time"


class Site:
    """It has no time limit for its shutdown, so it stops only if the example ends its streams."""

    def __init__(self, stack: ExitStack, workers: int, **variables: str) -> None:
        for package in ("fastapi", "uvicorn"):
            need(package)
        self.stack, self.workers = stack, workers
        self.port = stack.enter_context(reserved_port())
        options = [f"--port={self.port}", f"--workers={workers}", f"--timeout-worker-healthcheck={DEADLINE:.0f}"]
        command = [sys.executable, "-m", "uvicorn", "rooms:app", f"--app-dir={EXAMPLES}", *options]
        self.process = Process(*command, env={**ENVIRONMENT, **variables}, stdout="log", own_session=True)
        stack.callback(self.process.kill)

    def all_log(self, text: str) -> None:
        eventually(lambda: self.process.log().count(text) == self.workers, text)

    def request(self, path: str, body: bytes | None = None) -> HTTPResponse:
        connection = HTTPConnection("127.0.0.1", self.port, timeout=DEADLINE)
        self.stack.callback(connection.close)
        connection.request("GET" if body is None else "POST", path, body)
        return self.stack.enter_context(connection.getresponse())

    def stop(self, number: int) -> None:
        # A terminal sends Ctrl-C to all processes.
        (os.killpg if number == signal.SIGINT else os.kill)(self.process.pid, number)
        self.process.wait(DEADLINE)
        self.all_log("Application shutdown complete")
        assert "Traceback" not in self.process.log()


def next_event(stream: HTTPResponse) -> bytes:
    event = b""
    while (line := stream.readline()) not in (b"", b"\n"):
        event += line
    return next_event(stream) if event.startswith(b":") else event


@contextmanager
def frozen(worker: str) -> Iterator[None]:
    """Leaves all new connections to the other worker."""
    pid = int(worker.split("-")[-2])
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_workers_share_rooms_and_leave_despite_open_streams(number: int) -> None:
    with gossip.testing.isolated(), gossip.connect("rooms", suspicion_mult=100) as pool, ExitStack() as stack:
        site = Site(stack, 2, GOSSIP_TEST_ISOLATED=os.environ["GOSSIP_TEST_ISOLATED"])
        site.all_log("Application startup complete")
        pool.wait_for(3, timeout=DEADLINE)
        assert site.request("/readyz").status == 204
        workers = [member.name for member in pool.members() if member.name != pool.local_node.name]
        streams = list[HTTPResponse]()
        for worker in workers:
            with frozen(worker):
                await_stop(int(worker.split("-")[-2]))
                streams.append(site.request(ROOM))
        assert list(map(next_event, streams)) == [RELOAD] * 2

        text = "Zoë\n\nevent: forged"
        assert site.request(ROOM, bytes(17 << 10)).status == 413
        assert site.request("/rooms/a%00", b"").status == 422
        assert site.request("/rooms/tea", b"elsewhere").status == site.request(ROOM, text.encode()).status == 204
        assert [json.loads(next_event(stream).removeprefix(b"data: ")) for stream in streams] == [text] * 2

        site.stop(number)
        assert list(map(next_event, streams)) == [b""] * 2
        eventually(lambda: all(pool.explain(worker).member.state == gossip.MemberState.LEFT for worker in workers))


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_worker_without_members_refuses_messages_and_stops(number: int) -> None:
    with ExitStack() as stack:
        site = Site(stack, 1, **never_ready())
        site.all_log("Uvicorn running")
        stream = site.request(ROOM)
        assert site.request(ROOM, b"hello").status == site.request("/readyz").status == 503
        assert stream.status == 200 and b"starting or stopping" in stream.read()
        site.stop(number)

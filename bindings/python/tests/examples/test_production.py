"""The complete service of the examples, in Python and C, deployed as its manifest says."""

import base64
import ctypes
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException
from itertools import count
from pathlib import Path

import gossip
import pytest
from process.crash_lab import PORT, Lab
from process.test_crashes import MakeLab, make_lab
from rig.process import Process
from support import DEADLINE, eventually, need

from examples.test_examples import ENVIRONMENT, EXAMPLES
from examples.test_sharded_cache import LIBRARY, ROOT

pytestmark = pytest.mark.slow

__all__ = ["make_lab"]

MANIFEST = (ROOT / "examples" / "service.yaml").read_text()
READINESS, LIVENESS = re.findall(r"httpGet: \{path: ([^,]+),", MANIFEST)
VARIABLES = set(re.findall(r"name: ([A-Z_]+)\b", MANIFEST))

KEY = bytes(range(200, 232))
STOP_DELAY = 2
CLONE_NEWNET = 0x40000000

Programs = dict[str, list[str]]


@pytest.fixture(scope="module")
def programs(tmp_path_factory: pytest.TempPathFactory) -> Programs:
    """The command for each language."""
    for package in ("uvicorn", "starlette"):
        need(package)
    if not (shutil.which("cc") and LIBRARY.exists()):
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(f"cc or {LIBRARY} is missing")
    folder = tmp_path_factory.mktemp("service")
    # The loader looks for the name with the version.
    (folder / f"libgossip.so.{gossip.__version__.rpartition('.')[0]}").symlink_to(LIBRARY)
    flags = ["-std=c23", "-Wall", "-Wextra", "-Wpedantic", "-Werror", "-pthread", f"-I{ROOT / 'include'}"]
    source, program = ROOT / "examples" / "c" / "service.c", folder / "service"
    subprocess.run(["cc", *flags, source, LIBRARY, f"-Wl,-rpath,{folder}", "-o", program], check=True)
    return {"python": [sys.executable, str(EXAMPLES / "service.py")], "c": [str(program)]}


def request(address: str, path: str, body: bytes | None = None) -> tuple[int, bytes]:
    """Sends a GET, or with a body a PUT. The status is 0 if no response arrives."""
    with closing(HTTPConnection(address, timeout=DEADLINE)) as connection:
        try:
            connection.request("GET" if body is None else "PUT", path, body)
            response = connection.getresponse()
            return response.status, response.read()
        except (OSError, HTTPException) as error:
            return 0, repr(error).encode()


class Deployment:
    """Pods on hosts of their own, a load balancer that knows only their readiness probes, and a client."""

    def __init__(self, lab: Lab, programs: Programs, key_file: Path) -> None:
        self.lab, self.programs, self.key_file = lab, programs, key_file
        self.pods: dict[str, Process] = {}
        self.ready: list[str] = []
        self.read_only: set[str] = set()
        self.written: list[str] = []
        self.served: Counter[str] = Counter()
        self.failures: list[tuple[str, int, bytes]] = []
        self._hosts = count()

    def start(self, *languages: str, is_refused: bool = False) -> list[str]:
        hosts = {f"10.78.{(host := next(self._hosts))}.2": host for _ in languages}
        for (ip, host), language in zip(hosts.items(), languages, strict=True):
            if is_refused:
                reject = "meta l4proto tcp reject with tcp reset"
                self.lab.rules(forward=f"ip saddr {ip} {reject}\nip daddr {ip} {reject}")
            variables = {
                "NODE_NAME": f"{language}-{host}",
                "NODE_ADDR": ip,
                "NODE_PORT": PORT,
                # What the headless service resolves to.
                "SEEDS": ",".join([*self.pods, *hosts]),
                "KEY_FILE": self.key_file,
                "READY_TIMEOUT": int(DEADLINE),
                "STOP_DELAY": STOP_DELAY,
            }
            assert variables.keys() == VARIABLES
            command = ["env", *(f"{name}={value}" for name, value in variables.items()), *self.programs[language]]
            self.pods[f"{ip}:{PORT}"] = self.lab.spawn(self.lab.hosts[host].inside(*command))
        return [f"{ip}:{PORT}" for ip in hosts]

    def serves(self, pod: str) -> None:
        eventually(lambda: self.served[pod] >= 5, f"{pod} serves")

    def has(self, pod: str, paths: list[str]) -> bool:
        return all(request(pod, path) == (200, path.encode()) for path in paths)

    def metric(self, pod: str, name: str) -> int:
        return sum(map(int, re.findall(rf"^{name}\S* (\d+)$", request(pod, "/metrics")[1].decode(), re.MULTILINE)))

    @contextmanager
    def running(self) -> Iterator[None]:
        ending = threading.Event()
        with ThreadPoolExecutor(2) as threads:
            loops = [threads.submit(loop, ending) for loop in (self._probe, self._load)]
            try:
                yield
            finally:
                ending.set()
                for loop in loops:
                    loop.result()

    def _probe(self, ending: threading.Event) -> None:
        while not ending.wait(0.1):
            self.ready = [pod for pod in list(self.pods) if request(pod, READINESS)[0] == 200]

    def _load(self, ending: threading.Event) -> None:
        """Writes new entries, and reads the first one, which every copy must have from its first request on."""
        for number in count():
            if ending.wait(0.02):
                return
            if not (ready := self.ready):
                continue
            pod, path = ready[number // 4 % len(ready)], f"/entries/{number}"
            if number % 4 == 0 and pod not in self.read_only:
                response, expected = request(pod, path, path.encode()), (204, b"")
                self.written += [path] if response == expected else []
            else:
                response, expected = request(pod, self.written[0]), (200, self.written[0].encode())
            self.served[pod] += 1
            self.failures += [] if response == expected else [(pod, *response)]


def start_while_refused(deployment: Deployment, language: str) -> None:
    (pod,), earlier = deployment.start(language, is_refused=True), deployment.written[:]
    eventually(lambda: request(pod, LIVENESS)[0] == 200)
    before = deployment.served.total()
    eventually(lambda: deployment.served.total() > before + 50)
    assert request(pod, READINESS)[0] == request(pod, earlier[0])[0] == 503
    deployment.lab.rules()
    eventually(lambda: request(pod, READINESS)[0] == 200)
    assert deployment.has(pod, earlier[::-1])
    deployment.serves(pod)


def stop(deployment: Deployment, pod: str) -> None:
    """Sends SIGTERM twice, during a write that lasts longer than the load balancer's delay."""
    path, process = f"/entries/slow/{pod.partition(':')[0]}", deployment.pods[pod]
    with closing(HTTPConnection(pod, timeout=DEADLINE)) as slow:
        slow.request("PUT", path, path[:3], {"Content-Length": str(len(path))})
        process.terminate()
        eventually(lambda: pod not in deployment.ready)
        delay_ends = time.monotonic() + STOP_DELAY
        process.terminate()
        eventually(lambda: time.monotonic() > delay_ends)
        slow.send(path[3:].encode())
        assert slow.getresponse().status == 204
    deployment.written.append(path)
    del deployment.pods[pod]
    assert process.wait(DEADLINE) == 0


def expect_no_failure(deployment: Deployment) -> None:
    """Checks right after a leave, because members that have left or failed stay listed for only 30 s."""
    newest = list(deployment.pods)[-1]

    def members(state: str) -> int:
        return deployment.metric(newest, f'memberlist_node_instances{{[^}}]*"{state}"')

    eventually(lambda: members("alive") == len(deployment.pods) and members("suspect") == 0)
    assert members("dead") == 0 and members("left") > 0


def kill(deployment: Deployment, pod: str) -> None:
    # A crash may lose the writes of its last milliseconds, so the victim only gets reads from now on.
    deployment.read_only.add(pod)
    before = deployment.served[pod]
    eventually(lambda: deployment.served[pod] > before + 1)
    other = next(other for other in deployment.pods if other != pod)
    eventually(lambda: deployment.has(other, deployment.written[-10:]))
    deployment.pods[pod].kill()
    eventually(lambda: pod not in deployment.ready)
    del deployment.pods[pod]


def update_and_kill(deployment: Deployment) -> None:
    first = deployment.start("python", "c", "c")
    eventually(lambda: all(request(pod, READINESS)[0] == 200 for pod in first))
    deployment.written.append(path := "/entries/first")
    assert request(first[0], path, path.encode())[0] == 204
    eventually(lambda: all(deployment.has(pod, [path]) for pod in first))

    with deployment.running():
        for pod in first:
            deployment.serves(pod)
        for old, language in zip(first, ["c", "python", "c"], strict=True):
            start_while_refused(deployment, language)
            stop(deployment, old)
            expect_no_failure(deployment)
        assert deployment.failures == []
        witness, victim, _ = deployment.pods
        assert deployment.metric(witness, "gossip_pool_crashes_total") == 0

        kill(deployment, victim)
        deployment.serves(*deployment.start("c"))

    assert {pod for pod, _, _ in deployment.failures} <= {victim}
    eventually(lambda: all(deployment.has(pod, deployment.written) for pod in deployment.pods))
    print(f"{deployment.served.total()} requests, {len(deployment.failures)} failed, {len(deployment.written)} entries")


def test_no_request_and_no_entry_is_lost(make_lab: MakeLab, programs: Programs, tmp_path: Path) -> None:
    lab = make_lab(7)
    (key_file := tmp_path / "key").write_bytes(base64.b64encode(KEY) + b"\n")

    def at_the_router() -> None:
        # Only this thread enters the namespace, with the threads that it starts.
        with open(f"/proc/{lab.router.holder.pid}/ns/net") as namespace:
            assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0
        update_and_kill(Deployment(lab, programs, key_file))

    with ThreadPoolExecutor(1) as thread:
        thread.submit(at_the_router).result()


Start = Callable[..., Process]


@pytest.fixture(params=["python", "c"])
def start(request: pytest.FixtureRequest, programs: Programs, tmp_path: Path) -> Start:
    """Starts a copy on loopback."""

    def start(keys: bytes, **variables: str) -> Process:
        (key_file := tmp_path / "key").write_bytes(keys)
        environment = {
            **ENVIRONMENT,
            "KEY_FILE": str(key_file),
            "NODE_ADDR": "127.0.0.1",
            "NODE_PORT": "0",
            **variables,
        }
        return Process(*programs[request.param], env=environment, stdout="log", stderr="lines")

    return start


def address_of(process: Process) -> str:
    return process.says(".* listens on .*").split()[-1]


def test_a_first_copy_serves_after_its_deadline(start: Start, node: gossip.Gossip) -> None:
    keys = b"\xef\xbb\xbf# caf\xe9\r\n %b \r\n\r\n%b # old" % (base64.b64encode(KEY), base64.b64encode(KEY[:16]))
    with closing(gossip.Gossip(gossip.Config(name="b", bind_addr="127.0.0.1", bind_port=0))) as without_pools:
        process = start(
            keys, NODE_NAME=" ada ", READY_TIMEOUT="1\n", STOP_DELAY="0", SEEDS="{}:{}".format(*without_pools.address)
        )
        address = address_of(process)
        eventually(lambda: request(address, READINESS)[0] == 200)

    large = bytes(range(256)) * 4096
    assert request(address, "/entries/a/b.c", large)[0] == request(address, "/entries/empty", b"")[0] == 204
    assert request(address, "/entries/a/b.c?x") == (200, large) and request(address, "/entries/empty") == (200, b"")
    assert [request(address, path)[0] for path in ("/entries/none", "/entries/", "/entries/a%20b", "/")] == [404] * 4
    pool = node.register_pool(gossip.PoolConfig.lan(1, keys=[KEY[:16], KEY], map_size=64 << 20))
    pool.join([address], timeout=DEADLINE)
    assert "ada" in pool and pool.map["a/b.c"] == large

    process.send_signal(signal.SIGINT)
    assert process.wait(DEADLINE) == 0
    eventually(lambda: pool.stats().members_left == 1)
    assert "serving without the whole map (alone)" in process.finish()


def test_a_copy_with_a_wrong_key_stays_unready_and_alive(start: Start, node: gossip.Gossip) -> None:
    node.register_pool(gossip.PoolConfig.lan(1, keys=[bytes(32)], map_size=64 << 20))
    process = start(base64.b64encode(KEY), READY_TIMEOUT="1", SEEDS="{}:{}".format(*node.address))
    address = address_of(process)

    assert "no installed key" in process.says(".*(not ready|serving).*")
    assert [request(address, path)[0] for path in (READINESS, LIVENESS, "/entries/a")] == [503, 200, 503]
    node.shutdown()
    eventually(lambda: request(address, READINESS)[0] == 200)


def test_a_copy_that_is_not_ready_stops_at_once(start: Start, node: gossip.Gossip) -> None:
    process = start(base64.b64encode(KEY), READY_TIMEOUT="600", STOP_DELAY="600", SEEDS="{}:{}".format(*node.address))
    assert request(address_of(process), READINESS)[0] == 503
    process.terminate()

    assert process.wait(DEADLINE) == 0


@pytest.mark.parametrize("keys", [b"# none\n", b"not a key\n"], ids=["empty", "invalid"])
def test_a_copy_never_starts_without_a_key(start: Start, keys: bytes) -> None:
    process = start(keys)

    assert "key_file" in process.finish(2)

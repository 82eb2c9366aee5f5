"""The examples in Go and Node.js, in a pool with a Python node."""

import os
import random
import re
import select
import shutil
import signal
import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from threading import Barrier

import gossip
import pytest
from support import DEADLINE, ROOT, eventually

from examples.test_examples import Process
from examples.test_sharded_cache import LIBRARY

pytestmark = pytest.mark.slow

Start = Callable[..., Process]

# With an argument, the example makes many calls at once instead of reading commands.
MANY_CALLS_GO = """package main

import ("fmt"; "os")

func must(err error) { if err != nil { panic(err) } }

func init() {
    if len(os.Args) == 1 { return }
    node, err := Open()
    must(err)
    must(node.WaitReady())
    ended := make(chan error)
    for i := 0; i < 100; i++ {
        must(node.Subscribe(fmt.Sprint(i), func(string, []byte) {}, func() {}))
    }
    for i := 0; i < 100; i++ {
        go func() { _, err := node.Call("held", nil); ended <- err }()
    }
    for i := 0; i < 100; i++ { must(<-ended) }
    threads, err := os.ReadDir("/proc/self/task")
    must(err)
    fmt.Println("threads", len(threads))
    must(node.Close())
    os.Exit(0)
}
"""

# Reading the input occupies the only thread of Node's pool.
BUSY_POOL_JS = """
require("node:fs").read(0, () => {});
require(process.argv[1]).Node.open().then(async (node) => {
  await node.waitReady();
  node.serve("echo", (data) => data);
  const reply = await node.call("echo", Buffer.from("hello"));
  await node.close();
  console.log(String(reply));
});
"""

# Each line of the input starts a worker thread, terminates it, or is code for it.
THREADS_JS = """
const code = `
  const { parentPort, workerData } = require("node:worker_threads");
  require(workerData).Node.open().then(async (node) => {
    await node.waitReady();
    node.serve("thread", () => "here");
    parentPort.once("message", (ending) => eval(ending));
  });`;
(async () => {
  let thread;
  for await (const line of require("node:readline").createInterface({ input: process.stdin })) {
    if (line === "start") thread = new worker_threads.Worker(code, { eval: true, workerData: process.argv[1] }).on("error", () => {});
    else if (line === "terminate") thread.terminate();
    else thread.postMessage(line);
  }
})();
"""

# The second node opens after the program has reused the descriptor for its own file.
WARNINGS_JS = """
const { Node } = require(process.argv[1]);
const warn = async () => (await Node.open({ map_file: "" })).close();
warn().then(() => {
  fs.closeSync(2);
  assert.equal(fs.openSync(process.argv[2], "w"), 2);
  return warn();
});
"""


def require(*tools: str) -> None:
    if not (all(map(shutil.which, tools)) and LIBRARY.exists()):
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(f"{', '.join(tools)} or {LIBRARY} is missing")


@pytest.fixture(scope="module")
def copies() -> Iterator[Path]:
    """A folder with the library and the examples. Some systems run no programs from /tmp."""
    require()
    with tempfile.TemporaryDirectory(dir=LIBRARY.parents[1]) as folder:
        for name in ("libgossip.so", f"libgossip.so.{gossip.__version__.rpartition('.')[0]}"):
            Path(folder, name).symlink_to(LIBRARY)
        for language in ("go", "node"):
            shutil.copytree(ROOT / "examples" / language, Path(folder, language))
        yield Path(folder)


@pytest.fixture(scope="module")
def go(copies: Path) -> list[str]:
    """The command of the example. tests/install builds it with the installed gossip.pc."""
    require("go", "cc", "pkg-config")
    folder = copies / "go"
    (folder / "calls.go").write_text(MANY_CALLS_GO)
    flags = f'Cflags: "-I{ROOT / "include"}"\nLibs: "-L{LIBRARY.parent}" -lgossip\n'
    (folder / "gossip.pc").write_text(f"Name: gossip\nDescription: the build\nVersion: 0\n{flags}")
    environment = {**os.environ, "CGO_ENABLED": "1", "GOWORK": "off", "PKG_CONFIG_PATH": str(folder)}
    for command in (["build", "-buildvcs=false", "-o", "member"], ["vet"]):
        subprocess.run(["go", *command], cwd=folder, env=environment, check=True)
    return [str(folder / "member")]


@pytest.fixture(scope="module")
def node_js(copies: Path) -> list[str]:
    require("node", "npm")
    subprocess.run(["npm", "install", "--prefer-offline", "--no-audit", "--no-fund"], cwd=copies / "node", check=True)
    return ["node", str(copies / "node/main.js")]


@pytest.fixture
def gossip_js(node_js: list[str]) -> str:
    return str(Path(node_js[-1]).with_name("gossip.js"))


@pytest.fixture(params=["go", "node_js"])
def command(request: pytest.FixtureRequest) -> list[str]:
    return list(request.getfixturevalue(request.param))


@pytest.fixture
def variables(copies: Path) -> list[str]:
    """The arguments of `env` for an example. Its own address keeps it apart from the workers of other tests."""
    address = "127.{}.{}.{}".format(*random.SystemRandom().sample(range(1, 255), 3))
    return [f"LD_LIBRARY_PATH={copies}", f"GOSSIP_BIND={address}", "GOMAXPROCS=1", "UV_THREADPOOL_SIZE=1"]


@pytest.fixture
def start(variables: list[str]) -> Iterator[Start]:
    def start(*words: str) -> Process:
        process = Process(*variables, *words, program="env")
        stack.callback(process.kill)
        return process

    with ExitStack() as stack:
        yield start


@pytest.fixture
def pool(node: gossip.Gossip, variables: list[str]) -> gossip.Pool:
    """The seed of the examples."""
    variables += ["GOSSIP_SEEDS={}:{}".format(*node.address), "GOSSIP_ALLOW_UNENCRYPTED=true"]
    pool = node.register_pool(
        gossip.PoolConfig.lan(1, label="example", allow_unencrypted=True, map_size=64 << 20, suspicion_mult=100)
    )
    pool.map.update({"long": b"v" * 5000, "empty": b""})
    return pool


def test_the_example_uses_every_feature(command: list[str], start: Start, pool: gossip.Pool) -> None:
    member = start(*command)

    def answer(line: str) -> str:
        member.tell(line)
        return member.line()

    member.says("ready")
    assert answer("get long") == f'value "{"v" * 5000}"'
    assert (answer("get empty"), answer("get other")) == ('value ""', "no value")
    assert (answer("put tea 3 €\nget tea"), answer("put long\nget long")) == ('value "3 €"', 'value ""')
    assert answer("delete empty\nget empty") == "no value"

    for data in (b"", b"a\0b", b"x" * (1 << 20)):
        assert pool.call("shout", data, timeout=DEADLINE).data == data.upper()
    # The example must serve while its own call waits.
    pool.serve("back", lambda request: pool.call("shout", request.data, timeout=DEADLINE).data)
    assert answer("call back Zoë and me") == 'reply "ZOË AND ME"'
    assert answer("call back") == 'reply ""'
    pool.serve("broken", lambda request: b"%d" % int(request.data))
    assert answer("call broken text").startswith("error: ")
    assert "subject" in answer("publish")

    for number in range(1000):
        pool.publish("room:1", b"%d" % number)
    for number in range(1000):
        assert member.line() == f'publication "room:1" "{number}"'

    controls = "\x1b[2J\x7f\x9b\u202e\u2028\r\nend"

    def refuse(_: gossip.Message) -> bytes:
        raise gossip.Rejected(controls)

    pool.serve("controls", lambda _: controls.encode())
    pool.serve("refuse", refuse)
    pool.publish(f"room:{controls}", controls.encode())
    for line in (member.line(), answer("call controls"), answer("call refuse")):
        assert line.isprintable() and "end" in line

    (name,) = (server.name for server in pool.servers("shout"))
    with pool.subscribe("news") as news:
        member.tell("publish news good bye")
        event = news.get(DEADLINE)
        assert isinstance(event, gossip.Publication) and (event.sender, event.data) == (name, b"good bye")
    member.process.send_signal(signal.SIGTERM)
    assert member.process.wait(DEADLINE) == 0
    pool.wait_for(lambda _: name not in pool, timeout=DEADLINE)
    assert pool.explain(name).member.state == gossip.MemberState.LEFT


def test_two_copies_of_one_command_form_a_pool(command: list[str], start: Start) -> None:
    first, second = start(*command), start(*command)
    for copy in (first, second):
        copy.says("ready")
    first.tell("publish room:1 hello")
    assert second.says("publication") == 'publication "room:1" "hello"'
    assert (first.end(), second.end()) == (0, 0)


def test_the_example_reads_all_its_input_and_names_a_wrong_setting(command: list[str], variables: list[str]) -> None:
    def run(*settings: str) -> subprocess.CompletedProcess[bytes]:
        words, lines = ["env", *variables, *settings, *command], b"call shout a\ncall shout b"
        return subprocess.run(words, input=lines, capture_output=True, timeout=DEADLINE, check=False)

    ended, refused = run(), run("GOSSIP_WORKER_PORTS=http")
    assert (ended.returncode, ended.stdout) == (0, b'ready\nreply "A"\nreply "B"\n')
    assert refused.returncode == 1 and b"worker_ports" in refused.stderr.lower()


def test_calls_and_subscriptions_hold_no_threads_in_go(go: list[str], start: Start, pool: gossip.Pool) -> None:
    all_calls = Barrier(100, timeout=DEADLINE)
    pool.serve("held", lambda _: b"%d" % all_calls.wait(), threads=100)
    caller = start(*go, "calls")
    assert int(caller.says("threads").split()[1]) < 90
    assert caller.end() == 0


def test_node_js_declares_as_many_parameters_as_the_header() -> None:
    """No compiler checks that, and a call with too few can appear to work."""

    def declared(path: str) -> set[tuple[str, int]]:
        text = (ROOT / path).read_text().replace("${QUEUED}", "queue, tag, err")
        return {(name, len(parameters.split(","))) for name, parameters in re.findall(r"(gossip_\w+)\(([^)]*)", text)}

    assert set() < declared("examples/node/gossip.js") <= declared("include/gossip/gossip.cdef.h")


def test_node_js_works_while_its_thread_pool_is_busy(gossip_js: str, start: Start) -> None:
    service = start("node", "-e", BUSY_POOL_JS, gossip_js)
    service.says("hello")
    assert service.end() == 0


def test_a_node_ends_with_its_worker_thread(gossip_js: str, start: Start, node: gossip.Gossip) -> None:
    # Unlike the fixture, this pool soon finds a failure that it can't prove.
    pool = node.register_pool(gossip.PoolConfig.lan(1, label="example", allow_unencrypted=True))
    seed = "GOSSIP_SEEDS={}:{}".format(*node.address)
    service = start(seed, "GOSSIP_ALLOW_UNENCRYPTED=true", "node", "-e", THREADS_JS, gossip_js)
    for ending in ("node.close()", "throw new Error('a bug')", "process.exit()", "terminate"):
        service.tell("start")
        eventually(lambda: len(pool.servers("thread")) == 1)
        assert pool.call("thread", b"", timeout=DEADLINE).data == b"here"
        service.tell(ending)
        eventually(lambda: not pool.servers("thread"), ending)
    assert service.end() == 0


@pytest.mark.parametrize("kind", ["terminal", "pipe", "socket pair", "journal", "file"])
def test_node_js_gets_warnings_only_on_its_standard_error(
    kind: str, gossip_js: str, variables: list[str], tmp_path: Path
) -> None:
    reader, writer = open_stream(kind, tmp_path / "log")
    try:
        words = ["env", *variables, "node", "-e", WARNINGS_JS, gossip_js, str(tmp_path / "data")]
        subprocess.run(words, stderr=writer, timeout=DEADLINE, check=True)
        assert select.select([reader], [], [], DEADLINE)[0] and b"gossip: warn" in os.read(reader, 4096)
    finally:
        os.close(reader)
        os.close(writer)
    assert (tmp_path / "data").read_bytes() == b""


def open_stream(kind: str, path: Path) -> tuple[int, int]:
    """Returns the file descriptors of the reader and the writer."""
    if kind == "terminal":
        return os.openpty()
    if kind == "pipe":
        return os.pipe()
    if kind == "file":
        return os.open(path, os.O_RDONLY | os.O_CREAT), os.open(path, os.O_WRONLY)
    if kind == "socket pair":
        reader, writer = socket.socketpair()
        return reader.detach(), writer.detach()
    with socket.socket(socket.AF_UNIX) as journal:
        journal.bind(str(path))
        journal.listen()
        writer = socket.socket(socket.AF_UNIX)
        writer.connect(str(path))
        return journal.accept()[0].detach(), writer.detach()

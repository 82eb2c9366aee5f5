"""Agents as systemd and containers start them."""

import base64
import configparser
import json
import os
import resource
import select
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest
from cli import COMMAND, FAST_POOL, KEYS, UNREACHABLE, StartAgent, environment, key_file, run, under
from conftest import MakeNode
from rig.process import Process
from support import DEADLINE, ROOT, bound, eventually, pool_config

from .effects import systemd
from .namespace import WITHOUT_PRIVILEGES
from .namespace import namespace as namespace

pytestmark = pytest.mark.slow

IS_ROOT = os.geteuid() == 0


def test_a_reload_and_signs_of_life_are_told(agent: StartAgent, tmp_path: Path) -> None:
    with systemd(tmp_path) as told:
        a = agent("a", NOTIFY_SOCKET=str(tmp_path / "notify"), WATCHDOG_USEC="100000")
        assert told.recv(100) == b"READY=1"
        assert [told.recv(100) for _ in range(3)] == [b"WATCHDOG=1"] * 3
        before = time.clock_gettime_ns(time.CLOCK_MONOTONIC) // 1000

        a.process.send_signal(signal.SIGHUP)

        states = (state for state in iter(lambda: told.recv(100), b"") if state != b"WATCHDOG=1")
        first, _, stamp = next(states).partition(b"\nMONOTONIC_USEC=")
        assert first == b"RELOADING=1" and before <= int(stamp) <= time.clock_gettime_ns(time.CLOCK_MONOTONIC) // 1000
        assert next(states) == b"READY=1"
        a.process.send_signal(signal.SIGTERM)
        assert next(states) == b"STOPPING=1"


def test_the_watchdog_is_fed_twice_in_its_period(agent: StartAgent, tmp_path: Path) -> None:
    with systemd(tmp_path) as told:
        agent("a", NOTIFY_SOCKET=told.getsockname(), WATCHDOG_USEC="1000000")
        assert told.recv(100) == b"READY=1"

        def next_interval() -> float:
            begun = time.monotonic()
            assert told.recv(100) == b"WATCHDOG=1"
            return time.monotonic() - begun

        # A busy machine distorts some intervals.
        eventually(lambda: all(0.45 < next_interval() < 0.55 for _ in range(2)), every=0)


@pytest.mark.parametrize(("usec", "more"), [("1000", {"WATCHDOG_PID": "0"}), ("x", {}), ("0", {})])
def test_the_watchdog_of_another_process_or_without_a_period_is_not_fed(
    agent: StartAgent, tmp_path: Path, usec: str, more: dict[str, str]
) -> None:
    with systemd(tmp_path) as told:
        a = agent("a", NOTIFY_SOCKET=told.getsockname(), WATCHDOG_USEC=usec, **more)
        assert told.recv(100) == b"READY=1" and a.tell("members").returncode == 0
        a.process.send_signal(signal.SIGINT)
        assert told.recv(100) == b"STOPPING=1"


def test_a_credential_is_known_to_stay_as_it_is(agent: StartAgent, tmp_path: Path) -> None:
    file = key_file(tmp_path, KEYS[0], mode=0o400)
    a = agent("a", "--key-file", file, CREDENTIALS_DIRECTORY=str(tmp_path))
    a.process.send_signal(signal.SIGHUP)
    told = a.event("log", level="info")["text"]
    assert told == f"pool 1: {file} is a systemd credential; restart the service to read it again"
    (tmp_path / "new").mkdir()
    assert a.tell("keys", "rotate", key_file(tmp_path / "new", KEYS[1])).returncode == 0
    a.warning("where LoadCredential copies it from before the next start")


def test_the_packaged_service_writes_its_keys_where_the_example_has_them() -> None:
    """The rest of the file system is read-only for it, and a user of its own can read them."""
    unit = configparser.ConfigParser(interpolation=None)
    unit.optionxform = str  # type: ignore[assignment, method-assign]
    unit.read(ROOT / "packaging/gossip-agent.service")
    service = unit["Service"]
    example = (ROOT / "examples/agent.toml").read_text()
    for name in ("key_file", "token_file", "read_token_file"):
        assert f'# {name} = "/var/lib/{service["StateDirectory"]}/' in example
    assert service["ProtectSystem"] == "strict" and "DynamicUser" not in service
    user = service["User"]
    assert f"install -d -o {user} -g {user}" in (ROOT / "packaging/debian.py").read_text()


# Passes descriptors from 3 on, as systemd does. The variables are those of its newest version.
SOCKET_UNIT = """
import fcntl, os, sys
passed = [int(text) for text in sys.argv[1].split(",")]
copies = [fcntl.fcntl(each, fcntl.F_DUPFD, 50) for each in passed]
for number, copy in enumerate(copies, 3):
    os.dup2(copy, number, inheritable=True)
os.environ.update(LISTEN_PID=str(os.getpid()), LISTEN_FDS=str(len(passed)), LISTEN_FDNAMES="a:b", LISTEN_PIDFDID="1")
os.execv(sys.argv[2], sys.argv[2:])
"""


def test_sockets_of_a_socket_unit_are_taken(tmp_path: Path, make_node: MakeNode) -> None:
    tcp, udp = bound()
    with tcp, udp:
        address = "{}:{}".format(*tcp.getsockname())
        numbers = f"{tcp.fileno()},{udp.fileno()}"
        arguments = [*COMMAND, "agent", "--json", "--name", "a", "--pool", FAST_POOL]
        sockets = tcp.fileno(), udp.fileno()
        process = Process(
            sys.executable, "-c", SOCKET_UNIT, numbers, *arguments, pass_fds=sockets, env=environment(tmp_path)
        )
    ready = json.loads(process.line())
    assert (ready["event"], ready["address"]) == ("ready", address)
    pool = make_node("b").register_pool(pool_config())
    pool.join([address], timeout=DEADLINE)
    pool.wait_for(2, timeout=DEADLINE)
    process.terminate()
    assert process.wait() == 0


def test_the_sockets_of_another_process_are_not_taken(agent: StartAgent) -> None:
    a = agent("a", LISTEN_PID="0", LISTEN_FDS="1", LISTEN_FDNAMES="1", LISTEN_PIDFDID="1")

    assert a.get("/healthz")[0] == 200


def test_an_agent_runs_without_the_control_socket_that_it_cannot_have(agent: StartAgent, tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    a = agent("a", RUNTIME_DIRECTORY=str(tmp_path / "file" / "folder"))
    assert a.ready["control"] is None
    assert a.seen == [a.ready], "scripts read the address from the first line"
    a.warning("running without a control socket")
    assert a.stop() == 0
    asked = run(tmp_path, "agent", "--bind", "127.0.0.1:0", "--control", str(tmp_path / "file" / "c.sock"))
    assert asked.returncode == 1 and "cannot be opened" in asked.stderr


@pytest.mark.skipif(sys.platform != "linux", reason="needs more loopback addresses")
def test_agents_with_one_port_number_on_two_addresses_have_a_socket_each(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a")
    port = a.endpoint[1]
    b = agent("b", "--bind", f"127.0.0.2:{port}")
    assert Path(b.ready["control"]).name == f"agent-127.0.0.2-{port}.sock"
    assert '"a"' in a.tell("members", "--json").stdout and '"b"' in b.tell("members", "--json").stdout
    # A third, which has the name of neither, runs without.
    assert agent("c", "--bind", f"127.0.0.3:{port}", "--control", "off").ready["control"] is None


def test_an_agent_whose_configuration_came_by_a_pipe_ends_after_a_reload(agent: StartAgent, tmp_path: Path) -> None:
    pipe, later = tmp_path / "pipe", tmp_path / "later"
    for path in (pipe, later):
        os.mkfifo(path, 0o600)
    writer = threading.Thread(target=pipe.write_text, args=(base64.b64encode(KEYS[0]).decode(),))
    writer.start()
    file = tmp_path / "agent.toml"
    file.write_text(f"[[pool]]\nid = 1\nkey_file = '{pipe}'\n")
    a = agent("a", "--config", str(file), pool="")
    writer.join(DEADLINE)
    a.process.send_signal(signal.SIGHUP)
    a.event("reloaded", pools=[1])
    file.write_text(f"[[pool]]\nid = 1\nkey_file = '{later}'\n")
    a.process.send_signal(signal.SIGHUP)
    assert "restart the agent to read it" in a.event("log", level="error")["text"]
    assert a.stop() == 0


def test_a_name_in_the_path_of_systemds_socket_may_have_an_at_sign(agent: StartAgent, tmp_path: Path) -> None:
    folder = tmp_path / "user@1000"
    folder.mkdir()
    with systemd(folder) as told:
        agent("a", NOTIFY_SOCKET=str(folder / "notify"))
        assert told.recv(100) == b"READY=1"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as abstract:
        abstract.bind(b"\0" + str(folder).encode())
        abstract.settimeout(DEADLINE)
        agent("b", NOTIFY_SOCKET=f"@{folder}")
        assert abstract.recv(100) == b"READY=1"


def test_signs_of_life_go_on_after_a_moment_without_descriptors(agent: StartAgent, tmp_path: Path) -> None:
    with systemd(tmp_path) as told:
        a = agent("a", NOTIFY_SOCKET=told.getsockname(), WATCHDOG_USEC="20000")
        assert [told.recv(100) for _ in range(2)] == [b"READY=1", b"WATCHDOG=1"]
        usual = resource.prlimit(a.process.pid, resource.RLIMIT_NOFILE)

        resource.prlimit(a.process.pid, resource.RLIMIT_NOFILE, (3, usual[1]))
        # Either the signs stop, or the agent needs no new descriptor for them.
        for _ in range(50):
            if not select.select([told], [], [], 0.5)[0]:
                break
            told.recv(100)
        resource.prlimit(a.process.pid, resource.RLIMIT_NOFILE, usual)

        assert [told.recv(100) for _ in range(20)] == [b"WATCHDOG=1"] * 20


@pytest.mark.skipif(not IS_ROOT, reason="makes a network")
@pytest.mark.parametrize("address", ["10.0.0.5/24", "fd00::5/64"])
def test_an_agent_that_starts_before_the_network_tells_its_address_later(tmp_path: Path, address: str) -> None:
    if subprocess.run(["unshare", "--net", "true"], capture_output=True, check=False).returncode:
        pytest.skip("cannot make a network namespace")
    control = str(tmp_path / "a.sock")
    arguments = [*COMMAND, "agent", "--json", "--name", "a", "--control", control, "--pool", FAST_POOL]
    isolated = ["unshare", "--net", "sh", "-c", 'ip link set lo up; exec "$@"', "sh"]
    process = Process(*isolated, *arguments, env=environment(tmp_path))
    assert json.loads(process.line())["event"] in ("ready", "join", "log")

    def endpoint() -> str:
        told = run(tmp_path, "members", "--json", "--agent", control).stdout
        return str(json.loads(told)["endpoint"]) if told else ""

    eventually(lambda: endpoint() == "127.0.0.1:7946")
    card = "ip link add eth0 type veth peer name far; ip link set eth0 up; ip link set far up"
    script = f"{card}; ip addr add {address} dev eth0 $0"
    nodad = "nodad" if ":" in address else ""
    subprocess.run(["nsenter", "-t", str(process.pid), "-n", "sh", "-ec", script.replace("$0", nodad)], check=True)
    host = address.partition("/")[0]
    eventually(lambda: endpoint() == (f"[{host}]:7946" if nodad else f"{host}:7946"))
    process.terminate()
    assert process.wait() == 0


def test_closed_standard_streams_do_no_harm(tmp_path: Path, make_node: MakeNode) -> None:
    node = make_node("b")
    pool = node.register_pool(pool_config())
    seed = "{}:{}".format(*node.address)
    arguments = [*COMMAND, "agent", "--name", "a", "--bind", "127.0.0.1:0", "--pool", FAST_POOL, "--seed", seed]
    process = Process("sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh", *arguments, env=environment(tmp_path))
    pool.wait_for(2, timeout=DEADLINE)
    pool.broadcast(b"x" * 100)
    process.terminate()
    assert process.wait() == 0
    for stream in ("<&-", ">&-", "2>&-"):
        command = f"exec {shlex.join(COMMAND)} --version {stream}"
        assert subprocess.run(["sh", "-c", command], env=environment(tmp_path), check=False).returncode == 0


@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="needs /dev/full")
def test_a_command_says_that_its_output_was_not_written(tmp_path: Path) -> None:
    with open("/dev/full", "w") as full:
        done = subprocess.run(
            [*COMMAND, "keys", "generate"], stdout=full, stderr=subprocess.PIPE, text=True, check=False,
            env=environment(tmp_path),
        )  # fmt: skip
    assert (done.returncode, done.stderr) == (1, "gossip: the output cannot be written: no space left on device\n")


@pytest.mark.usefixtures("namespace")
def test_commands_find_the_socket_of_a_service_from_any_login(agent: StartAgent, tmp_path: Path) -> None:
    agent("service", RUNTIME_DIRECTORY="/run/gossip-shop")

    with under("env", "-u", "RUNTIME_DIRECTORY"):
        done = run(tmp_path, "members", "--json", XDG_RUNTIME_DIR=str(tmp_path / "login"))

    assert json.loads(done.stdout)["name"] == "service"


@pytest.mark.skipif(not IS_ROOT or not shutil.which("setpriv"), reason="gives a folder to another user")
@pytest.mark.usefixtures("namespace")
def test_a_command_after_su_skips_the_runtime_directory_of_the_first_user(agent: StartAgent, tmp_path: Path) -> None:
    (first := tmp_path / "first").mkdir(0o700)
    control = agent("a", RUNTIME_DIRECTORY=str(first / "gossip")).ready["control"]
    os.chown(first, 65534, 65534)

    with under(*WITHOUT_PRIVILEGES):
        unnamed, named = run(first / "gossip", "members"), run(first / "gossip", "leave", "--agent", control)

    assert unnamed.returncode == UNREACHABLE and "no agent answers at 127.0.0.1:7946" in unnamed.stderr
    assert named.returncode == UNREACHABLE and "run the command as the agent's user" in named.stderr

"""Agents as systemd and containers start them."""

import base64
import configparser
import errno
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from cli import COMMAND, FAST_POOL, KEYS, StartAgent, environment, key_file, run, run_here
from conftest import MakeNode
from gossip_agent.config import control_socket
from gossip_agent.daemon.systemd import notify
from gossip_agent.output.writer import Output
from rig.process import Process
from support import DEADLINE, ROOT, bound, eventually, pool_config

pytestmark = pytest.mark.slow

IS_ROOT = os.geteuid() == 0


@contextmanager
def systemd(folder: Path) -> Iterator[socket.socket]:
    """The socket that services tell their state to."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as told:
        told.bind(str(folder / "notify"))
        told.settimeout(DEADLINE)
        yield told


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


@pytest.mark.parametrize(
    ("usec", "pid", "period"), [("3000000", None, 1.5), ("3000000", "0", None), ("x", None, None), ("0", None, None)]
)
def test_the_period_of_the_watchdog(
    usec: str, pid: str | None, period: float | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    from gossip_agent.daemon.systemd import watchdog_period

    monkeypatch.setenv("WATCHDOG_USEC", usec)
    monkeypatch.delenv("WATCHDOG_PID", raising=False)
    if pid:
        monkeypatch.setenv("WATCHDOG_PID", pid)
    assert watchdog_period() == period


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


def test_no_child_gets_the_variables_of_a_socket_unit(monkeypatch: pytest.MonkeyPatch) -> None:
    from gossip_agent.daemon.systemd import take_sockets

    # Those of another process; in a container the tests may be process 1.
    monkeypatch.setenv("LISTEN_PID", "0")
    for name in ("LISTEN_FDS", "LISTEN_FDNAMES", "LISTEN_PIDFDID"):
        monkeypatch.setenv(name, "1")
    assert take_sockets() == []
    assert not [name for name in os.environ if name.startswith("LISTEN_")]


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


def test_a_name_in_the_path_of_systemds_socket_may_have_an_at_sign(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = tmp_path / "user@1000"
    folder.mkdir()
    with systemd(folder) as told:
        monkeypatch.setenv("NOTIFY_SOCKET", str(folder / "notify"))
        notify("READY=1")
        assert told.recv(100) == b"READY=1"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as abstract:
        abstract.bind(b"\0" + str(folder).encode())
        abstract.settimeout(DEADLINE)
        monkeypatch.setenv("NOTIFY_SOCKET", f"@{folder}")
        notify("READY=1")
        assert abstract.recv(100) == b"READY=1"


def test_signs_of_life_go_on_after_a_moment_without_descriptors(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> None:
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

    monkeypatch.setenv("NOTIFY_SOCKET", "/run/nothing")
    monkeypatch.setattr(socket, "socket", refuse)
    notify("WATCHDOG=1")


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
        told = run_here(tmp_path, "members", "--json", "--agent", control).stdout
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
        command = f"exec {sys.executable} -m gossip --version {stream}"
        assert subprocess.run(["sh", "-c", command], env=environment(tmp_path), check=False).returncode == 0


@pytest.mark.skipif(not os.path.exists("/dev/full"), reason="needs /dev/full")
def test_a_command_says_that_its_output_was_not_written(tmp_path: Path) -> None:
    with open("/dev/full", "w") as full:
        done = subprocess.run(
            [*COMMAND, "keys", "generate"], stdout=full, stderr=subprocess.PIPE, text=True, check=False,
            env=environment(tmp_path),
        )  # fmt: skip
    assert (done.returncode, done.stderr) == (1, "gossip: the output cannot be written: no space left on device\n")


def test_commands_find_the_socket_of_a_service_from_any_login(
    agent: StartAgent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    a = agent("a")
    for name in ("RUNTIME_DIRECTORY", "XDG_RUNTIME_DIR"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path / "login"))
    monkeypatch.setattr(
        control_socket, "USUAL", [(tmp_path / "none", "*"), (tmp_path.parent, f"{tmp_path.name}/agent-*.sock")]
    )
    assert control_socket.found_sockets() == [Path(a.ready["control"])]


@pytest.mark.skipif(not IS_ROOT, reason="changes the user")
def test_a_command_after_su_skips_the_runtime_directory_of_the_first_user(tmp_path: Path) -> None:
    program = (
        "import os; from gossip_agent.config import control_socket as c; from gossip_agent.cli.main import main\n"
        "main(['keys', 'generate']); c.USUAL.clear(); os.setuid(65534); print(c.found_sockets())\n"
        "main(['leave', '--agent', os.environ['RUNTIME_DIRECTORY'] + '/agent-1.sock'])"
    )
    tmp_path.chmod(0o700)
    done = subprocess.run(
        [sys.executable, "-c", program], env=environment(tmp_path / "gossip"), capture_output=True, text=True
    )
    assert done.stdout.endswith("\n[]\n") and "run the command as the agent's user" in done.stderr, done.stderr


# A full disk


@pytest.mark.skipif(not IS_ROOT, reason="mounts a small file system")
def test_lines_lost_to_a_full_disk_are_counted_and_the_next_is_whole(tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    disk.mkdir()
    mount = ["mount", "-t", "tmpfs", "-o", "size=64k", "none", str(disk)]
    if subprocess.run(mount, capture_output=True, check=False).returncode != 0:
        pytest.skip("cannot mount")
    try:
        (disk / "ballast").write_bytes(b"x" * 40960)
        with open(disk / "log", "w") as log:
            from gossip_agent.output.lines import Lines

            lines = Lines(True, log)
            for number in range(2000):
                lines.put({"time": "now", "event": "log", "number": number})
            lines.close(DEADLINE)
            lost = lines.dropped
            assert 0 < lost < 2000
            (disk / "ballast").unlink()
            again = Lines(True, log)
            again._output = lines._output
            again.put({"time": "now", "event": "log", "number": 2000})
            again.close(DEADLINE)
        written = [json.loads(line) for line in (disk / "log").read_text().splitlines()]
        assert [event["number"] for event in written] == [*range(2000 - lost), 2000]
    finally:
        subprocess.run(["umount", str(disk)], check=True)


def test_lines_after_a_failure_say_how_many_are_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    import io

    from gossip_agent.output.lines import Lines

    class Full(io.StringIO):
        full = 3

        def write(self, text: str) -> int:
            if self.full:
                self.full -= 1
                raise OSError(28, "No space left on device")
            return super().write(text)

    stream = Full()
    lines = Lines(True, stream)
    for number in range(5):
        lines.put({"time": "now", "event": "log", "number": number})
    lines.close(DEADLINE)
    first, warning, last = map(json.loads, stream.getvalue().splitlines())
    assert (first["number"], last["number"], lines.dropped) == (3, 4, 3)
    assert warning["text"] == "3 lines dropped: no space left on device"


def test_a_log_may_be_emptied_while_it_is_written(tmp_path: Path) -> None:
    """As `logrotate` does with `copytruncate`."""
    path = tmp_path / "log"
    with open(path, "w") as stream:
        output = Output(stream)
        output.write("before")
        os.truncate(path, 0)
        output.write("after")
    assert path.read_text() == "after\n"


def test_a_file_that_was_emptied_begins_with_a_whole_line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The disk is full in the middle of a line, and then the operator empties the log."""
    real, room = os.write, 12

    def write(descriptor: int, data: bytes) -> int:
        nonlocal room
        if room == 0:
            raise OSError(28, "No space left on device")
        written = real(descriptor, data[:room])
        room -= written
        return written

    path = tmp_path / "log"
    with open(path, "w") as stream:
        output = Output(stream)
        monkeypatch.setattr(os, "write", write)
        output.write("first line")
        output.write("second line")
        with pytest.raises(OSError):
            output.write("third line")
        assert path.read_text() == "first line\ns"
        os.truncate(path, 0)
        room = 1000
        output.write("fourth line")
    assert path.read_text() == "fourth line\n"

"""The agent as a service: readiness, being declared dead, and the order of its shutdown."""

import re
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import gossip
import pytest
from cli import FAST_POOL, USAGE, AgentProcess, StartAgent, get, run
from conftest import MakeNode
from support import DEADLINE, Recorder, bound, config, eventually, pool_config

from .effects import ready_timeout_of, start
from .fakes import rendered
from .namespace import namespace as namespace


def readiness(a: AgentProcess) -> tuple[int, bytes]:
    status, _, body = get(a.endpoint, "/readyz")
    return status, body


def test_it_is_ready_once_it_has_the_map_and_stays_ready(agent: StartAgent) -> None:
    tcp, udp = bound()
    pool = f"{FAST_POOL},map_size=1MiB,seed=127.0.0.1:{tcp.getsockname()[1]}"
    a = agent("a", "--pool", "2", "--ready-timeout", "1h", "--http", "token", pool=pool, GOSSIP_TOKEN="t" * 16)
    assert readiness(a) == (503, b"joining; pool 1: no other member has responded yet\n")
    assert get(a.endpoint, "/healthz")[0] == 200

    seed = gossip.Gossip(config("seed"), sockets=[tcp, udp])
    try:
        held = seed.register_pool(pool_config(map_size=1 << 20))
        seed.start()
        held.map["dark"] = b"on"
        eventually(lambda: readiness(a) == (200, b"ok\n"))
        assert "received the whole map" not in a.tell("map", "--get", "dark").stderr
    finally:
        seed.shutdown()
    a.event("fail", name="seed")
    assert readiness(a)[0] == 200


@pytest.mark.slow
def test_a_first_node_is_ready_at_the_deadline_and_says_so(agent: StartAgent) -> None:
    with socket.socket() as down:
        down.bind(("127.0.0.1", 0))
        seed = "{}:{}".format(*down.getsockname())
        a = agent("a", "--seed", seed, GOSSIP_READY_TIMEOUT="200ms")
        assert "no other member has responded" in a.warning("counts as ready after 0.2 s")
        eventually(lambda: readiness(a)[0] == 200)
        # The wait doesn't delay the exit.
        assert agent("b", "--seed", seed, "--ready-timeout", "1h").stop(signal.SIGINT) == 0


def test_the_deadline_in_a_file(tmp_path: Path) -> None:
    options = ["--config", str(file := tmp_path / "agent.toml")]
    for value in ("120", "120.0", '" 2min"'):
        file.write_text(f"[agent]\nready_timeout = {value}")
        assert ready_timeout_of(tmp_path, *options) == 120
    for value in ("0", "true", '""', "nan"):
        file.write_text(f"[agent]\nready_timeout = {value}")
        done = run(tmp_path, "agent", "--check", *options)
        assert done.returncode == USAGE and re.search("ready_timeout in .agent. .* must be more than 0", done.stderr)


@pytest.mark.slow
@pytest.mark.usefixtures("namespace")
@pytest.mark.parametrize(
    "seed", ["dns+seed.invalid:7946", "dnssrv+_gossip._tcp.invalid", "dnssrvnoa+_gossip._tcp.invalid"]
)
def test_seeds_may_have_a_prefix(tmp_path: Path, seed: str) -> None:
    for arguments, environ in (
        (["--seed", seed], {}),
        (["--pool", f"1,seed={seed}"], {}),
        ([], {"GOSSIP_SEEDS": seed}),
    ):
        # The pool names the seeds that it can't resolve.
        with closing(start(tmp_path, *arguments, **environ)) as a:
            a.warning(seed)


def test_it_reports_that_it_was_declared_dead(agent: StartAgent, make_node: MakeNode) -> None:
    pool = make_node("b").register_pool(pool_config())
    a = agent("a", "--seed", pool.local_node.endpoint)
    pool.wait_for(2, timeout=DEADLINE)
    a.event("join", name="b")
    a.process.send_signal(signal.SIGSTOP)
    pool.wait_for(lambda pool: len(pool) == 1, timeout=DEADLINE)
    a.process.send_signal(signal.SIGCONT)

    assert "had declared this node dead" in rendered(a.folder, a.event("declared_dead", pool=1))
    assert 'gossip_agent_declared_dead_total{pool="1"} 1\n' in a.tell("metrics").stdout


@pytest.mark.slow
def test_a_repeated_sigterm_does_not_end_the_shutdown(agent: StartAgent, make_node: MakeNode) -> None:
    recorder = Recorder()
    pool = make_node("b").register_pool(pool_config(suspicion_mult=1000), recorder)
    a = agent("a", "--seed", pool.local_node.endpoint)
    eventually(lambda: readiness(a)[0] == 200)

    a.process.send_signal(signal.SIGTERM)
    # Two pending signals would count as one. No request is made here, because the agent waits for only 0.5 s.
    status = Path(f"/proc/{a.process.pid}/status")
    eventually(lambda: not status.exists() or re.search(r"^ShdPnd:\s+0+$", status.read_text(), re.MULTILINE))
    assert a.stop(signal.SIGTERM) == 0
    assert recorder.named("notify_leave", "a").state is gossip.MemberState.LEFT


@pytest.mark.slow
def test_running_commands_finish_before_it_leaves(agent: StartAgent) -> None:
    a = agent("a", pool=f"{FAST_POOL},tcp_timeout={DEADLINE}")
    with socket.create_server(("127.0.0.1", 0)) as slow, ThreadPoolExecutor(1) as thread:
        slow.settimeout(DEADLINE)
        joining = thread.submit(a.tell, "join", "{}:{}".format(*slow.getsockname()))
        with slow.accept()[0]:
            a.process.send_signal(signal.SIGINT)
            a.event("leaving")
            assert readiness(a) == (503, b"shutting down\n")
            assert "shutting down" in a.tell("meta", "role=db").stderr
            slow.close()
        # The agent has responded: the join has failed.
        assert joining.result().returncode == 1 and "the agent at" in joining.result().stderr
    assert a.process.wait(DEADLINE) == 0


def test_the_doctor_reports_a_node_without_watches(agent: StartAgent, make_node: MakeNode) -> None:
    pool = make_node("b").register_pool(pool_config(crash_detection=False, suspicion_mult=1000))
    a = agent("a", "--seed", pool.local_node.endpoint, pool=f"{FAST_POOL},suspicion_mult=1000")
    a.event("join", name="b")
    eventually(lambda: '"no_watch"' in a.tell("doctor", "b", "--json").stdout)
    done = a.tell("doctor", "b")
    assert done.returncode == 1 and "crash_detection" in done.stdout, done

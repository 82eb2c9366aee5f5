"""Updates, scales and kills the servers of a topic, while callers in C, C++ and Python make 300 calls a second.

    pytest tests/rollout [--full] [--former[=CHECKOUT]]

Only the calls that are in flight to a killed server may fail, and no call may run twice. Only the servers have the map,
and no leave may lose a write. The first call of a new client must reach the owner of its key.
With --full, there are 30 replacements and 200 clients, instead of 3 and 6.
"""

import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from deployment import KEYS, LANGUAGES, RATE, Call, Deployment, Node, Programs, expect_calls, stop
from rig.compiling import compile_c, link_flags
from rig.namespaces import SCRATCH
from rig.paths import ROOT
from rig.sandbox import Sandbox
from rig.waiting import eventually

HERE = Path(__file__).resolve().parent
# Each caller has eight threads, and each thread has one call in flight.
IN_FLIGHT = 8 * len(LANGUAGES)


def in_python(checkout: Path) -> list[str]:
    return ["env", f"PYTHONPATH={checkout}/bindings/python/src", sys.executable, str(HERE / "node.py")]


@pytest.fixture
def programs(sandbox: Sandbox) -> Programs:
    c, cpp = sandbox.build(HERE / "node.c", "-std=c23"), sandbox.build(HERE / "node.cpp", "-std=c++23", name="node++")
    return {"python": in_python(ROOT), "c": [str(c)], "cpp": [str(cpp)]}


@pytest.fixture(scope="session")
def former(request: pytest.FixtureRequest) -> tuple[Path, Path]:
    """A checkout, and its library."""
    if request.config.option.former:
        checkout = Path(request.config.option.former).resolve()
        return checkout, checkout / "target/debug/libgossip.so"
    checkout = request.getfixturevalue("last_release")
    return checkout, checkout / "libgossip.so"


def replace(deployment: Deployment, servers: list[Node], programs: Sequence[str], title: str) -> None:
    """Starts a server with each program in turn, and then stops the oldest one."""
    with deployment.traffic(title) as unanswered:
        for number, program in enumerate(programs):
            servers += deployment.add_servers(f"{program}-2.{number}")
            stop(servers.pop(0))
        expect_calls(servers)
    assert not unanswered, unanswered


def run_clients(deployment: Deployment, servers: list[Node], count: int) -> None:
    """Each client starts, makes one call at once, and leaves. Its seed is a server that doesn't own the key."""
    owners = deployment.owners()
    assert set(owners.values()) == {server.name for server in servers}, owners

    def run_client(number: int) -> Call:
        key, language = KEYS[number % len(KEYS)], LANGUAGES[number % len(LANGUAGES)]
        seed = next(server for server in servers if server.name != owners[key])
        client = deployment.spawn("caller", f"{language}-client{number}", [seed])
        client.call(call_id := f"first{number}", key)
        stop(client)
        return deployment.calls[call_id]

    with deployment.traffic(f"{count} short-lived clients") as unanswered, ThreadPoolExecutor(4) as threads:
        wrong = [call for call in threads.map(run_client, range(count)) if call.text != owners[call.key]]
    assert not wrong, f"{len(wrong)} of {count} clients have missed the owner: {wrong}"
    assert not unanswered, unanswered


def restart_and_scale(deployment: Deployment, servers: list[Node]) -> list[Node]:
    with deployment.traffic("rolling update under the same names") as unanswered:
        for _ in LANGUAGES:
            old = servers.pop(0)
            stop(old)
            servers += deployment.add_servers(old.name)
    assert not unanswered, unanswered

    with deployment.traffic("from 3 servers to 6 to 2") as unanswered:
        servers += deployment.add_servers(*(f"{language}-3" for language in LANGUAGES))
        stop(*servers[:4])
        expect_calls(servers[4:])
    assert not unanswered, unanswered
    return servers[4:]


def kill(deployment: Deployment, language: str, survivors: list[Node]) -> None:
    with deployment.traffic(f"a server in {language} joins") as unanswered:
        [victim] = deployment.add_servers(f"{language}-4")
        expect_calls([victim])
    assert not unanswered, unanswered

    # Each caller certainly has a call in flight.
    held = [f"h{next(deployment.numbers)}" for _ in deployment.callers]
    key = next(key for key, owner in deployment.owners().items() if owner == victim.name)
    for caller, call_id in zip(deployment.callers, held, strict=True):
        caller.call(call_id, key)
    eventually(lambda: all(deployment.calls[it].taken_by == [victim.name] for it in held), "the victim has the calls")

    with deployment.traffic("it is killed") as unanswered:
        expect_calls([victim])
        victim.kill()
        killed = time.monotonic()
        expect_calls(survivors, RATE)
    assert all(deployment.calls[call_id].outcome == "lost" for call_id in held)
    assert len(unanswered) + len(held) <= IN_FLIGHT, unanswered
    for call in unanswered.values():
        # A caller can write a call in the moment before it learns that the connection has ended.
        assert call.outcome == "lost" and call.begun < killed + 0.1 and call.taken_by in ([], [victim.name]), call


def test_updates_scaling_and_kills(programs: Programs, is_full: bool) -> None:
    rounds, clients = (10, 200) if is_full else (1, 6)
    deployment = Deployment(programs)
    with deployment.traffic("calls from before the first server on") as unanswered:
        servers = deployment.add_servers(*(f"{language}-1" for language in LANGUAGES))
    assert not unanswered, unanswered
    replace(deployment, servers, LANGUAGES * rounds, f"{3 * rounds} replacements, each new server first")
    run_clients(deployment, servers, clients)
    servers = restart_and_scale(deployment, servers)
    # A killed server may lose its last writes.
    deployment.expect_all_writes(servers)
    for language in LANGUAGES:
        kill(deployment, language, servers)
    deployment.end(servers)


def test_an_update_from_a_former_release(programs: Programs, former: tuple[Path, Path], is_full: bool) -> None:
    """Each round updates three servers of the former release, after a rollback. Callers of both versions run."""
    (checkout, library), rounds = former, 10 if is_full else 1
    flags = ["-std=c23", f"-I{checkout}/include", *link_flags(SCRATCH / "former", library)]
    in_c = compile_c(HERE / "node.c", SCRATCH / "former/node", *flags)
    deployment = Deployment(programs | {"former-python": in_python(checkout), "former-c": [str(in_c)]})
    with deployment.traffic("servers of the former release") as unanswered:
        servers = deployment.add_servers("former-c-a", "former-python-b", "former-c-c")
    assert not unanswered, unanswered
    update, rollback = ["python", "c", "python"], ["former-c", "former-python", "former-c"]
    steps = update + (rollback + update) * (rounds - 1)
    replace(deployment, servers, steps, f"{3 * rounds} replacements from the former release, and rollbacks")
    deployment.expect_all_writes(servers)
    deployment.end(servers)

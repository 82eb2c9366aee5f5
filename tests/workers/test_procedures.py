"""The commands of docs/operations/operations.md and docs/operations/key-rotation.md, as they are written there, on three hosts."""

import re
import shutil
import sys
import textwrap

from lab import (
    MAP,
    Host,
    Lab,
    assert_waiting,
    kill,
    ready,
    shorten_ready_timeout,
    stop,
    use_key_files,
)
from rig.compiling import compile_c, link_flags
from rig.paths import ROOT
from rig.waiting import eventually

PAGES = (ROOT / "docs/operations/operations.md").read_text() + (ROOT / "docs/operations/key-rotation.md").read_text()
COMMAND = f'gossip() {{ PYTHONPATH="{ROOT}/bindings/python/src" "{sys.executable}" -m gossip "$@"; }}\n'


def blocks(heading: str, language: str = "sh") -> list[str]:
    section = PAGES.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(block) for block in re.findall(rf"(?s)```{language}\n(.*?) *```", section)]


def shell(host: Host, script: str, status: int = 0) -> str:
    """Returns the output and the errors."""
    process = host.spawn("sh", "-ec", COMMAND + script)
    return process.finish(status) + process.log()


def follow_the_checklist(lab: Lab, others: int = 0) -> list[Host]:
    lab.size = lab.size if lab.is_full else 2
    hosts = lab.make(others=others, GOSSIP_MAP_FILE="shop.map", GOSSIP_MIN_HOSTS="2")
    use_key_files(lab)
    ready(lab.start(*hosts[:3]), {})[0].do("put flag on")
    lab.expect_one_pool(map=MAP)
    return hosts


def reload(lab: Lab, *hosts: Host) -> None:
    for host in hosts:
        stop(host.workers)
        ready(lab.start(host), MAP)
    eventually(lambda: all(each.state()["members"] == len(lab.workers) for each in lab.workers), "all have met")


def keys(host: Host) -> list[str]:
    return (host.folder / "keys").read_text().split()


def test_the_host_that_stopped_last_never_returns(lab: Lab) -> None:
    """Its removal from the seeds ends the wait too. `test_rolls.py` has the steps of docs/operations/outages.md."""
    lab.size = 1
    *remaining, gone = lab.make(GOSSIP_MAP_FILE="shop.map")
    use_key_files(lab)
    ready(lab.start(*remaining, gone), {})[0].do("put flag on")
    lab.expect_one_pool(map=MAP)
    for host in (*remaining, gone):
        stop(host.workers)
    gone.namespace.cut_off()

    shorten_ready_timeout(lab)
    waiting = lab.start(*remaining)
    assert_waiting(waiting)
    advice = shell(remaining[0], "gossip members --app shop")
    assert f"({gone.address}), which kept running" in advice and "remove it from the seeds" in advice, advice
    kill(waiting)

    for host in remaining:
        host.variables["GOSSIP_SEEDS"] = ",".join(each.address for each in remaining)
    ready(lab.start(*remaining), MAP)
    members = shell(remaining[0], "gossip members --app shop")
    assert "warning" not in members and all(host.address in members for host in remaining), members
    assert "flag" in shell(remaining[0], "gossip map --app shop")


def test_the_procedures_for_hosts(lab: Lab) -> None:
    first, second, dead, new = follow_the_checklist(lab, others=1)
    [look], [forget] = blocks("Monitor"), blocks("Retire a host")
    output = shell(first, look)
    assert "warning" not in output and output.count(" price ") == len(lab.workers), output
    assert re.findall(r"(?m)^gossip_pool_ready.* (\d)", output) == ["1"] * lab.size, output

    for host in lab.hosts:
        host.variables["GOSSIP_SEEDS"] += f",{new.address}"
    ready(lab.start(new), MAP)
    reload(lab, first, second, dead)

    names = [worker.state()["name"] for worker in dead.workers]
    kill(dead.workers)
    lab.expect(members_lost=lab.size)
    output = shell(first, look.splitlines()[0])
    assert f"seed host {dead.address};" in output and all(name in output for name in names), output
    series = f'gossip_pool_seed_host_missing{{pool="1",worker="7947",seed_host="{dead.address}"}} 1'
    assert series in shell(first, "gossip metrics --app shop")
    shell(first, forget.replace("10.0.0.3", dead.address))
    lab.expect_one_pool()

    for host in lab.hosts:
        host.variables["GOSSIP_SEEDS"] = ",".join(each.address for each in (first, second, new))
    reload(lab, first, second, new)
    output = shell(second, look)
    assert "warning" not in output and re.findall(r"(?m)^gossip_pool_hosts_missing.* (\d)", output) == ["0"] * lab.size


def test_the_procedures_for_backups(lab: Lab) -> None:
    hosts = follow_the_checklist(lab)
    while_running, while_stopped = blocks("Back up and restore")
    dump, load = while_running.splitlines()
    shell(hosts[0], dump)
    lab.workers[0].do("put flag off")
    lab.expect(map={"flag": "off"})
    shell(hosts[0], load)
    lab.expect_one_pool(map=MAP)

    lab.workers[0].do("put flag off")
    lab.expect(map={"flag": "off"})
    stop(lab.workers)
    # After a reboot, no host counts as the last running one.
    for file in (file for host in hosts for file in host.folder.glob("shop.map?*")):
        file.unlink()
    assert "GOSSIP_MIN_HOSTS=1" in shell(hosts[0], load, status=3)
    shell(hosts[0], while_stopped)
    ready(lab.start(*hosts[:2]), MAP)


def test_the_procedures_for_keys(lab: Lab) -> None:
    first, second, third = hosts = follow_the_checklist(lab)
    [rotate], (create, install, rotate_held) = blocks("Rotate the key"), blocks("Replace a leaked key")
    old = keys(first)

    stop(third.workers)
    rotation = first.spawn("sh", "-ec", COMMAND + rotate)
    eventually(lambda: len(keys(second)) == 2, "the rotation has begun")
    ready(lab.start(third), MAP)
    assert third.address not in rotation.finish() and keys(first) == keys(second) == keys(third) != old

    shell(first, create)
    for host in hosts[1:]:
        shutil.copy(first.folder / "new.key", host.folder)
    for host in hosts:
        shell(host, install)
    reload(lab, first, second)
    assert third.workers[0].state()["name"] in shell(first, rotate_held, status=1)
    reload(lab, third)
    assert "skipped" not in shell(first, rotate_held)
    assert keys(first) == keys(second) == keys(third) == (first.folder / "new.key").read_text().split()

    stop(third.workers)
    assert f"lack the new key: {third.address}\n" in shell(first, rotate)
    shutil.copy(first.folder / "keys", third.folder)
    ready(lab.start(third), MAP)
    lab.expect_one_pool()


def test_the_program_that_rotates_the_key(lab: Lab) -> None:
    first, second, third = follow_the_checklist(lab)
    [program], old = blocks("Rotate the key", "c"), keys(first)
    (source := first.folder / "rotate.c").write_text(program)
    compile_c(source, first.folder / "rotate", "-std=c23", "-pedantic", *link_flags(first.folder))

    shell(first, "./rotate")

    assert keys(first) == keys(second) == keys(third) != old and len(keys(first)) == 1
    reload(lab, third)

    name = third.workers[0].state()["name"]
    kill(third.workers)
    lab.expect(members_lost=lab.size)
    assert name in shell(first, "./rotate", status=1)


def test_the_procedures_beside_the_last_release(lab: Lab, released_package: str) -> None:
    first, second, _ = follow_the_checklist(lab)
    program = "import gossip, sys\nwith gossip.connect('shop'):\n print('{}', flush=True)\n sys.stdin.read()"
    older = first.spawn(sys.executable, "-c", program, PYTHONPATH=released_package)
    older.report()

    output = shell(first, blocks("Monitor")[0])

    assert f"-{older.pid}-" in output and "warning" not in output, output
    assert len(re.findall("(?m)^gossip_pool_ready", output)) == lab.size + 1, output
    assert f"all {len(lab.workers) + 2} members" in shell(second, blocks("Rotate the key")[0])
    older.finish()

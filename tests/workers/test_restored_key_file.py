"""A key file that no longer matches its pool: the steps of docs/operations/key-rotation.md, and changes that only look like it."""

import re
from pathlib import Path

import pytest
from lab import KEY, MAP, Host, Lab, ready, stop
from python_node import ADA, Python
from rig.waiting import eventually
from test_procedures import blocks, follow_the_checklist, keys, reload, shell

WARNING = "the key file does not match the keys in use"


def gauges(host: Host) -> list[str]:
    return re.findall(r"(?m)^gossip_pool_key_file_mismatch.* (\d)", shell(host, "gossip metrics --app shop"))


def test_the_pool_gets_its_key_back_without_a_full_stop(lab: Lab) -> None:
    first, second, restarted = hosts = follow_the_checklist(lab)
    [rotate], (repair, check) = blocks("Rotate the key"), blocks("If an old key file comes back")
    [old] = keys(first)
    shell(first, rotate)
    new = keys(first)

    def rescue_copies(host: Host) -> list[str]:
        return [file.name for file in host.folder.glob("keys?*")]

    for host in hosts:
        (host.folder / "keys").write_text(old + "\n")
    stop(restarted.workers)
    eventually(lambda: all(WARNING in worker.log() for worker in lab.workers), "all workers warn")

    for host in (first, second):
        [fingerprint] = set(re.findall(r"rescue_copy=\S*keys\.(\w+)", host.workers[0].log()))
        shell(host, repair.replace("FINGERPRINT", fingerprint))
        assert keys(host) == new and fingerprint in shell(host, "gossip keys list --app shop")
    (restarted.folder / "keys").write_bytes((first.folder / "keys").read_bytes())
    ready(lab.start(restarted), MAP)

    assert "warning" not in shell(first, check)
    eventually(lambda: gauges(first) == gauges(second) == ["0"] * lab.size, "the alert ends", every=1)
    assert not rescue_copies(first) and not rescue_copies(second)
    reload(lab, first)


@pytest.mark.usefixtures("sandbox")
def test_a_program_that_has_given_up_its_access_to_the_file_raises_no_alarm() -> None:
    Path("jail").mkdir()

    def node(name: str, then: str) -> Python:
        Path(name).touch(0o600)
        Path(name).write_text(KEY)
        process = Python()
        process.do(
            "node = gossip.Gossip(gossip.Config(bind_addr='127.0.0.1', bind_port=0)).start()",
            f"pool = node.register_pool(gossip.PoolConfig.lan(1, key_file={name!r}))",
            # Modules can't be imported afterwards.
            "pool.stats() and None",
            then,
        )
        return process

    def mismatch(process: Python) -> object:
        return process.ask("pool.stats().counters['key_file_mismatch']")

    healthy = [node("jailed", "os.chroot('jail')"), node("unprivileged", f"os.setuid({ADA})")]
    faulty = node("deleted", "os.remove('deleted')")

    def has_checked() -> bool:
        # An idle pool checks less often, so all nodes get the same calls. The faulty one has started last.
        result = mismatch(faulty)
        assert [mismatch(process) for process in healthy] == [0, 0]
        return result == 1

    eventually(has_checked, "the nodes have checked their files")

"""The file that the workers of a host share."""

import signal
import time

from lab import (
    Host,
    Lab,
    Process,
    kill,
    ready,
    stop,
)
from rig.pausing import is_frozen
from rig.waiting import eventually


def temporary_files(host: Host) -> int:
    return len(list(host.folder.glob("shop.map.tmp*")))


def interrupt_save(lab: Lab, number: signal.Signals) -> tuple[Host, Process]:
    """Returns a host and its saver, which gets the signal while it saves the value `second`."""
    [host] = lab.make(1, GOSSIP_MAP_FILE="shop.map")
    host.script({}, "put flag first", "put old x")
    [saver] = ready([host.worker()], {"flag": "first", "old": "x"})
    writer = ready(lab.start(host), {"flag": "first", "old": "x"})[0]
    lab.expect_one_pool()
    saver.do(f"signal-in-save {number}")
    writer.do("put flag second")
    return host, saver


def test_a_saver_is_killed_during_a_save(lab: Lab) -> None:
    host, saver = interrupt_save(lab, signal.SIGKILL)
    assert saver.wait() == -signal.SIGKILL
    host.await_saved("second")
    eventually(lambda: not temporary_files(host), "its temporary file is removed")
    kill(lab.workers)
    ready(lab.start(host), {"flag": "second", "old": "x"})


def test_all_are_killed_during_a_save(lab: Lab) -> None:
    host, saver = interrupt_save(lab, signal.SIGSTOP)
    eventually(lambda: temporary_files(host) and is_frozen(saver.pid), "the saver is frozen")
    kill(lab.workers)
    assert temporary_files(host)
    ready(lab.start(host), {"flag": "second", "old": "x"})[0].do("put flag third")
    stop(lab.workers)
    assert not temporary_files(host)
    host.script({"flag": "third", "old": "x"})


def test_a_saver_is_frozen_during_a_save(lab: Lab) -> None:
    """When it continues, only the file has the later changes. Its old snapshot must not replace them."""
    host, saver = interrupt_save(lab, signal.SIGSTOP)
    eventually(lambda: temporary_files(host) and is_frozen(saver.pid), "the saver is frozen")
    begun = time.monotonic()
    # Members send no changes to a dead one, so the saver will find none in its sockets.
    others = host.workers[1:]
    eventually(lambda: all(worker.state()["deaths"] for worker in others), "it is declared dead")
    others[0].do("delete old")
    others[0].do("put flag third")
    host.await_saved("third")
    print(f"another worker saved after {time.monotonic() - begun:.1f} s")
    kill(others)
    saver.resume()
    saver.finish()
    host.script({"flag": "third"})


def test_scripts_and_generations_that_never_meet(lab: Lab) -> None:
    [host] = lab.make(1)
    host.variables = {"GOSSIP_MAP_FILE": "shop.map"}
    host.script({}, "put flag on", "put old x")
    old = ready(lab.start(host), {"flag": "on", "old": "x"})
    old[0].do("put flag off")
    old[-1].do("delete old")
    stop(old)
    old = ready(lab.start(host), {"flag": "off"})
    # gunicorn ends its old workers while the new ones start.
    for generation in range(10 if lab.is_full else 2):
        old[-1].do(f"put flag {generation}")
        lab.expect(map={"flag": str(generation)})
        new = lab.start(host)
        stop(old)
        old = ready(new, {"flag": str(generation)})
    lab.expect_one_pool()
    stop(old)
    # The generated key ends with the last old worker. A new one that has come too late for it may still get an old one's datagram.
    lab.assert_quiet()


def test_eight_workers_write_as_much_as_one(lab: Lab) -> None:
    """Two hosts of one pool save the same changes."""
    one, eight = lab.make(2, GOSSIP_MAP_FILE="shop.map")
    ready([one.worker(), *(eight.worker() for _ in range(8))], {})
    lab.expect_one_pool()
    for number in range(600 if lab.is_full else 120):
        eight.workers[number % 8].do(f"put key{number % 10} {number:0200}")
        # The rate of the writes.
        time.sleep(0.05)
    few, many = (sum(worker.state()["synced_bytes"] for worker in host.workers) for host in lab.hosts)
    print(f"{many} against {few} bytes")
    assert 0 < few / 2 < many < few * 2, (few, many)
    lab.assert_quiet()

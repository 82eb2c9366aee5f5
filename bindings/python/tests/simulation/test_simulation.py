"""Simulated clusters: faults, virtual time, and that a seed says it all."""

import json
import os
import subprocess
import sys
import time
from typing import Any

import gossip
import pytest
from gossip import MemberState
from gossip.testing import Bursts, Node, Quality, Simulation, Tail, seeds
from simulated import LOCAL, joined
from support import PYTHONPATH

ENVIRONMENT = {**os.environ, "PYTHONPATH": PYTHONPATH}
PATIENT = gossip.PoolConfig.lan(1, gossip_to_the_dead_time=300)
"""Does not forget the dead before they are back."""


class Chatter(gossip.Delegate):
    """Answers messages, plans, and uses chance: all that could make a run differ."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.log: list[tuple[float, str]] = []
        node.call_later(node.random.uniform(1, 3), self.speak)

    def speak(self) -> None:
        self.node.broadcast(f"{self.node.name} at {self.node.sim.now}".encode())
        self.node.call_later(self.node.random.uniform(1, 3), self.speak)

    def notify_msg(self, message: gossip.Message) -> None:
        self.log.append((self.node.sim.now, message.data.decode()))
        if self.node.random.random() < 0.2:
            self.node.send(self.node.random.choice(self.node.members()), b"heard " + message.data[:200])


def story(seed: int) -> tuple[Any, ...]:
    """A run with everything in it, as what can be seen of it."""
    sim = Simulation(seed)
    nodes = joined(sim, 8, LOCAL, delegate=Chatter)
    sim.set_quality(Quality.wan(loss=0.05, duplication=0.02, corruption=0.01))
    with sim.partition(nodes[:3], nodes[3:]):
        sim.advance(3)
    sim.random.choice(nodes).crash()
    nodes[1].pause()
    sim.call_later(2, nodes[1].resume)
    sim.advance(10)
    logs = [node.delegate.log for node in nodes]
    return sim.report(), sim.heard, logs


def test_a_name_that_is_no_text_is_the_same_wherever_it_appears() -> None:
    class Heard(gossip.Delegate):
        def notify_join(self, member: gossip.Member) -> None:
            heard.append(member.name)

        def notify_msg(self, message: gossip.Message) -> None:
            heard.append(f"{message.data.decode()} of {message.sender}")

    # Such as a Go program may have, whose strings are bytes: b"odd \xff".
    heard, odd = list[str](), "odd \udcff"
    sim = Simulation(1)
    plain, strange = sim.spawn_one("plain", LOCAL, delegate=lambda node: Heard()), sim.spawn_one(odd, LOCAL)
    sim.join_all()
    sim.advance(2)
    strange.send(plain.local_node, b"greetings")
    sim.advance(1)

    assert [member.name for member in plain.members()] == [odd, "plain"] and odd in plain
    assert plain.member(odd) == strange.local_node
    assert plain.explain(odd).member.name == odd
    assert heard == ["plain", odd, f"greetings of {odd}"]
    strange.crash()
    sim.advance(20)
    assert odd not in plain


def test_the_same_seed_gives_the_same_trace() -> None:
    once, again, other = story(7), story(7), story(8)

    assert once == again
    assert once[0].fingerprint != other[0].fingerprint
    assert sum(len(log) for log in once[2]) > 100


@pytest.mark.slow
def test_the_trace_is_the_same_in_another_process() -> None:
    program = "from simulation.test_simulation import story; print(story(7)[0].fingerprint)"
    found = subprocess.run(
        [sys.executable, "-c", program], env={**ENVIRONMENT, "PYTHONHASHSEED": "123"},
        capture_output=True, text=True, check=True,
    )  # fmt: skip

    assert int(found.stdout) == story(7)[0].fingerprint


# Faults


@pytest.mark.parametrize("seed", seeds(5))
def test_a_crash_is_found_within_the_bounds(seed: int) -> None:
    with Simulation(seed) as sim:
        nodes = joined(sim, 10)
        nodes[3].crash()

        took = sim.run_until(lambda: sim.all_see(nodes[3], MemberState.DEAD), sim.bounds().detection)

        (crash,) = sim.report().detections
        assert (crash.node, len(crash.after)) == ("n003", 9)
        assert max(crash.after) <= took <= sim.bounds().detection
        assert sim.report().false_alarms == 0
        left = [heard.event for heard in nodes[0].heard if isinstance(heard.event, gossip.MemberLeft)]
        assert [(event.member.name, event.failed) for event in left] == [("n003", True)]
        with pytest.raises(gossip.ClosedError, match="n003 is down"):
            nodes[3].members()


@pytest.mark.parametrize("seed", seeds(3))
def test_a_partition_heals(seed: int) -> None:
    with Simulation(seed) as sim:
        nodes = joined(sim, 8, PATIENT)
        sides = nodes[:3], nodes[3:]
        with sim.partition(*sides):
            sim.run_until(lambda: all(len(node) == len(side) for side in sides for node in side))
            assert sim.state(nodes[0], nodes[5]) is MemberState.DEAD

        sim.wait(nodes[7].join(nodes[:1]))
        sim.run_until(sim.agreed, sim.bounds().agreement)
        assert all(len(node) == 8 for node in nodes)


def test_one_way_cuts_and_isolation_end_when_they_are_healed() -> None:
    sim = Simulation()
    a, b, c = joined(sim, 3, PATIENT)
    deaf = sim.cut(a, b)
    a.send(b, b"lost")
    b.send(a, b"heard")
    sim.advance(0.1)
    assert (len(a.messages), len(b.messages)) == (1, 0)
    deaf.heal()

    alone = sim.isolate(c)
    sim.run_until(lambda: sim.all_see(c, MemberState.DEAD) or sim.state(c, a) is MemberState.DEAD)
    alone.heal()
    alone.heal()
    sim.wait(c.join([a]))
    sim.run_until(sim.agreed, sim.bounds().agreement)


@pytest.mark.parametrize(
    "quality",
    [
        Quality.lan(loss=0.25),
        Quality.lan(bursts=Bursts(begin=0.02, end=0.2)),
        Quality(latency=Tail(0.005, 0.02), duplication=0.1, corruption=0.02),
    ],
    ids=["loss", "bursts", "damage"],
)
def test_news_reach_all_on_bad_links(quality: Quality) -> None:
    with Simulation(3) as sim:
        sim.set_quality(quality)
        nodes = sim.spawn(10)
        # A single join may time out on such links, so the nodes keep trying.
        for node in nodes[1:]:
            node.add_seeds([f"{nodes[0].local_node.host}:{nodes[0].local_node.port}"])
        sim.run_until(sim.converged, sim.bounds().agreement)
        nodes[4].update_node(b"news")

        sim.run_until(lambda: all(node.member("n004").meta == b"news" for node in nodes), 10 * sim.bounds().spread)

        sim.advance(30)
        assert sim.report().traffic.dropped + sim.report().traffic.corrupted > 0


def test_links_have_a_quality_of_their_own() -> None:
    sim = Simulation()
    a, b = joined(sim, 2, LOCAL)
    sim.set_quality_between(a, b, Quality(latency=0.15))
    start = sim.now

    took = sim.wait(a.ping(b))

    assert 0.15 < took < 0.152
    assert sim.now - start >= took
    assert a.traffic.datagrams > 0


def test_a_paused_node_is_declared_dead_and_refutes() -> None:
    sim = Simulation(1)
    nodes = joined(sim, 5, PATIENT)
    sleeper, rung = nodes[2], []
    sleeper.call_later(1, lambda: rung.append(sim.now))
    before = sim.now
    sleeper.pause()
    sim.run_until(lambda: sim.all_see(sleeper, MemberState.DEAD))
    assert sleeper.is_up and sleeper.is_paused and not rung
    with pytest.raises(RuntimeError, match="n002 is paused"):
        sleeper.broadcast(b"in its sleep")

    sleeper.resume()
    resumed = sim.now
    sim.run_until(sim.agreed, sim.bounds().agreement)

    assert rung == [resumed] and resumed > before + 1
    assert sleeper.local_node.incarnation > 0


class Counter(gossip.Delegate):
    """Remembers what no other process would."""

    def __init__(self, node: Node) -> None:
        self.ticks = 0
        self.node = node
        node.call_later(1, self.tick)

    def tick(self) -> None:
        self.ticks += 1
        self.node.call_later(1, self.tick)


def test_a_restart_is_a_new_process_with_a_new_application() -> None:
    sim = Simulation(2)
    a, b, _ = joined(sim, 3, LOCAL, delegate=Counter)
    sim.advance(5.5)
    old = b.delegate
    task, timer = b.ping(a), b.call_later(0.1, lambda: pytest.fail("a timer of a dead process"))

    b.crash()
    assert task.done and not timer.pending
    with pytest.raises(gossip.ClosedError, match="n001 crashed before the task was done"):
        task.result()
    sim.advance(2)
    b.restart()

    assert b.delegate is not old and old.ticks >= 5
    # Otherwise the other members may reconnect to it.
    with sim.isolate(b):
        sim.advance(0.5)
    assert [member.name for member in b] == ["n001"]
    (heard,) = b.heard
    assert isinstance(heard.event, gossip.MemberJoined) and heard.event.member.name == "n001"
    sim.wait(b.join([a]))
    sim.run_until(sim.agreed)
    address = b.address
    b.restart(elsewhere=True)
    assert b.address != address
    sim.wait(b.join([a]))
    sim.run_until(sim.agreed, sim.bounds().agreement + 60)
    assert old.ticks < 10


# Commands


def test_commands_take_virtual_time_and_end_as_those_of_a_pool() -> None:
    sim = Simulation(4)
    a, b, c = joined(sim, 3, LOCAL)

    update = b.update_node(b"role=web")
    assert not update.done
    with pytest.raises(RuntimeError, match="not done yet"):
        update.result()
    assert sim.wait(update) is None
    assert a.member("n001").meta == b"role=web"
    sent = a.send(b, b"surely", reliable=True)
    assert sim.wait(sent) is gossip.Delivery.ACKNOWLEDGED
    (message,) = b.messages
    assert (message.data, message.reliable, message.source[0]) == (b"surely", True, a.address[0])
    assert (message.sender, message.encrypted, message.origin) == (a.name, False, None)
    assert 0 < message.received <= sim.now
    assert 0.0004 <= sim.wait(a.ping(a.member("n001"))) <= 0.003

    c.leave()
    sim.run_until(lambda: sim.all_see(c, MemberState.LEFT))
    with pytest.raises(gossip.NotJoinedError):
        c.update_node(b"late")
    assert sorted(sim.wait(c.join(["10.0.0.1", b])).joined) == [a.address, b.address]
    sim.run_until(sim.agreed)

    b.crash()
    with pytest.raises(TimeoutError):
        sim.wait(a.ping(b))
    with pytest.raises(OSError, match="refused"):
        sim.wait(a.send(b, b"x", reliable=True))
    start = sim.now
    with pytest.raises(TimeoutError):
        sim.wait(a.ping(b, timeout=3))
    assert 3 <= sim.now - start < 3.1
    d = sim.spawn_one("db")
    with pytest.raises(gossip.JoinError, match="10.9.9.9") as error:
        sim.wait(d.join([("10.9.9.9", 7946), b]))
    assert len(error.value.failed) == 2
    assert d.counters["probes"] == 0 and d.health_score == 0


def test_nodes_look_as_pools_do() -> None:
    sim = Simulation(5)
    a, b = joined(sim, 2, gossip.PoolConfig.local(9, meta=b"m"))

    assert (a.id, a.config.id, a.name, a.address) == (9, 9, "n000", ("10.0.0.1", 7946))
    assert len(a) == 2 and b in a and "n001" in a and a.member("n001") in a and "x" not in a
    assert a.find("x") is None and a.local_node.meta == b"m"
    with pytest.raises(gossip.UnknownMemberError, match="n000 has no member 'x'"):
        a.member("x")
    assert list(sim.nodes) == ["n000", "n001"] and sim.nodes["n000"] is a
    assert "n000 up" in repr(a) and "2 nodes" in repr(sim)


def test_configurations_are_those_of_real_pools() -> None:
    sim = Simulation(6)
    secret = LOCAL.replace(keys=[b"k" * 16], label="blue")
    a, b = sim.spawn_one("a", secret), sim.spawn_one("b", secret)
    strangers = [sim.spawn_one("c", LOCAL.replace(keys=[b"x" * 16], label="blue")), sim.spawn_one("d", LOCAL)]

    sim.wait(b.join([a]))
    for stranger in strangers:
        with pytest.raises(gossip.JoinError):
            sim.wait(stranger.join([a]))

    assert [member.name for member in a] == ["a", "b"]
    assert sim.spawn_one(config=LOCAL.replace(name="e")).name == "e"


@pytest.mark.slow
def test_a_hundred_nodes_are_quick() -> None:
    """A fifth of the ten minutes of which the manual speaks; a debug build needs about 2 s of CPU time."""
    began = time.process_time()
    with Simulation() as sim:
        joined(sim, 100)
        sim.advance(120)
        assert sim.report().false_alarms == 0 and sim.agreed()

    assert time.process_time() - began < 20


def test_a_journal_is_values_that_can_be_kept() -> None:
    sim = Simulation()
    a, b = joined(sim, 2, LOCAL)
    a.send(b, json.dumps({"a": 1}).encode())
    sim.advance(2)

    first = [(heard.node, type(heard.event)) for heard in sim.heard[:2]]
    assert first == [("n000", gossip.MemberJoined), ("n001", gossip.MemberJoined)]
    assert [json.loads(message.data) for message in b.messages] == [{"a": 1}]
    assert sim.heard == sim.heard and sim.heard[-1].at <= sim.now


def test_an_exception_also_ends_a_cut() -> None:
    with Simulation(1) as sim:
        a, b = joined(sim, 2, LOCAL)
        with pytest.raises(TimeoutError), sim.isolate(b):
            sim.wait(a.ping(b))

        assert sim.wait(a.ping(b)) > 0


def test_an_ip_address_can_be_the_name_of_a_dead_member() -> None:
    with Simulation(1) as sim:
        a, b = sim.spawn_one("a", PATIENT), sim.spawn_one("127.0.0.9", PATIENT)
        sim.wait(b.join([a]))
        b.crash()
        sim.run_until(lambda: sim.state(a, b) is MemberState.DEAD)

        assert sim.wait(a.doctor(b.name)).name == b.name

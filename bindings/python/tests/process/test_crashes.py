"""What real kernels, firewalls, NATs and proxies do when a process ends, and when it doesn't."""

import os
import shutil
import signal
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from rig.pausing import freeze
from support import eventually

from process.crash_lab import Lab, Member

pytestmark = pytest.mark.slow

NO_PROBES = {"probe_interval": 3600, "probe_timeout": 5}
"""Only a watch can find a failure."""

PROBES = {"probe_interval": 0.6, "probe_timeout": 0.3, "suspicion_mult": 3}

CRASH = "its process has ended"

MakeLab = Callable[[int], Lab]


@pytest.fixture
def make_lab(tmp_path: Path) -> Iterator[MakeLab]:
    if os.environ.get("CI") != "true" and (os.geteuid() != 0 or not all(map(shutil.which, ["ip", "nft"]))):
        pytest.skip("network namespaces need root, iproute2 and nftables")
    labs: list[Lab] = []

    def make(hosts: int) -> Lab:
        labs.append(Lab(tmp_path, hosts))
        return labs[-1]

    yield make
    for lab in labs:
        lab.close()
    for dump in tmp_path.glob("core*"):
        dump.unlink()


def await_death(observers: list[Member], victim: Member, *, is_crash: bool, pools: int = 1) -> None:
    eventually(lambda: all(len(observer.departures(victim)) >= pools for observer in observers))
    for observer in observers:
        for event in observer.departures(victim):
            assert event["failed"] and (CRASH in event["why"]) == is_crash, event["why"]


def assert_no_evidence(members: list[Member]) -> None:
    assert [member.count("crash_checks") for member in members] == [0] * len(members)


def await_datagrams(member: Member, count: int) -> None:
    """Lets several rounds of probes pass."""
    goal = member.count("packets_sent") + count
    eventually(lambda: member.count("packets_sent") >= goal)


@pytest.mark.parametrize(
    ("options", "before", "end"),
    [
        pytest.param({}, None, None, id="killed"),
        pytest.param({}, None, "exit", id="exit without shutdown"),
        pytest.param({}, None, "abort", id="core dump"),
        pytest.param({"memory": 256 << 20}, None, None, id="much memory"),
        pytest.param({"sockets": 10_000}, None, None, id="many sockets"),
        pytest.param({}, "fork", None, id="forked child lives"),
    ],
)
def test_the_end_of_a_process_is_known_without_probes(
    make_lab: MakeLab, options: dict[str, Any], before: str | None, end: str | None
) -> None:
    *others, victim = make_lab(3).start_all(NO_PROBES, **options)
    if before:
        victim.do(before)

    if end:
        victim.tell(end)
    else:
        victim.process.kill()

    await_death(others, victim, is_crash=True)


def test_a_process_that_exits_right_after_its_join(make_lab: MakeLab) -> None:
    lab = make_lab(2)
    seed = lab.start(0, NO_PROBES)

    await_death([seed], lab.start(1, NO_PROBES, exit_after_join=True), is_crash=True)


def test_the_namespace_ends_with_the_process(make_lab: MakeLab) -> None:
    lab = make_lab(3)
    *others, victim = lab.start_all({**NO_PROBES, "probe_timeout": 1})
    lab.hosts[2].holder.kill()
    # The second member checks only when nothing refuses its connection any more.
    freeze(others[1].process.pid)

    victim.process.kill()
    await_death(others[:1], victim, is_crash=True)
    lab.rules(forward="ip daddr 10.78.2.2 drop")
    others[1].process.send_signal(signal.SIGCONT)

    eventually(lambda: others[1].departures(victim))


def test_four_processes_end_at_once(make_lab: MakeLab) -> None:
    members = make_lab(6).start_all(NO_PROBES)
    eventually(lambda: all(member.count("watches") == 4 for member in members))

    for victim in members[2:]:
        victim.process.kill()

    for victim in members[2:]:
        await_death(members[:2], victim, is_crash=True)


def test_encrypted_pools_share_four_watches_and_take_them_over(make_lab: MakeLab) -> None:
    lab = make_lab(3)
    members = [lab.start(host, NO_PROBES, pools=40, encrypted=True) for host in range(3)]
    eventually(lambda: all((member.count("members"), member.count("watches")) == (3, 4) for member in members))
    for member in members:
        member.do("end first pool")
    eventually(lambda: all(member.count("watches") == 4 for member in members))
    assert_no_evidence(members)

    members[2].process.kill()

    await_death(members[:2], members[2], is_crash=True, pools=39)


def test_a_process_that_is_replaced_before_the_check_was_restarted(make_lab: MakeLab) -> None:
    lab = make_lab(2)
    witness, victim = lab.start_all(PROBES, watches=2)
    witness.process.send_signal(signal.SIGSTOP)
    os.waitpid(witness.process.pid, os.WUNTRACED)
    victim.process.kill()
    lab.start(1, PROBES, seeds=[])

    witness.process.send_signal(signal.SIGCONT)

    eventually(lambda: witness.events)
    assert [event["event"] for event in witness.events] == ["restarted"]
    assert witness.count("crash_checks") > 0


def test_a_child_that_keeps_the_connections_leaves_it_to_probes(make_lab: MakeLab) -> None:
    *others, victim = make_lab(3).start_all(PROBES)
    victim.do("clone")

    victim.process.kill()

    await_death(others, victim, is_crash=False)
    assert_no_evidence(others)


def test_sockets_that_systemd_holds_do_not_hide_a_crash(make_lab: MakeLab) -> None:
    *others, victim = make_lab(3).start_all(PROBES, systemd=True)

    victim.process.kill()

    await_death(others, victim, is_crash=True)
    assert all(other.count("crash_checks") > 0 for other in others)


def test_a_shutdown_without_a_leave_is_left_to_probes(make_lab: MakeLab) -> None:
    *others, victim = make_lab(3).start_all(PROBES)

    victim.tell("shutdown")

    await_death(others, victim, is_crash=False)
    assert_no_evidence(others)


def test_a_host_that_loses_its_interface_first_is_left_to_probes(make_lab: MakeLab) -> None:
    lab = make_lab(3)
    *others, victim = lab.start_all(PROBES)

    lab.hosts[2].ip("link delete eth0")
    victim.process.kill()

    await_death(others, victim, is_crash=False)
    assert_no_evidence(others)


def test_a_paused_process_is_left_to_probes_and_learns_of_its_death(make_lab: MakeLab) -> None:
    *others, victim = make_lab(3).start_all(PROBES)

    victim.process.send_signal(signal.SIGSTOP)
    await_death(others, victim, is_crash=False)
    victim.process.send_signal(signal.SIGCONT)

    eventually(lambda: {"event": "declared dead", "pool": 0} in victim.events)
    assert_no_evidence([*others, victim])


@pytest.mark.parametrize("reject", ["reject", "meta l4proto tcp reject with tcp reset\nip daddr 10.78.2.2 reject"])
def test_a_firewall_that_rejects_all_paths_is_left_to_probes(make_lab: MakeLab, reject: str) -> None:
    lab = make_lab(3)
    *others, victim = lab.start_all(PROBES)

    lab.rules(forward=f"ip daddr 10.78.2.2 {reject}")

    await_death(others, victim, is_crash=False)
    assert_no_evidence([*others, victim])


def test_a_firewall_that_rejects_one_path_kills_no_member(make_lab: MakeLab) -> None:
    lab = make_lab(3)
    members = lab.start_all({"probe_interval": 1, "probe_timeout": 0.2})

    lab.rules(forward="ip saddr 10.78.1.2 ip daddr 10.78.2.2 reject")
    await_datagrams(members[1], 12)

    assert [member.events for member in members] == [[], [], []]
    assert_no_evidence(members)


def test_resets_by_a_firewall_and_by_a_nat_that_forgets_kill_no_member(make_lab: MakeLab) -> None:
    """Both in one test, because a reset takes until the next keep-alive segment: 15 s."""
    walled, hidden = make_lab(3), make_lab(2)
    public = hidden.nat(1)
    hidden.router.sysctl("netfilter/nf_conntrack_tcp_timeout_established", 1)
    hidden.router.sysctl("netfilter/nf_conntrack_tcp_loose", 0)
    outside, inside = hidden.start_all(NO_PROBES, watches=2, address=public)
    connected = outside.count("streams_connected")
    members = walled.start_all(NO_PROBES)

    walled.rules(forward="meta l4proto tcp reject with tcp reset")
    eventually(lambda: all(member.count("watches") == 0 for member in members))
    walled.rules()

    eventually(lambda: all(member.count("watches") == 4 for member in members))
    eventually(lambda: outside.count("streams_connected") > connected and outside.count("watches") > 0)
    for member in [*members, outside, inside]:
        assert member.events == []
    assert_no_evidence([*members, outside, inside])


def test_a_process_that_is_killed_behind_a_nat(make_lab: MakeLab) -> None:
    lab = make_lab(3)
    *others, victim = lab.start_all(NO_PROBES, address=lab.nat(2))

    victim.process.kill()

    await_death(others, victim, is_crash=True)


def test_a_proxy_that_dies_kills_no_member(make_lab: MakeLab) -> None:
    lab = make_lab(3)
    proxy = lab.proxy(2)
    # Only the watches that it opens itself don't go through the proxy.
    members = lab.start_all({"probe_interval": 0.5, "probe_timeout": 0.25, "suspicion_mult": 20}, watches=2)
    await_datagrams(members[0], 6)

    proxy.kill()
    await_datagrams(members[0], 6)

    assert [member.events for member in members] == [[], [], []]
    assert_no_evidence(members)


def test_a_process_that_is_killed_behind_a_proxy_is_found_by_the_watches_that_it_opened(make_lab: MakeLab) -> None:
    lab = make_lab(3)
    lab.proxy(2)
    *others, victim = lab.start_all(PROBES, watches=2)

    victim.process.kill()

    await_death(others, victim, is_crash=True)

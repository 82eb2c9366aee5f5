"""The doctor never calls a peer healthy beside a failed check."""

from gossip import Finding
from gossip.testing import Simulation


def test_a_peer_that_answers_only_the_doctor_is_not_healthy() -> None:
    with Simulation() as sim:
        doctor, peer, other = sim.spawn(3)
        sim.join_all()
        sim.run_until(sim.converged)
        assert sim.wait(doctor.doctor(peer.name)).is_healthy

        with sim.cut(other, peer):
            found = sim.wait(doctor.doctor(peer.name))

        assert list(found.findings) == [Finding.UDP_BLOCKED] and "stale NAT entries" in found.text


def test_a_silent_helper_is_no_failed_check_of_the_peer() -> None:
    with Simulation() as sim:
        doctor, peer, other = sim.spawn(3)
        sim.join_all()
        sim.run_until(sim.converged)

        with sim.isolate(other):
            found = sim.wait(doctor.doctor(peer.name))

        assert found.is_healthy and [check for check in found.checks if check.result == "failed"] == []

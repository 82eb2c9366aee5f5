"""The doctor never calls a peer healthy beside a failed check."""

import pytest
from gossip.testing import Simulation


@pytest.mark.parametrize("is_silent", [True, False])
def test_a_helper_in_trouble_is_no_failed_check_of_the_peer(is_silent: bool) -> None:
    with Simulation() as sim:
        doctor, peer, other = sim.spawn(3)
        sim.join_all()
        sim.run_until(sim.converged)

        with sim.isolate(other) if is_silent else sim.cut(other, peer):
            found = sim.wait(doctor.doctor(peer.name))

        assert found.is_healthy and [check for check in found.checks if check.result == "failed"] == []

"""The doctor with `--app` doesn't blame the workers or the network for the settings of its own node."""

import shlex
import sys

from lab import Lab, ready
from rig.paths import ROOT

DOCTOR = ("env", f"PYTHONPATH={ROOT}/bindings/python/src", sys.executable, "-m", "gossip", "doctor")
USAGE = 2


def test_a_doctor_without_seeds_asks_for_them(lab: Lab) -> None:
    here, there = lab.make(2)
    ready([there.worker()], {})

    doctor = here.spawn(*DOCTOR, "--app", "shop", f"{there.address}:7946", GOSSIP_SEEDS="")

    assert doctor.wait() == USAGE and "GOSSIP_SEEDS is not set" in doctor.log()


def test_a_doctor_that_loses_large_datagrams_says_how_to_test_another_size(lab: Lab) -> None:
    here, there = lab.make(2)
    ready([there.worker()], {})
    target = f"{there.address}:7946"
    there.run("nft", "table ip mtu { chain in { type filter hook input priority 0; udp length > 1300 drop; }; }")

    doctor = here.spawn(*DOCTOR, "--app", "shop", target)

    assert "large_datagrams_lost" in doctor.finish(1)
    _, options = doctor.log().split("replacing --app with ")
    here.spawn(*DOCTOR, *shlex.split(options.splitlines()[0].replace("SIZE", "1200")), target).finish()


def test_a_peer_that_answers_only_the_commands_new_port_is_not_healthy(lab: Lab) -> None:
    here, there = lab.make(2)
    ready([here.worker(), there.worker()], {})
    lab.expect_one_pool()
    command = (*DOCTOR, "--app", "shop", f"{there.address}:7946")
    here.spawn(*command).finish()

    # As stale NAT entries do, this blocks the worker's port, and lets a new one pass.
    there.run("nft", "table ip stale { chain in { type filter hook input priority 0; udp sport 7947 drop; }; }")

    report = here.spawn(*command).finish(1)
    assert "udp_blocked" in report and "stale NAT entries" in report

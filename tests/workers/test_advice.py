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

"""A seed decides the shape of a service, the operations of an ordinary day, and a fault that lasts.

A plan is a text such as "scale_up 0; wait 3; update 0". Each step other than `wait` is a method of `Service`, and has
the number of a host. A step that doesn't apply does nothing.
"""

from dataclasses import dataclass
from random import Random
from typing import Literal

PREFIX = "shape-"

# No seeds; the addresses of all hosts; that of the first; one name that follows the pods; plain nodes with the first.
Seeds = Literal["none", "addresses", "first", "headless", "plain"]
SEEDS: list[Seeds] = ["none", "addresses", "addresses", "first", "headless", "headless", "headless", "plain", "plain"]
STEPS = "recycle kill reload reboot command command scale_up scale_up scale_down evict scale_to_one update".split()
FAULTS = "stop crash crash power_cut cut_off".split()


@dataclass(frozen=True)
class Shape:
    """Everything that decides a run."""

    name: str
    seeds: Seeds
    hosts: int
    # On each host.
    workers: int
    plan: str
    # A step of `FAULTS`.
    fault: str
    # The seconds for which the name server keeps an answer.
    record_delay: float = 0


def from_seed(seed: int) -> Shape:
    rng = Random(seed)
    seeds = rng.choice(SEEDS)
    steps = (f"{rng.choice(STEPS)} {rng.randrange(4)}; wait {rng.choice([1, 3, 10])}" for _ in range(rng.randint(2, 5)))
    return Shape(
        name=f"{PREFIX}{seed}",
        seeds=seeds,
        hosts=1 if seeds == "none" else rng.choice([1, 2, 2, 3, 4]),
        workers=1 if seeds == "plain" else rng.choice([1, 1, 2, 3]),
        plan="; ".join(steps),
        fault=f"{rng.choice(FAULTS)} {rng.randrange(4)}",
        record_delay=rng.choice([0, 2, 30]),
    )


WRITTEN = [
    Shape("single-replica", "headless", 1, 1, "update 0; scale_up 0; wait 3; scale_to_one 0", "", record_delay=2),
    Shape("plain-seed", "plain", 3, 1, "", "crash 2"),
    Shape("command-on-a-dead-host", "addresses", 2, 1, "", "crash 1"),
    Shape("command-on-the-only-seed-host", "first", 2, 1, "", "crash 0"),
    Shape("rotation-beside-a-cut", "addresses", 3, 1, "", "cut_off 2"),
]

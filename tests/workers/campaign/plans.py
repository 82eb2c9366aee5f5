"""A seed decides a deployment and its plan, but not the kernel's timing.

A plan is a text such as "power_cut 2; wait 1; restart 0; wait 20". `wait`, `rest` and `outage` have a number of seconds. The
other steps have the number of a host, and are explained in `steps`. A step that doesn't apply does nothing, so any part of a
plan is a plan.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from random import Random

# How often each step is chosen.
WEIGHTS = {
    "reload": 4,
    "overlap": 3,
    "restart": 3,
    "deploy": 2,
    "hard_deploy": 0.5,
    "switch_version": 1,
    "recycle": 4,
    "kill": 3,
    "freeze": 1.3,
    "freeze_all": 0.7,
    "cron": 3,
    "rotate": 1,
    "full_stop": 1,
    "stop": 1,
    "crash": 1,
    "power_cut": 2,
    "partition": 2,
    "cut_link": 0.5,
    "lose": 1.5,
    "move": 0.5,
    "wipe": 0.5,
    "repair": 8,
}
BURST_WEIGHTS = WEIGHTS | {
    "deploy": 7,
    "crash": 2,
    "power_cut": 3,
    "oom": 3,
    "repair": 1,
    "full_stop": 0.5,
    "rotate": 0.5,
}
# These last until the host is repaired.
FAULTS = {"stop", "crash", "power_cut", "partition", "cut_link", "lose", "move", "wipe"}
# The choices for a step's second number: seconds, or per cent.
AMOUNTS = {"freeze": [2, 8, 25], "freeze_all": [2, 8, 25], "lose": [3, 3, 30]}
# Longer plans end with an orderly outage.
SHORT_PLAN = 10
# Entries of 64 kB that make a file larger than 1 MiB. Such a file lags behind its journals.
LARGE_MAP = 24


@dataclass(frozen=True)
class Deployment:
    """Everything that decides a run."""

    name: str
    seed: int
    plan: str
    # The steps before the first start.
    preparation: str = ""
    hosts: int = 3
    # On each host.
    workers: int = 2
    # With 0, the workers get no GOSSIP_MIN_HOSTS.
    min_hosts: int = 0
    # So many hosts, the last ones, begin with the last release.
    released_hosts: int = 0
    # Without it, the step `switch_version` does nothing.
    is_mixed: bool = False
    # ARP never fails in a cloud, so a dead host causes no error there.
    is_cloud: bool = False
    # The seed is one name, which lists only the running hosts.
    is_pods: bool = False
    # Each host runs one plain node, with a fixed name, a map file and default settings. One-off containers are still workers.
    is_plain: bool = False
    ballast: int = 0
    # The journals are deleted before the last start, so a check must fail.
    deletes_journals: bool = False

    @property
    def majority(self) -> int:
        return self.hosts // 2 + 1


def _step(rng: Random, name: str, host: int) -> str:
    return f"{name} {host} {rng.choice(AMOUNTS[name])}" if name in AMOUNTS else f"{name} {host}"


def _ordinary_steps(rng: Random, hosts: int, count: int) -> Iterator[str]:
    broken: list[int] = []
    for name in rng.choices(list(WEIGHTS), list(WEIGHTS.values()), k=count):
        host = broken.pop(0) if name == "repair" and broken else rng.randrange(hosts)
        if name in FAULTS:
            broken.append(host)
        yield _step(rng, name, host)
        yield f"wait {rng.choice([0, 0.2, 1, 1, 2, 3, 5, 8, 12, 25])}"


def _bursts(rng: Random, hosts: int, count: int) -> Iterator[str]:
    """A few steps coincide. During the rest that follows, no further step hides a worker that hangs."""
    for _ in range(count // 2):
        for name in rng.choices(list(BURST_WEIGHTS), list(BURST_WEIGHTS.values()), k=rng.choice([2, 3, 4])):
            yield _step(rng, name, rng.randrange(hosts))
            yield f"wait {rng.choice([0, 0.1, 0.1, 0.3, 1, 3])}"
        yield "rest 70"
        yield from (f"repair {host}" for host in range(hosts) if rng.random() < 0.7)
        yield "rest 70"


def _with_firewalls(seed: int, hosts: int, steps: list[str]) -> tuple[list[str], list[str]]:
    """In a third of the seeds, all or some hosts get no UDP, from the start or for a part of the plan.

    Returns the preparation and the steps. The choices don't change the rest of the seed.
    """
    rng = Random(f"firewalls {seed}")
    if rng.random() >= 1 / 3:
        return [], steps
    behind = rng.sample(range(hosts), rng.choice([hosts, rng.randint(1, hosts)]))
    verdict = rng.choice(["drop", "reject"])
    closing, opening = [f"{verdict}_udp {it}" for it in behind], [f"allow_udp {it}" for it in behind]
    begin, end = sorted(rng.choices(range(len(steps) + 1), k=2))
    rest = steps[begin:end] + (opening if rng.random() < 0.3 else []) + steps[end:]
    if rng.random() < 0.5:
        return closing, steps[:begin] + rest
    return [], steps[:begin] + closing + rest


def _with_partial_faults(seed: int, hosts: int, steps: list[str]) -> list[str]:
    """In a quarter of the seeds each, a host loses only TCP for a while, or stalls and recovers before another one fails.

    The choices don't change the rest of the seed.
    """
    rng = Random(f"partial faults {seed}")
    host, other = rng.randrange(hosts), rng.randrange(hosts)
    without_tcp = [f"drop_tcp {host}", f"wait {rng.choice([5, 25, 45])}", f"repair {host}"]
    recovering = [f"stall {host}", "wait 12", f"power_cut {other}", "wait 25", f"repair {other}"]
    fault = rng.choice([without_tcp, recovering, [], []])
    place = rng.randrange(len(steps) + 1)
    return steps[:place] + fault + steps[place:]


def _with_other_disks(seed: int, hosts: int, steps: list[str], is_pods: bool) -> list[str]:
    """Adds one-off containers, and in half of the seeds a snapshot that is restored later.

    With pods, one new or restored disk may serve old values, and a rotation can't tell which pods are missing.
    """
    rng, steps = Random(f"disks {seed}"), list(steps)
    for _ in range(rng.choice([0, 1, 3])):
        steps.insert(rng.randrange(len(steps) + 1), f"job {rng.randrange(hosts)}")
    if is_pods:
        return [step for step in steps if not step.startswith(("wipe", "rotate"))]
    if rng.random() < 0.5:
        host, (begin, end) = rng.randrange(hosts), sorted(rng.choices(range(len(steps) + 1), k=2))
        steps[begin:end] = [f"snapshot {host}", *steps[begin:end], f"restore {host}", "wait 3", f"repair {host}"]
    return steps


def _for_plain_nodes(hosts: int, steps: list[str]) -> Iterator[str]:
    """A plain node locks its file, so its host has no overlapping successor and no scripts."""
    for step in steps:
        match step.split():
            case ["reload" | "overlap", host]:
                yield f"recycle {host}"
            case ["deploy", _]:
                yield from (f"recycle {host}" for host in range(hosts))
            case ["hard_deploy", _]:
                yield from (f"oom {host}" for host in range(hosts))
            case ["cron" | "rotate", host]:
                yield f"job {host}"
            case _:
                yield step


def from_seed(seed: int, steps: int, hosts: int = 0) -> Deployment:
    """Odd seeds have coinciding steps. `hosts` overrides the seed's choice."""
    rng = Random(seed)
    chosen_hosts = rng.choice([1, 2, 2, 3, 3, 3, 3, 3, 3, 5])
    hosts = hosts or chosen_hosts
    workers = rng.choice([2, 2, 3])
    is_mixed = rng.random() < 0.25
    released_hosts = rng.randint(1, max(1, hosts - 1))
    is_cloud = rng.random() < 0.5
    ballast = rng.choice([0, 0, LARGE_MAP])
    make_steps = _bursts if seed % 2 else _ordinary_steps
    plan = list(make_steps(rng, hosts, steps))
    preparation, plan = _with_firewalls(seed, hosts, plan)
    outages = Random(f"outages {seed}")
    is_pods = steps > SHORT_PLAN and not is_mixed and outages.random() < 0.25
    if steps > SHORT_PLAN:
        plan = _with_other_disks(seed, hosts, _with_partial_faults(seed, hosts, plan), is_pods)
        # The notes of the last release cover only an orderly stop.
        plan.append(f"outage 14 {0 if is_mixed else outages.randrange(3)}")
    is_plain = steps > SHORT_PLAN and not is_mixed and Random(f"plain {seed}").random() < 1 / 3
    if is_plain:
        workers, plan = 1, list(_for_plain_nodes(hosts, plan))
    is_explicit = Random(f"min_hosts {seed}").random() < 0.1
    return Deployment(
        name=str(seed),
        seed=seed,
        plan="; ".join(plan),
        preparation="; ".join(preparation),
        hosts=hosts,
        workers=workers,
        min_hosts=hosts // 2 + 1 if is_explicit else 0,
        released_hosts=released_hosts if is_mixed else 0,
        is_mixed=is_mixed,
        is_cloud=is_cloud,
        is_pods=is_pods,
        is_plain=is_plain,
        # The tests' build of the last release is unoptimised, and would need seconds to encrypt a large map.
        ballast=0 if is_mixed else ballast,
    )


# Histories that random plans seldom have.
WRITTEN = [
    Deployment(
        "reload-beside-silence",
        seed=0,
        plan="power_cut 2; wait 2; deploy 0; rest 70; repair 2; rest 70; wait 3; "
        "freeze 2 25; wait 1; restart 0; restart 1; rest 70; deploy 0; rest 70",
    ),
    Deployment(
        "frozen-seed-port",
        seed=0,
        plan="stop 1; freeze_seed_port 0 25; repair 1; rest 70; kill 0; rest 70",
        hosts=2,
        workers=3,
    ),
    Deployment(
        "survivor-of-two",
        seed=0,
        plan="power_cut 1; wait 2; restart 0; expect_ready 0; repair 1; rest 70; wait 2; "
        "stop 0; wait 2; power_cut 1; repair 0; expect_waiting 0",
        hosts=2,
    ),
    Deployment(
        "upgrade-and-rollback",
        seed=0,
        plan="switch_version 0; rest 70; power_cut 2; wait 1; switch_version 1; rest 70; repair 2; rest 70; "
        "switch_version 0; rest 70",
        min_hosts=2,
        released_hosts=3,
        is_mixed=True,
    ),
    Deployment(
        "upgrade-by-default",
        seed=0,
        plan="switch_version 0; expect_ready 0; rest 70; switch_version 1; rest 70; switch_version 2; rest 70",
        released_hosts=3,
        is_mixed=True,
    ),
    Deployment("orderly-outage", seed=0, plan="outage 14"),
    Deployment("two-outages-of-pods", seed=0, plan="outage 14 2", is_pods=True),
    Deployment("kills-between-stops", seed=1, plan="snapshot 0; job 1; wait 5; restore 0; outage 14 1"),
    Deployment(
        "plain-nodes",
        seed=1,
        plan="kill 0; rest 70; power_cut 2; wait 2; recycle 1; rest 70; job 0; outage 14 1",
        workers=1,
        is_plain=True,
    ),
    Deployment("boot-without-network", seed=0, plan="power_cut 2; wait 10; boot_cut_off 2; wait 14"),
    Deployment(
        "rotations-during-reloads",
        seed=0,
        plan="stop 1; rotate 0; wait 1; repair 1; wait 4; rest 70; rotate 1; deploy 0; wait 4; rest 70; rotate 2; oom 0",
    ),
    Deployment(
        "without-udp",
        seed=0,
        preparation="drop_udp 0; drop_udp 1; reject_udp 2",
        plan="deploy 0; rest 70; kill 1; rest 70; rotate 2; wait 4; allow_udp 0; overlap 2; rest 70",
    ),
    Deployment("without-tcp", seed=0, plan="drop_tcp 2; expect_tcp_warning 2"),
    Deployment("deleted-journals", seed=0, plan="wait 1", hosts=1, ballast=LARGE_MAP, deletes_journals=True),
]

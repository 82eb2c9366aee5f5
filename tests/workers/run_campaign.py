"""Plays random plans of reloads, kills and network faults against workers in C. It needs root.

    python3 tests/workers/run_campaign.py target/debug                 the fixed seeds and the written plans
    python3 tests/workers/run_campaign.py target/debug --fresh 40      so many random seeds
    python3 tests/workers/run_campaign.py target/debug --shapes 40     so many random shapes, whose alerts are checked
    python3 tests/workers/run_campaign.py target/debug 17 shape-18     these seeds, or written plans by their names
    python3 tests/workers/run_campaign.py target/debug 17 --plan 'power_cut 2; wait 1; restart 0; wait 20'

The last form replays or shrinks a plan. Each run leaves its plan and all lines of its workers in target/tests/campaign.
"""

import argparse
import os
import pickle
import random
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import replace
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[2] / folder) for folder in ("tests", "tests/compat")]

from campaign import plans
from campaign.plans import Deployment
from campaign.play import Play
from campaign.servers import Programs
from campaign.shapes import plans as shapes
from campaign.shapes import play as shape_play
from campaign.shapes.plans import Shape
from campaign.summary import Result, figures
from release_build import built_release, released_library
from rig import namespaces
from rig.compiling import compile_c, link_flags
from rig.network import own_names
from rig.paths import ROOT, TARGET

# Between them, they have both kinds of plan, packet loss, a large map and hosts with the last release.
FIXED_SEEDS = [9, 26, 27, 32]
FIXED_STEPS = plans.SHORT_PLAN
STEPS = 24
# The checks have deadlines, so other jobs on the machine must not delay the workers.
NICENESS = -10
# The seconds between the beginnings of two runs. A cold start is the busiest part of a run, and many at once starve each other.
STAGGER = 3


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("library", type=Path, help="the folder of libgossip.so")
    parser.add_argument("names", nargs="*", help="seeds, or names of written plans")
    parser.add_argument("--fresh", type=int, default=0, help="adds so many random seeds")
    parser.add_argument("--shapes", type=int, default=0, help="adds so many random shapes")
    parser.add_argument("--package", type=Path, default=ROOT / "bindings/python/src", help="for the shapes' commands")
    parser.add_argument("--at-once", type=int, default=8, help="the number of runs side by side; they mostly wait")
    parser.add_argument("--out", type=Path, default=TARGET / "tests/campaign")
    parser.add_argument("--log-level", type=int, default=3, help="the workers' GOSSIP_LOG_* as a number")
    parser.add_argument("--steps", type=int, help=f"the length of a random plan; {STEPS} unless the seeds are fixed")
    overriding = parser.add_argument_group("overriding the seed's choices")
    overriding.add_argument("--plan")
    overriding.add_argument("--preparation", help="the steps before the first start, such as drop_udp 0")
    overriding.add_argument("--hosts", type=int, default=0)
    overriding.add_argument("--workers", type=int)
    overriding.add_argument("--min-hosts", type=int, help="0 is the default; with 1, the checks of the start must fail")
    overriding.add_argument("--ballast", type=int, help="the number of entries of 64 kB")
    overriding.add_argument("--released-hosts", type=int)
    overriding.add_argument("--delete-journals", action="store_true", default=None, dest="deletes_journals")
    return parser.parse_intermixed_args()


def choose(options: argparse.Namespace) -> list[Deployment | Shape]:
    written: dict[str, Deployment | Shape] = {it.name: it for it in plans.WRITTEN}
    written |= {it.name: it for it in shapes.WRITTEN}
    first = random.randrange(1000, 1 << 31)
    names, steps = [*options.names, *map(str, range(first, first + options.fresh))], STEPS
    names += [f"{shapes.PREFIX}{seed}" for seed in range(first, first + options.shapes)]
    if not names:
        names, steps = [*map(str, FIXED_SEEDS), *written], FIXED_STEPS

    def named(name: str) -> Deployment | Shape:
        if name in written:
            return written[name]
        if not (seed := name.removeprefix(shapes.PREFIX)).isdigit():
            sys.exit(f"{name} is neither a seed nor one of these plans: {', '.join(written)}")
        if seed != name:
            return shapes.from_seed(int(seed))
        return plans.from_seed(int(seed), options.steps or steps, options.hosts)

    fields = ("plan", "preparation", "workers", "min_hosts", "ballast", "released_hosts", "deletes_journals")
    changes = {field: getattr(options, field) for field in fields if getattr(options, field) is not None}
    return [replace(it, **{key: changes[key] for key in changes if hasattr(it, key)}) for it in map(named, names)]


def build(options: argparse.Namespace, folder: Path, needs_release: bool) -> Programs:
    shutil.rmtree(folder, ignore_errors=True)
    library = link_flags(folder, options.library.resolve() / "libgossip.so")
    source, released = Path(__file__).with_name("campaign") / "worker.c", folder / "released/worker"
    if needs_release:
        # Today's program would ask for today's soname, and so never load a release that has another.
        compile_c(source, released, f"-I{built_release()}/include", *link_flags(released.parent, released_library()))
    worker = compile_c(source, folder / "worker", *library)
    replica = compile_c(source.parent / "shapes/replica.c", folder / "replica", *library)
    return Programs(worker, released, options.log_level, replica, options.package.resolve())


def play_here(request: Path) -> None:
    """Plays the run that this file describes, in namespaces of its own, and replaces the file with the result."""
    namespaces.own_processes()
    os.nice(NICENESS)
    deployment, programs = pickle.loads(request.read_bytes())
    play = shape_play.Play if isinstance(deployment, Shape) else Play
    with namespaces.own_network(), own_names():
        request.write_bytes(pickle.dumps(play(deployment, programs, request.with_suffix(".log")).run()))


def play_apart(deployment: Deployment | Shape, programs: Programs, folder: Path) -> Result:
    request = folder / f"{deployment.name}.pickle"
    request.with_suffix(".plan").write_text(f"{deployment}\n")
    request.write_bytes(pickle.dumps((deployment, programs)))
    status = subprocess.run([sys.executable, __file__, "--play", request]).returncode
    result: Result
    if status == 0:
        result = pickle.loads(request.read_bytes())
    else:
        result = Result(deployment, {"the campaign itself has failed": f"with the status {status}"}, [], {})
    print(result.describe() + ("" if result.is_right else f"\n    see {request.with_suffix('.log')}"), flush=True)
    return result


def main() -> int:
    if sys.argv[1:2] == ["--play"]:
        play_here(Path(sys.argv[2]))
        return 0
    options = parse()
    deployments = choose(options)
    tools = {"nft": "nftables"} | (
        {"promtool": "prometheus"} if any(isinstance(it, Shape) for it in deployments) else {}
    )
    lacking = [f"{tool} ({package} in Debian)" for tool, package in tools.items() if not shutil.which(tool)]
    if lack := namespaces.lacks() or " and ".join(lacking):
        print(f"SKIPPED campaign: needs {lack}")
        return 0
    folder = options.out.resolve()
    needs_release = any(isinstance(it, Deployment) and (it.is_mixed or it.released_hosts) for it in deployments)
    programs = build(options, folder / "programs", needs_release)
    # The runs must end with this process.
    namespaces.own_processes()
    with ThreadPoolExecutor(options.at_once) as threads:
        runs = []
        for deployment in deployments:
            runs.append(threads.submit(play_apart, deployment, programs, folder))
            wait(runs[-1:], timeout=STAGGER)
        results = [run.result() for run in runs]
    failed = sum(not result.is_right for result in results)
    print(figures(results))
    print(f"{len(results) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

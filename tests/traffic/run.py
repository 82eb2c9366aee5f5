"""Runs one server on plain sockets and on the shared port, and checks that clients fare alike. It needs root.

    python3 tests/traffic/run.py target/debug [PART_OF_A_NAME ...] [--tools]

With --tools, the clients are ab, wrk, curl, haproxy, socat, dig, dnsperf and ngtcp2's QUIC client.
"""

import argparse
import faulthandler
import os
import resource
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "bindings/python/src"))

import crowding
import handover
import kinds
import tools
from rig import Trial, shell

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TRIALS = [*kinds.TRIALS, *handover.TRIALS, *crowding.TRIALS]
PROGRAMS = ("unshare", "prlimit", "setpriv", "ip", "ss", "tc")
ALONE = ("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
# The trials mostly wait.
AT_ONCE = 3
SECONDS_MAX = 300


def compile_programs(library: Path, folder: Path) -> None:
    """Other users run them too, and may be unable to read the checkout."""
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    copy = shutil.copyfile(library / "libgossip.so", folder / f"libgossip.so.{version.rpartition('.')[0]}")
    compiler = [*shlex.split(os.environ.get("CC", "cc")), "-Wall", "-Wextra", "-Werror", f"-I{ROOT}/include"]
    subprocess.run([*compiler, HERE / "server.c", "-o", folder / "server", copy, f"-Wl,-rpath,{folder}"], check=True)
    subprocess.run([*compiler, HERE / "without_unix_sockets.c", "-o", folder / "without_unix_sockets"], check=True)
    for path in (folder, *folder.iterdir()):
        path.chmod(0o755)


def passes(folder: Path, trial: Trial) -> bool:
    """Runs a trial in namespaces of its own. Its processes end with it."""
    command = [*ALONE, sys.executable, str(HERE / "run.py"), "--inside", trial.__name__]
    variables = {name: value for name, value in os.environ.items() if not name.startswith("GOSSIP_")}
    begun = time.monotonic()
    done = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(f"FAILED {trial.__name__}\n{done.stdout}{done.stderr}", flush=True)
        return False
    print(f"ok {trial.__name__}: {time.monotonic() - begun:.1f} s", flush=True)
    return True


def run_inside(name: str) -> int:
    faulthandler.dump_traceback_later(SECONDS_MAX, exit=True)
    shell("ip link set lo up; mount -t tmpfs tmpfs /run")
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, max(4096, resource.getrlimit(resource.RLIMIT_NOFILE)[1])))
    next(trial for trial in (*TRIALS, *tools.TRIALS) if trial.__name__ == name)()
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("library", type=Path, help="the folder of libgossip.so")
    parser.add_argument("names", nargs="*", default=[""], help="run only the trials with one of these in their name")
    parser.add_argument("--tools", action="store_true")
    options = parser.parse_intermixed_args()
    chosen = tools.TRIALS if options.tools else TRIALS
    trials = [trial for trial in chosen if any(name in trial.__name__ for name in options.names)]
    if not trials:
        parser.error("no trial has such a name")
    programs = PROGRAMS + tools.PROGRAMS if options.tools else PROGRAMS
    if os.geteuid() != 0 or not all(map(shutil.which, programs)):
        print(f"SKIPPED traffic: needs root, {', '.join(programs)}")
        return 0
    probe = subprocess.run([*ALONE, "true"], capture_output=True, text=True, check=False)
    if probe.returncode != 0:
        print(f"SKIPPED traffic: needs namespaces: {probe.stderr.strip()}")
        return 0
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(AT_ONCE) as threads:
        compile_programs(options.library.resolve(), Path(folder))
        results = list(threads.map(partial(passes, Path(folder)), trials))
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(run_inside(sys.argv[2]) if sys.argv[1:2] == ["--inside"] else main())

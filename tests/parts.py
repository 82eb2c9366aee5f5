"""The jobs of each tier. CONTRIBUTING.md says how a test gets its tier."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace

from jobs import ROOT, TARGET, Job
from programs import CARGO, PYTHON, WORKSPACE, Program

PARTS = {
    "core": "the Rust library: protocol, simulator, port, runtime",
    "c": "the C and C++ interface, its programs and examples, also under sanitizers and valgrind",
    "python": "the Python package, the command and the agent; their types and their installation",
    "demo": "the demonstration, and the programs of the manual",
    "install": "the installed library, and the packages",
    "interop": "clusters with Go programs",
    "ffi": "other languages and servers that call the C interface",
    "compat": "programs of earlier releases, and a pool with the last one",
    "bench": "the programs, tables and pictures of the benchmarks",
    "project": "linters, advisories, other platforms, an ordinary user, and this runner",
}

# The usual duration in seconds of the Rust programs and their jobs that take long.
LONG = {
    "interop": 200,
    "tools": 150,
    "runtime": 70,
    "c_programs": 60,
    "sim": 50,
    "cpp_programs": 40,
    "promises": 30,
    "cpp_programs-slow": 400,
}

# The programs that simulate, and the most seeds that .ci/run gives one of their tests. `make test-release` gives all.
CI_SEEDS = {"sim": 1, "promises": 50, "links": 100, "publications": 50}
# The same for `make test`.
QUICK_SEEDS = {"sim": 1, "links": 20, "publications": 10}

# The long campaigns run three times as fast with these settings, and keep their debug assertions.
OPTIMISED = {
    "CARGO_TARGET_DIR": str(TARGET / "campaigns"),
    "CARGO_INCREMENTAL": "0",
    "CARGO_PROFILE_DEV_OPT_LEVEL": "3",
    "CARGO_PROFILE_DEV_LTO": "false",
    "CARGO_PROFILE_DEV_CODEGEN_UNITS": "1",
}

# The programs that run a second time with the code for macOS (`gossip_os::use_linux`), and their filters.
PORTABLE = {
    "gossip_core": ["net::"],
    "gossip_os": [],
    "node": [],
    "port": [],
    "runtime": ["events::", "membership::"],
    "process_backlog": [],
    "process_inherited_sockets": [],
    "table": [],
}

WORKERS = [PYTHON, "tests/workers/run.py", str(TARGET / "debug")]
TRAFFIC = [PYTHON, "tests/traffic/run.py", str(TARGET / "debug")]
CAMPAIGN = [PYTHON, "tests/workers/run_campaign.py", str(TARGET / "debug")]


def make(*words: str) -> list[str]:
    return ["make", "--no-print-directory", *words]


def python(step: str) -> list[str]:
    return ["sh", "tests/python.sh", step]


def rust(program: Program, suffix: str = "", arguments: Sequence[str] = (), **variables: str) -> Job:
    parts = {"gossip-ffi": "c", "tests/interop": "interop", "bench/rust": "bench"}
    part = parts.get(str(program.folder.relative_to(ROOT)), "core")
    # Tests with real sockets mostly wait, so their number doesn't depend on the cores.
    threads = {} if program.name in (*CI_SEEDS, "gossip_core", "protocol", "pair") else {"RUST_TEST_THREADS": "4"}
    environment = {"CARGO": CARGO, "GOSSIP_TEST_BUILT": "1", **threads, **variables}
    seconds = LONG.get(program.name, 1)
    job = Job(part, program.name + suffix, [program.path, *arguments], program.folder, environment, seconds)
    # Two runs of one program would use the same files.
    return replace(job, lane=program.name)


def ignored(program: Program, tier: str, suffix: str, **variables: str) -> Iterator[Job]:
    if names := program.ignored(tier):
        yield rust(program, suffix, ["--ignored", "--exact", *names], **variables)


def quick(programs: Sequence[Program]) -> Iterator[Job]:
    """The jobs of `make test`."""
    for program in programs:
        seeds = QUICK_SEEDS.get(program.name)
        job = rust(program, GOSSIP_SIM_SEEDS_AT_MOST=str(seeds)) if seeds else rust(program)
        # The simulator has no deadlines in real time, so it can use the time in which the other tests wait.
        yield replace(job, command=["nice", "-n", "10", *job.command]) if program.name == "sim" else job
    yield Job("python", "pytest", python("quick"), lane="pytest", seconds=100)
    yield Job("demo", "readme", make("--old-file=built", "demo", "readme"), seconds=30)
    yield Job("project", "runner", [PYTHON, "tests/test_runner.py"])


def with_prefix(job: Job) -> Job:
    """Starts a job of `make test` through the command with which .ci/run imitates a login."""
    return replace(job, command=[*shlex.split(os.environ.get("GOSSIP_TEST_QUICK_PREFIX", "")), *job.command])


def ci(programs: Sequence[Program], others: Sequence[Program]) -> Iterator[Job]:
    """What .ci/run adds to `make test`, which has run `programs` but not `others`."""
    for program in others:
        if program.name == "interop":
            # Go peers would miss their deadlines beside the simulator and the compilers.
            yield replace(rust(program), stage=1, lane="calm")
        elif program.name == "valgrind":
            # It uses all cores, and its programs could miss their deadlines beside other jobs.
            yield replace(rust(program), stage=2)
        elif program.name not in CI_SEEDS:
            yield rust(program)
    for program in (*programs, *others):
        seeds = {"GOSSIP_SIM_SEEDS_AT_MOST": "1"} if program.name == "sim" else {}
        for job in ignored(program, "ci", "-slow", **seeds):
            yield replace(job, background=program.name in CI_SEEDS, seconds=LONG.get(job.name, job.seconds))
        if most := CI_SEEDS.get(program.name):
            yield replace(rust(program, "-seeds", GOSSIP_SIM_SEEDS_AT_MOST=str(most)), background=True)
        if program.name in PORTABLE:
            yield replace(rust(program, "-portable", PORTABLE[program.name], GOSSIP_TEST_PORTABLE="1"), seconds=1)
    yield Job("python", "pytest-slow", python("slow"), lane="pytest", seconds=400)
    yield Job("compat", "former-python", [PYTHON, "tests/compat/former.py", "python"], lane="pytest")
    yield Job("compat", "former-c", [PYTHON, "tests/compat/former.py", "c"], seconds=30)
    yield Job("compat", "cpp-header", [PYTHON, "tests/compat/cpp_header.py"], seconds=30)
    yield Job("compat", "compat-checks", [PYTHON, "tests/compat/test_checks.py"])
    yield Job("compat", "former-build", [PYTHON, "tests/compat/release_build.py"], seconds=100)
    yield Job("demo", "make-run", [PYTHON, "tests/test_make_run.py"], seconds=10)
    yield Job("install", "optimise-tools", [PYTHON, "tests/test_optimise.py", "Tools"])
    yield Job("bench", "harness", [PYTHON, "bench/test_harness.py"])
    rows = "ROWS='retried 1.5' 'late of 30 s, same' 'visible: 3x of 8'"
    yield Job("bench", "overload", make("--old-file=built", "overload-table", rows))
    # It also compiles the Go packages, which would otherwise delay the second stage.
    yield Job("project", "lint", ["sh", "tests/lint.sh"], seconds=100)
    for job in _builds():
        yield replace(job, lane="cargo", seconds=100)
    for step in ("types", "reference"):
        yield Job("python", step, python(step), background=True)

    # The tests of the second stage mostly wait, which leaves CPU time for cargo. As a background job, it could hold its
    # locks for minutes.
    for job in _rust_checks():
        yield replace(job, command=["nice", "-n", "19", *job.command], stage=1, seconds=100)
    released = (ROOT / (os.environ.get("GOSSIP_RELEASED") or "../shared/released")).resolve()
    if os.environ.get("GOSSIP_RELEASED") or released.exists():
        script = ["sh", "tests/released.sh", str(released)]
        yield Job("compat", "released-rust", [*script, "rust"], seconds=300)
        yield Job("compat", "released", script, stage=1, seconds=300)
    else:
        yield Job("compat", "released", ["echo", "SKIPPED released: needs GOSSIP_RELEASED"], may_skip=True)
        # The released programs would have checked that the core builds without its features.
        bare = [CARGO, "check", "--locked", "-p", "gossip-core", "--no-default-features"]
        yield Job("core", "without-sockets", bare, stage=1, lane="cargo")
    yield Job("c", "rollout", [PYTHON, "tests/rollout/run.py", TARGET / "debug"], stage=1, lane="calm", seconds=30)
    yield Job("compat", "mixed-pool", [PYTHON, "tests/compat/mixed_pool.py"], stage=1, lane="calm", seconds=30)
    yield Job("compat", "mixed-workers", [PYTHON, "tests/compat/mixed_workers.py"], stage=1, seconds=10)
    # One of its trials needs the build of the last release.
    yield Job("compat", "workers", WORKERS, stage=1, lane="calm", seconds=60)
    # Its runs mostly wait.
    yield Job("compat", "campaign", CAMPAIGN, stage=1, seconds=110)
    # Its trials expect empty logs, and a server warns if other jobs keep it from running.
    yield Job("c", "traffic", TRAFFIC, stage=1, lane="calm", seconds=20)
    without = {"BENCH_WITHOUT": "foca,al8n,nats,redis,zeromq"}
    short = make("bench", "SHORT=1", "CASE=memory idle port headers publish rooms subscriptions workers mapredis")
    yield Job("bench", "benchmarks", short, environment=without, stage=1, lane="bench")
    yield Job("bench", "faults", make("faults", "SHORT=1"), stage=1, lane="bench")


def _builds() -> Iterator[Job]:
    """The jobs that use cargo's folder, where they would wait for each other's lock."""
    yield Job("demo", "first-steps", ["sh", "-ec", 'make built; exec "$0" tests/first_steps.py', PYTHON])
    yield Job("install", "installed", ["sh", "tests/install/run.sh"])
    yield Job("python", "package", python("package"))
    yield Job("core", "doctests", [CARGO, "test", "--locked", *WORKSPACE, "--doc"])


def _rust_checks() -> Iterator[Job]:
    yield Job("project", "clippy", make("lint-rust"), lane="cargo")
    documented = [f"--package=gossip-{name}" for name in ("core", "os", "ffi", "testing")]
    manual = [CARGO, "doc", "--locked", "--no-deps", "--quiet", *documented]
    yield Job("core", "rustdoc", manual, environment={"RUSTDOCFLAGS": "-D warnings"}, lane="cargo")
    # These share no dependency with the other builds, so they have their own folders.
    header = [CARGO, "test", "--locked", "--config=profile.dev.opt-level=0", "-p", "gossip-header"]
    yield Job("c", "gossip.h", [*header, f"--target-dir={TARGET}/header"], lane="apart")
    yield Job("core", "loom", make("loom"), lane="apart")


def together(quick_jobs: Sequence[Job], ci_jobs: Sequence[Job]) -> list[Job]:
    """The first two tiers as one. The seeds of a simulation in .ci/run include those of `make test`."""
    names = {job.name for job in ci_jobs}
    return [*(job for job in quick_jobs if f"{job.name}-seeds" not in names), *ci_jobs]


def release(programs: Sequence[Program]) -> Iterator[Job]:
    """What `make test-release` adds to .ci/run."""
    for program in programs:
        for job in ignored(program, "release", "-release"):
            yield replace(job, stage=1, lane="alone")
        if program.name in CI_SEEDS:
            yield rust(program, "-all-seeds")
        if program.name == "sim":
            yield from ignored(program, "ci", "-slow-seeds")
        if program.name == "interop":
            yield replace(rust(program, "-versions", GOSSIP_ALL_RELEASES="1"), stage=1, lane="alone")
    yield Job("python", "newest", python("newest"), seconds=100)
    yield Job("python", "free-threaded", python("free-threaded"), lane="cargo")
    kills = [PYTHON, "bindings/python/tests/process/killed_saves.py", "200"]
    yield Job("python", "killed-saves", kills, environment={"PYTHONPATH": "bindings/python/src"}, seconds=20)
    kills = [PYTHON, "bindings/python/tests/journal/killed_writers.py", "1000"]
    yield Job("python", "killed-writers", kills, environment={"PYTHONPATH": "bindings/python/src"}, seconds=100)
    yield Job("ffi", "languages", [PYTHON, "tests/ffi/ffi.py", TARGET / "debug/libgossip.so"], seconds=40)
    yield Job("ffi", "hosts", [PYTHON, "tests/hosts/run.py", TARGET / "debug"], lane="hosts")
    yield Job("ffi", "brokers", [PYTHON, "tests/hosts/brokers.py", TARGET / "debug"], lane="hosts")
    yield Job("install", "crates", ["sh", "tests/crates.sh"], lane="cargo")
    yield Job("install", "optimise", [PYTHON, "tests/test_optimise.py", "Profiles"])
    yield Job("install", "ctest", ["sh", "tests/install/run.sh", "programs"], lane="cargo")
    yield Job("project", "advisories", make("advisories"), needs=["cargo-deny"])
    # Each of these keeps all cores busy.
    for job in (
        Job("core", "fresh-seeds", make("promises", "SEEDS=10000", "FIRST=random"), environment=OPTIMISED),
        Job("core", "fresh-publications", make("publications", "SEEDS=2000", "FIRST=random"), environment=OPTIMISED),
        Job("project", "ordinary", [PYTHON, "tests/ordinary.py"], needs=["git", "ip", "setpriv"]),
        Job("core", "planted", make("planted"), environment=OPTIMISED),
        Job("bench", "overload-table", make("overload-table")),
        Job("compat", "workers-full", [*WORKERS, "--full"]),
        Job("compat", "fresh-campaign", [*CAMPAIGN, "--fresh", "40", "--at-once", "20"]),
        Job("c", "traffic-tools", [*TRAFFIC, "--tools"]),
        Job("compat", "former", make("test-compat")),
        Job("compat", "upgrade", make("test-upgrade")),
        Job("project", "platforms", [PYTHON, "tests/platforms.py"], may_skip=True),
        Job("core", "extra", make("test-extra")),
        Job("install", "dist", make("dist", "test-dist"), needs=["debootstrap", "systemd-nspawn"]),
        Job("c", "miri", make("miri"), needs=["cargo-miri"]),
        Job("core", "fuzzers", make("fuzz"), needs=["cargo-fuzz"]),
    ):
        yield replace(job, stage=1, lane="alone")

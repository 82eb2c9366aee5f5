"""The jobs of each tier, in the order in which they start. README.md in this folder says how a test gets its tier."""

import os
import shlex
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from rig.paths import ROOT, TARGET
from runner import programs as rust_programs
from runner.jobs import Job, Priority
from runner.programs import CARGO, WORKSPACE, Program

PYTHON = os.environ.get("PYTHON", sys.executable)

PARTS = {
    "core": "the Rust library: protocol, simulator, port, runtime",
    "c": "the C and C++ interface, its programs and examples, also under sanitizers and valgrind",
    "python": "the Python package, the command and the agent; their types and their installation",
    "demo": "the demonstration, the programs of the manual, and the site",
    "install": "the installed library, and the packages",
    "interop": "clusters with Go programs",
    "ffi": "other languages and servers that call the C interface",
    "compat": "the documented programs of the last release, and pools with its nodes",
    "bench": "the programs, tables and pictures of the benchmarks",
    "project": "linters, advisories, other platforms, an ordinary user, and this runner",
}

# What a job needs: the libraries and the command, the packages in target/venv, or all that cargo builds in target/debug.
LIBRARY = ["library"]
VENV = ["python-tools"]
BOTH = [*LIBRARY, *VENV]
ALL_PROGRAMS = ["all-test-programs"]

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
    # The simulator allocates so often that this saves almost a quarter of its time.
    "LD_PRELOAD": "libjemalloc.so.2",
}

MIRI = {"MIRIFLAGS": "-Zmiri-disable-isolation", "PROPTEST_CASES": "1", "CARGO_TARGET_DIR": str(TARGET / "miri")}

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

# The simulations read only Rust, with its manifests and scripts. All other jobs read the whole checkout.
# A pattern also matches in subfolders. One scenario of `links` checks a table in SECURITY.md.
RUST = ("*.rs", "*Cargo.toml", "Cargo.lock", ".cargo/*", "gossip-core/*", "tests/seeds.sh", "SECURITY.md")


def python(step: str, *words: str) -> list[str]:
    return ["sh", "tests/python.sh", step, *words]


def script(*words: str | Path) -> list[str | Path]:
    """With `faulthandler`, a script that hangs says where it was."""
    return [PYTHON, "-X", "faulthandler", *words]


def ctest(name: str, preset: str, *needs: str, **variables: str) -> Job:
    """The programs in C and C++ of one preset in CMakePresets.json."""
    return Job("c", name, ["sh", "tests/ctest.sh", preset], environment=variables, after=LIBRARY, needs=needs)


EXAMPLES = python("tests", "--confcutdir=tests/examples", "tests/examples")
WORKERS = python("tests", "tests/workers")
TRAFFIC = python("tests", "-n", "3", "tests/traffic")
CAMPAIGN = script("tests/workers/run_campaign.py", TARGET / "debug")


def catalogue(tiers: Sequence[str], built: Sequence[str]) -> tuple[list[Job], dict[str, list[Job]]]:
    """The builds, and the jobs of these tiers. Rust tests are missing until `built` names the build of their programs."""
    programs = rust_programs.built("quick") if "test-programs" in built else []
    others = rust_programs.built("all") if "all-test-programs" in built else []
    others = [program for program in others if program not in programs]
    jobs = {
        "quick": list(map(with_prefix, quick(programs))),
        "ci": list(ci(programs, others)),
        "release": list(release([*programs, *others])),
    }
    return list(builds(is_quick=set(tiers) == {"quick"})), {tier: jobs[tier] for tier in jobs if tier in tiers}


def builds(is_quick: bool) -> Iterator[Job]:
    yield Job("python", "python-tools", python("quick-tools" if is_quick else "tools"), is_build=True)
    listing = script("-m", "runner.programs")
    for job in (
        Job("core", "library", ["sh", "packaging/scripts/build.sh"]),
        Job("core", "test-programs", [*listing, "quick"], ROOT / "tests", after=LIBRARY),
        Job("core", "all-test-programs", [*listing, "all"], ROOT / "tests", after=["test-programs"]),
    ):
        yield replace(job, priority=Priority.LOW, lane="cargo", is_build=True)


def rust(program: Program, suffix: str = "", arguments: Sequence[str] = (), **variables: str) -> Job:
    parts = {"gossip-command": "python", "gossip-ffi": "c", "tests/interop": "interop", "bench/rust": "bench"}
    part = parts.get(str(program.folder.relative_to(ROOT)), "core")
    # Tests with real sockets mostly wait, so their number doesn't depend on the cores.
    threads = {} if program.name in (*CI_SEEDS, "gossip_core", "protocol", "pair") else {"RUST_TEST_THREADS": "4"}
    environment = {"CARGO": CARGO, "GOSSIP_TEST_BUILT": "1", **threads, **variables}
    # The simulator has no deadlines in real time, so it can use the time in which the other tests wait.
    priority = Priority.IDLE if program.name in CI_SEEDS else Priority.NORMAL
    command: list[str | Path] = [program.path, *arguments]
    # The runner knows a job by its name, and the command has a test program with the same name as one of the core's.
    name = f"command-{program.name.replace('gossip_command', 'units')}" if part == "python" else program.name
    # Two runs of one program would use the same files.
    return Job(part, name + suffix, command, program.folder, environment, priority, lane=name)


def ignored(program: Program, tier: str, suffix: str, **variables: str) -> Iterator[Job]:
    if names := program.ignored.get(tier):
        yield rust(program, suffix, ["--ignored", "--exact", *names], **variables)


def quick(programs: Sequence[Program]) -> Iterator[Job]:
    """The jobs of `make test`."""
    yield Job("python", "pytest", python("quick"), after=BOTH, lane="pytest")
    yield Job("demo", "readme", ["sh", "tests/pages/play.sh"], after=LIBRARY)
    # These programs mostly wait, so their number doesn't depend on the cores.
    yield ctest("ctest", "quick", CTEST_PARALLEL_LEVEL="4")
    yield Job("c", "examples", [*EXAMPLES, "-m", "not slow"], after=BOTH)
    for program in programs:
        seeds = QUICK_SEEDS.get(program.name)
        job = rust(program, GOSSIP_SIM_SEEDS_AT_MOST=str(seeds)) if seeds else rust(program)
        # The seeds of a simulation in .ci/run include these.
        yield replace(job, included_in=f"{job.name}-seeds") if seeds else job
    # These tests don't need the namespaces of tests/conftest.py.
    yield Job("project", "runner", python("tests", "--confcutdir=tests/runner", "tests/runner"), after=VENV)
    yield Job("project", "rig", python("tests", "--confcutdir=tests/rig", "tests/rig"), after=VENV)


def with_prefix(job: Job) -> Job:
    """Starts a job of `make test` through the command with which .ci/run imitates a login."""
    return replace(job, command=[*shlex.split(os.environ.get("GOSSIP_TEST_QUICK_PREFIX", "")), *job.command])


def ci(programs: Sequence[Program], others: Sequence[Program]) -> Iterator[Job]:
    """What .ci/run adds to `make test`, which has run `programs` but not `others`.

    The jobs that mostly wait, and those that they need, come first. The idle jobs use the CPU time in between.
    """
    yield Job("python", "pytest-slow", python("slow"), after=BOTH, lane="pytest")
    yield Job("python", "package", python("package"), after=[*ALL_PROGRAMS, *VENV])
    yield Job("compat", "former-build", script("tests/compat/release_build.py"), priority=Priority.LOW, after=LIBRARY)
    yield from _with_cargo()
    yield from _trials()
    yield from _rust_tests(programs, others)
    for job in (
        ctest("ctest-slow", "slow"),
        ctest("cpp17", "cpp17"),
        ctest("address-sanitizer", "address"),
        ctest("thread-sanitizer", "thread"),
        Job("c", "examples-slow", [*EXAMPLES, "-m", "slow"]),
    ):
        # If they started earlier, their compilers would delay the builds that most other jobs wait for.
        yield replace(job, after=[*ALL_PROGRAMS, *VENV])

    headers = python("tests", "tests/compat/test_cpp_header.py", "tests/compat/test_layout.py")
    documented = python("tests", "tests/compat/test_documented_names.py", "tests/compat/test_documented_programs.py")
    yield Job("compat", "documented", documented, after=[*ALL_PROGRAMS, *VENV, "former-build"])
    yield Job("compat", "cpp-header", headers, after=BOTH)
    yield Job("demo", "make-run", python("tests", "tests/test_make_run.py"), after=BOTH)
    yield Job("install", "optimise-tools", python("tests", "tests/test_optimise.py::TestTools"), after=VENV)
    yield Job("demo", "site-links", python("tests", "tests/test_website.py"), after=VENV)
    yield Job("bench", "harness", python("tests", "bench/test_harness.py"), after=VENV)
    # It also compiles the Go packages, which `interop` and the benchmarks then find in Go's cache.
    yield Job("project", "lint", ["sh", "tests/lint.sh"], priority=Priority.LOW, after=VENV)
    yield from (replace(job, priority=Priority.IDLE) for job in _without_deadlines())
    # It uses all cores, and its programs could miss their deadlines beside other jobs.
    yield replace(ctest("valgrind", "valgrind", "valgrind"), alone=True)


def _with_cargo() -> Iterator[Job]:
    """The jobs that use cargo's folder, where they would wait for each other's lock."""
    without = {"BENCH_WITHOUT": "foca,al8n,nats,redis,zeromq"}
    short = script(
        "bench/bench.py",
        "--short",
        *"memory idle port publish rooms chat subscriptions workers nodes mapredis command".split(),
    )
    for job in (
        Job(
            "demo",
            "first-steps",
            ["sh", "-ec", 'sh packaging/scripts/build.sh; exec "$0" tests/pages/first_steps.py', PYTHON],
        ),
        Job("install", "installed", ["sh", "tests/install/run.sh"]),
        Job("core", "doctests", [CARGO, "test", "--locked", *WORKSPACE, "--doc"]),
        Job("bench", "benchmarks", short, environment=without),
        Job("bench", "faults", script("bench/bench.py", "faults", "--short")),
    ):
        yield replace(job, after=[*ALL_PROGRAMS, *VENV], lane="cargo")


def _trials() -> Iterator[Job]:
    """Real processes, which mostly wait."""
    # These jobs wait for the last build. If they started earlier, the quick tests could miss their deadlines.
    with_release = [*ALL_PROGRAMS, *VENV, "former-build"]
    steps = sorted(str(file.relative_to(ROOT)) for file in ROOT.glob("tests/compat/test_upgrade_*.py"))
    upgrade_steps = python("tests", *steps, "-n", str(len(steps)), "--dist", "worksteal")
    for job in (
        Job("c", "traffic", TRAFFIC, after=BOTH),
        Job("c", "rollout", python("tests", "tests/rollout"), after=BOTH),
        Job("compat", "campaign", CAMPAIGN, after=with_release),
        Job("compat", "workers", [*WORKERS, "-n", "3"], after=with_release),
        Job(
            "compat",
            "mixed-pool",
            python("tests", "tests/compat/test_mixed_pool.py::TestMixedPool"),
            after=with_release,
        ),
        Job("compat", "mixed-workers", python("tests", "tests/compat/test_mixed_workers.py"), after=with_release),
        Job("compat", "mixed-command", python("tests", "tests/compat/test_mixed_command.py"), after=with_release),
        Job("compat", "upgrade-steps", upgrade_steps, after=with_release),
    ):
        yield replace(job, priority=Priority.HIGH)


def _rust_tests(programs: Sequence[Program], others: Sequence[Program]) -> Iterator[Job]:
    for program in others:
        if program.name == "interop":
            # Go peers would miss their deadlines beside the compilers.
            yield replace(rust(program), priority=Priority.HIGH)
    for program in (*programs, *others):
        if program in others and program.name not in (*CI_SEEDS, "interop"):
            yield rust(program)
        seeds = {"GOSSIP_SIM_SEEDS_AT_MOST": "1"} if program.name == "sim" else {}
        yield from ignored(program, "ci", "-slow", **seeds)
        if most := CI_SEEDS.get(program.name):
            yield rust(program, "-seeds", GOSSIP_SIM_SEEDS_AT_MOST=str(most))
        if program.name in PORTABLE:
            yield rust(program, "-portable", PORTABLE[program.name], GOSSIP_TEST_PORTABLE="1")


def _without_deadlines() -> Iterator[Job]:
    yield Job("project", "clippy", ["sh", "tests/lint.sh", "rust"], lane="cargo")
    documented = [f"--package=gossip-{name}" for name in ("os", "ffi", "testing")]
    manual = [CARGO, "doc", "--locked", "--no-deps", "--quiet", *documented]
    yield Job("core", "rustdoc", manual, environment={"RUSTDOCFLAGS": "-D warnings"}, lane="cargo")
    # It also checks the core's documentation.
    yield Job("demo", "site", ["sh", "packaging/website/build.sh"], after=BOTH, lane="cargo")
    # These share no dependency with the other builds, so they have their own folders.
    header = [CARGO, "test", "--locked", "--config=profile.dev.opt-level=0", "-p", "gossip-header"]
    yield Job("c", "gossip.h", [*header, f"--target-dir={TARGET}/header"])
    loom = [CARGO, "run", "--locked", "--quiet", f"--target-dir={TARGET}/loom"]
    yield Job("core", "loom", [*loom, "--manifest-path=gossip-core/loom/Cargo.toml"])
    yield Job("python", "types", python("types"), after=BOTH)
    # bench.py would build the library first, and wait for cargo's lock.
    rows = script("-m", "overload", "retried 1.5", "late of 30 s, same", "visible: 3x of 8")
    yield Job("bench", "overload", rows, environment={"PYTHONPATH": "bench:bindings/python/src"}, after=LIBRARY)


def release(programs: Sequence[Program]) -> Iterator[Job]:
    """What `make test-release` adds to .ci/run. The packages come last, because mending a bug would make them stale."""
    first = [*_fresh_seeds(), *_simulations(programs), *_cheap()]
    for job in (*first, *(replace(job, alone=True) for job in _expensive(programs))):
        yield replace(job, after=[*ALL_PROGRAMS, *VENV], is_reusable=True)


def _fresh_seeds() -> Iterator[Job]:
    for job in (
        Job("core", "fresh-seeds", ["sh", "tests/seeds.sh", "promises", "10000", "random"]),
        Job("core", "fresh-publications", ["sh", "tests/seeds.sh", "publications", "2000", "random"]),
    ):
        yield replace(job, environment=OPTIMISED, priority=Priority.LOW, lane="campaigns", reads=RUST)


def _simulations(programs: Sequence[Program]) -> Iterator[Job]:
    """These have no deadlines in real time, so they use the CPU time that the other jobs leave."""
    jobs = [Job("core", "planted", script("gossip-core/tests/promises/planted/run.py"))]
    for program in programs:
        if program.name not in CI_SEEDS:
            continue
        command = [CARGO, "test", "--locked", "-p", "gossip-core", "--test", program.name]
        jobs.append(Job("core", f"{program.name}-all-seeds", command))
        # .ci/run gives the slow tests of the campaigns all their seeds.
        suffixes = {"ci": "slow-seeds", "release": "release"} if program.name == "sim" else {"release": "release"}
        for tier, suffix in suffixes.items():
            if names := program.ignored.get(tier):
                jobs.append(Job("core", f"{program.name}-{suffix}", [*command, "--", "--ignored", "--exact", *names]))
    for job in jobs:
        yield replace(job, environment=OPTIMISED, priority=Priority.IDLE, reads=RUST)


def _cheap() -> Iterator[Job]:
    # The database of advisories is an input too, so a result lasts for one day.
    today = {"TODAY": time.strftime("%Y-%m-%d")}
    advisories = [CARGO, "deny", "--locked", "--workspace", "check", "advisories"]
    yield Job("project", "advisories", advisories, environment=today, needs=["cargo-deny"])
    package = {"PYTHONPATH": "bindings/python/src:tests"}
    kills = script("bindings/python/tests/process/killed_saves.py", "200")
    yield Job("python", "killed-saves", kills, environment=package)
    kills = script("bindings/python/tests/journal/killed_writers.py", "1000")
    yield Job("python", "killed-writers", kills, environment=package)
    yield Job("ffi", "languages", python("tests", "tests/ffi"))
    yield Job("ffi", "hosts", python("tests", "tests/hosts"))
    yield Job("install", "optimise", python("tests", "tests/test_optimise.py::TestProfiles"))
    yield Job("python", "free-threaded", python("free-threaded"), lane="cargo")
    yield Job("install", "crates", ["sh", "tests/crates.sh"], lane="cargo")
    yield ctest("clang", "clang", "clang++")


def _expensive(programs: Sequence[Program]) -> Iterator[Job]:
    """Each of these keeps all cores busy, or has deadlines that it would miss beside such a job."""
    yield Job("compat", "fresh-campaign", [*CAMPAIGN, "--fresh", "40", "--at-once", "20"])
    yield Job("compat", "fresh-shapes", [*CAMPAIGN, "--shapes", "40", "--at-once", "20"])
    yield Job("compat", "workers-full", [*WORKERS, "-n", "2", "--full"])
    yield Job("c", "traffic-tools", [*TRAFFIC, "--tools"])
    yield Job("python", "package-command", python("package", "all"))
    for program in programs:
        if program.name not in CI_SEEDS:
            yield from ignored(program, "release", "-release")
        if program.name == "interop":
            yield rust(program, "-versions", GOSSIP_ALL_RELEASES="1")
    yield Job("bench", "overload-table", script("bench/bench.py", "overload"))
    yield Job("compat", "long-absence", python("tests", "tests/compat/test_mixed_pool.py::TestLongAbsence"))
    yield Job("compat", "former", ["sh", "tests/interop/former/run.sh"])
    yield Job("compat", "upgrade", ["sh", "tests/rollout/upgrade.sh"])
    miri = [CARGO, "+nightly", "miri", "test", "--locked", "-p", "gossip-ffi", "--lib", "--test", "fuzz"]
    # The second test searches the text of the headers, which takes Miri many minutes.
    too_slow = ["--skip=any_size_of_a_delegate", "--skip=a_callback_and_a_row_in_the_manual"]
    yield Job("c", "miri", [*miri, "--", *too_slow], environment=MIRI, needs=["cargo-miri"])
    yield Job("core", "fuzzers", ["sh", "gossip-core/fuzz/run.sh"], needs=["cargo-fuzz"])
    yield Job("project", "ordinary", script("tests/ordinary.py"), needs=["git", "ip", "setpriv"])
    yield Job("project", "platforms", script("tests/platforms.py"), may_skip=True)
    with_tonic = [
        CARGO,
        "test",
        "--quiet",
        "--locked",
        "-p",
        "gossip-python",
        "-p",
        "gossip-examples",
        "--features=grpc",
    ]
    yield Job("core", "grpc-example", [*with_tonic, "--test", "grpc"])
    yield Job("core", "extra", ["sh", "tests/install/release.sh"])
    dist: list[str | Path] = [
        "sh",
        "-ec",
        '"$0" packaging/dist.py "$1"; exec sh packaging/try.sh',
        PYTHON,
        TARGET / "dist",
    ]
    yield Job("install", "dist", dist, needs=["debootstrap", "systemd-nspawn"])

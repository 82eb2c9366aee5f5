#!/usr/bin/env python3
"""Builds for other platforms with the oldest supported Rust, runs the tests under qemu, and prints one table.

Nothing can run for macOS, so it is only compiled; .ci/run tests its code paths on Linux. The platform `native` is only
compiled too, but with all crates, tests and features. The output of each program is in target/tests.
"""

import argparse
import os
import platform
import shlex
import shutil
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "packaging"))

import contents
import emulator
import toolchain
from rig.paths import ROOT, TARGET
from runner.counts import Count
from runner.jobs import Job, Result
from runner.keeper import Keeper, end_quietly_on_signals
from runner.launch import Launcher
from runner.programs import cargo
from runner.schedule import Room
from runner.session import run_all
from toolchain import MACS, TARGETS, Target

BUILD = TARGET / "platforms"
PLATFORMS = ("native", "arm64", "arm32", "x86-64-musl", "arm64-musl", "macos")
SUITES = ("core", "manual", "c", "python")
PACKAGES = ["--locked", "-p", "gossip-core", "-p", "gossip-os", "-p", "gossip-ffi", "-p", "gossip-python"]

# The tests of the compiled module. The others need packages with binaries, or test code that is pure Python.
BINDING_TESTS = (
    *("api/test_config.py", "api/test_events.py", "api/test_membership.py", "api/test_messages.py"),
    *("servers/test_listeners.py", "servers/test_port.py"),
)

# Unoptimised code under qemu is about a hundred times slower, so the tests of load, deadlines and large simulations stay
# with `make test`. These are the core's test programs that run here, with their filters.
CORE_TESTS = {
    "gossip_core": [
        *("base::", "mux::", "net::", "swim::tests::scenarios::", "wire::"),
        *("--skip=wire::lzw::", "--skip=nothing_unpacks_to_more", "--skip=net::wait::monitor::"),
    ],
    "gossip_os": [],
    "node": [],
    "table": [],
    "port": [],
    "protocol": ["golden::", "acknowledged::", "broadcast_queue::", "pool_config::", "routing::"],
    "runtime": ["addresses::", "config::", "membership::"],
    "process_inherited_sockets": [],
}


def environment(triple: str) -> dict[str, str]:
    """The variables with which cargo builds for a target."""
    rust = toolchain.oldest_rust(triple)
    version = toolchain.output(rust / "rustc", "--version").split()[1]
    if version != toolchain.OLDEST_RELEASE:
        sys.exit(f"{rust} has Rust {version}, but Cargo.toml declares {toolchain.OLDEST_RUST}")
    tools = [str(rust)]
    key = triple.upper().replace("-", "_")
    variables = {"CARGO_TARGET_DIR": str(BUILD), "CARGO_PROFILE_DEV_OPT_LEVEL": "0", "CARGO_PROFILE_DEV_DEBUG": "0"}
    variables |= {"CARGO_INCREMENTAL": "0", "PYO3_BUILD_EXTENSION_MODULE": "1"}
    # A user's own RUSTC or build.rustc would take precedence over the PATH.
    variables["RUSTC"] = str(rust / "rustc")
    if triple in MACS:
        # ring compiles C even for `cargo check`. It needs no headers from Apple except one, which may be empty.
        (BUILD / "TargetConditionals.h").touch()
        flags = f"-O0 -ffreestanding -nostdlibinc -DRING_CORE_NOSTDLIBINC -w -I{BUILD}"
        variables |= {"TARGET_CC": toolchain.need("clang", "clang"), "TARGET_CFLAGS": flags}
    elif (target := toolchain.BY_TRIPLE[triple]).is_musl:
        tools.append(str(toolchain.zig()))
        wrapper = BUILD / f"{target.gnu}-cc"
        wrapper.write_text(f'#!/bin/sh\nexec cargo-zigbuild zig cc -- -fno-sanitize=all -target {target.gnu} "$@"\n')
        wrapper.chmod(0o755)
        variables |= {f"CARGO_TARGET_{key}_LINKER": str(wrapper), "TARGET_CC": str(wrapper)}
        variables[f"CARGO_TARGET_{key}_RUSTFLAGS"] = "-Ctarget-feature=-crt-static"
    elif target.is_emulated:
        # Not for this machine: cargo would then build the macros, which all targets share, and their users again.
        variables[f"CARGO_TARGET_{key}_LINKER"] = target.compiler()[0]
    return variables | {"PATH": os.pathsep.join([*tools, os.environ["PATH"]])}


def build(target: Target) -> Iterator[Job]:
    """Builds the libraries, and yields the tests of the core."""
    tests = [f"--test={name}" for name in CORE_TESTS if not name.startswith("gossip_")]
    flags = [*PACKAGES, "--lib", *tests, "--target", target.triple]
    with patch.dict(os.environ, environment(target.triple)):
        cargo("build", *flags)
        programs = {program.name: program for program in cargo("test", "--no-run", *flags)}
    for name, filters in CORE_TESTS.items():
        yield Job("core", name, [programs[name].path, *filters], programs[name].folder)


def skip(suite: str, name: str, reason: str) -> Job:
    """A job that counts as one skipped test."""
    return Job(suite, name, ["echo", f"SKIPPED {name}: {reason}"])


def c_job(target: Target, library: Path) -> Job:
    """The test programs in C and C++. CMake names those that their marks exclude here."""
    conditions = ["old-compiler", *(["qemu"] if target.is_emulated else []), *(["musl"] if target.is_musl else [])]
    folder, cores = library / "ctest", str(os.cpu_count() or 1)
    options = [f"-DGOSSIP_LIBRARY_DIR={library}", f"-DGOSSIP_TEST_WITH={';'.join(conditions)}"]
    options += [f"-DCMAKE_C_COMPILER={';'.join(target.c23_compiler())}"]
    options += [f"-DCMAKE_CXX_COMPILER={';'.join(target.compiler(cpp=True))}", "-DCMAKE_CXX_STANDARD=17"]
    steps: list[list[str | Path]] = [
        ["cmake", "--fresh", "-S", "tests", "-B", folder, *options],
        ["cmake", "--build", folder, "--parallel", cores],
        ["ctest", "--test-dir", folder, "--parallel", cores, "--output-on-failure", "--no-tests=error"],
    ]
    command = ["sh", "-c", " && ".join(shlex.join(map(str, step)) for step in steps)]
    return Job("c", "ctest", command, alone=True)


def compiler(target: Target, cpp: bool) -> list[str]:
    command = [*target.compiler(cpp=True), "-std=c++17"] if cpp else [*target.c23_compiler(), "-std=c23"]
    return [*command, f"-I{ROOT / 'include'}"]


def link(library: Path) -> list[str]:
    return [f"-L{library}", "-lgossip", f"-Wl,-rpath,{library}", "-pthread"]


def python_jobs(target: Target, library: Path) -> Iterator[Job]:
    """The first programs of the manual and the tests of the binding, run by the target's Python."""
    package_here = ROOT / "bindings/python/src"
    flags = [*compiler(target, False), "--", *compiler(target, True), "--", *link(library)]
    first = ["tests/pages/readme.py", *flags]
    if not (home := emulator.current_python(target)):
        # The programs in C and C++ are still the target's.
        yield Job("manual", "first", [sys.executable, *first], environment={"PYTHONPATH": str(package_here)})
        yield skip("python", "binding", f"there is no Python {emulator.PYTHON} for this platform")
        return
    package = library / "python"
    shutil.rmtree(package, ignore_errors=True)
    shutil.copytree(package_here, package, ignore=shutil.ignore_patterns("*.so", "__pycache__"))
    shutil.copy(library / "lib_core.so", package / "gossip/_core.abi3.so")
    python = home / "bin/python3"
    yield Job("manual", "first", [python, *first], environment={"PYTHONPATH": str(package)})
    # pytest is pure Python, so the copy for the local machine works.
    path = os.pathsep.join(map(str, [package, ROOT / "tests", *TARGET.glob("venv/lib/*/site-packages")]))
    variables = {"PYTHONPATH": path, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    files = [f"tests/{name}" for name in BINDING_TESTS]
    pytest = ["-m", "pytest", "-q", "--assert=plain", "-o", "pythonpath=", "-k", "not uvloop", *files]
    yield skip("python", "uvloop", "the installed copy is compiled for the local machine")
    yield Job("python", "binding", [python, *pytest], ROOT / "bindings/python", variables)


def test_linux(name: str, suites: list[str]) -> list[Result]:
    """Builds for one platform and runs its tests."""
    target = TARGETS[name]
    jobs = list(build(target))
    library = BUILD / target.triple / "debug"
    soname = library / f"libgossip.so.{contents.version().rpartition('.')[0]}"
    soname.unlink(missing_ok=True)
    soname.symlink_to("libgossip.so")

    if "core" in suites:
        print(f"{name}: SKIPPED the core's tests that CORE_TESTS doesn't select: too slow without optimisation")
    if "c" in suites:
        jobs.append(c_job(target, library))
    if "manual" in suites or "python" in suites:
        jobs += python_jobs(target, library)
    variables = {"PROPTEST_CASES": "8", "RUST_TEST_THREADS": "2"}
    if target.is_emulated:
        # The deadlines assume native speed, so an emulated test gets a core for itself.
        variables |= {
            "RUST_TEST_THREADS": "1",
            "GOSSIP_TEST_EMULATOR": "1",
            "QEMU_LD_PREFIX": str(emulator.root(target)),
        }
    elif target.is_musl:
        toolchain.need(f"/lib/ld-musl-{target.qemu}.so.1", "musl")
    with patch.dict(os.environ, variables):
        return run([replace(job, name=f"{name}-{job.name}") for job in jobs if job.part in suites])


def run(jobs: Sequence[Job]) -> list[Result]:
    with closing(Keeper()) as keeper:
        room = Room(with_deadlines=os.cpu_count() or 1, others=1)
        return run_all(lambda _: jobs, Launcher(TARGET / "tests", keeper), room, lambda _: None)


def check_native() -> Iterator[Job]:
    """Type-checks the whole workspace for this machine."""
    variables = environment(f"{platform.machine()}-unknown-linux-gnu")
    command = ["cargo", "check", "--locked", "--workspace", "--all-targets", "--all-features"]
    yield Job("build", "native", command, environment=variables, lane="cargo")


def check_macos() -> Iterator[Job]:
    """Type-checks the libraries for both processors."""
    for triple in MACS:
        command = ["cargo", "check", *PACKAGES, "--target", triple]
        yield Job("build", triple, command, environment=environment(triple), lane="cargo")


def cell(results: list[Result]) -> str:
    failed = sum(result.status != 0 for result in results)
    return (
        f"{failed} FAILED" if failed else f"{sum(result.count.passed for result in results)} passed" if results else "-"
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("platforms", nargs="*", default=PLATFORMS, help=", ".join(PLATFORMS))
    parser.add_argument("--suite", action="append", choices=SUITES, help="run only this suite")
    parser.add_argument("--build-only", action="store_true", help="install and build, but run no test")
    options = parser.parse_args()
    if unknown := set(options.platforms) - set(PLATFORMS):
        parser.error(f"unknown platform {min(unknown)}; choose from {', '.join(PLATFORMS)}")
    emulator.enable(TARGETS[name] for name in options.platforms if name in TARGETS)
    os.chdir(ROOT)
    end_quietly_on_signals()
    for folder in (BUILD, TARGET / "tests"):
        folder.mkdir(parents=True, exist_ok=True)
    suites = [] if options.build_only else options.suite or list(SUITES)
    if "python" in suites and not (TARGET / "venv/bin/pytest").exists():
        toolchain.output("sh", "tests/python.sh", "tools")

    table = [["platform", "build", *SUITES, "time"]]
    total = Count()
    checks = {"native": check_native, "macos": check_macos}
    for name in options.platforms:
        begun = time.monotonic()
        results = run(list(checks[name]())) if name in checks else test_linux(name, suites)
        total = sum((result.count for result in results), total)
        built = "FAILED" if any(result.status and result.job.part == "build" for result in results) else "ok"
        cells = [cell([result for result in results if result.job.part == suite]) for suite in SUITES]
        table.append([name, built, *cells, f"{time.monotonic() - begun:.0f} s"])
    print(f"\nRust {toolchain.OLDEST_RELEASE}")
    for row in table:
        print("".join(f"{text:14}" for text in row).rstrip())
    print(total)
    return int(total.failed > 0)


if __name__ == "__main__":
    sys.exit(main())

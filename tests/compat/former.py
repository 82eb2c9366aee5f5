#!/usr/bin/env python3
"""Runs the tests of the last release, as they were then, with today's library.

A test is left out if it and its helpers are unchanged, because it then runs among today's tests.
exceptions.txt lists the tests that may fail.
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from changes import PACKAGE, TESTS, Changes, read, tests_in
from history import RELEASE, ROOT, TARGET, extract, require
from rig.compiling import link_flags

# Every source in these folders and their subfolders runs, except for plugin.c, which host.c loads.
PROGRAMS = ("tests/c/**/*", "tests/cpp/**/*", "tests/loops/**/*")
# These need peers or input, so they are only compiled and linked.
EXAMPLES = ("examples/c/*", "examples/cpp/*", "tests/demo/*", "tests/install/consumer/*", "tests/rollout/*")
FLAGS = {
    "host.c": ["-rdynamic"],
    "http_server.c": ["-lmicrohttpd"],
    "libuv.c": ["-luv"],
    "microhttpd.c": ["-lmicrohttpd"],
    "plain.cpp": ["-fno-exceptions", "-fno-rtti"],
}
# allocations.c fails if the node's thread runs between too many of its publications. Today's copy prevents that itself.
WITHOUT_PREEMPTION = ("allocations.c",)
ADVICE = "A test that fails here shows a broken program. CONTRIBUTING.md, 'Compatibility', says what to do."


def exceptions(text: str) -> list[str]:
    """The names in a list of exceptions."""
    names = []
    for paragraph in re.split(r"\n\s*\n", text.strip()):
        listed = [line.strip() for line in paragraph.splitlines() if not line.startswith("#")]
        if listed and not paragraph.startswith("#"):
            sys.exit(f"exceptions.txt gives no reason for {listed[0]}")
        names += listed
    return names


def exists(name: str, tree: Path) -> bool:
    file, _, test = name.partition("[")[0].partition("::")
    return (tree / file).is_file() and (not test or f" {test}(" in read(tree / file))


def run_python(tree: Path, excepted: list[str], options: argparse.Namespace) -> int:
    changes, chosen = Changes(tree, ROOT), list[str]()
    for path in sorted((tree / TESTS).rglob("test_*.py")):
        module = path.relative_to(tree)
        if str(module) not in excepted:
            names = list(tests_in(read(path))) if options.all else changes.python_tests(module)
            chosen += [f"{module}::{name}" for name in names]
    chosen = [name for name in chosen if name not in excepted and re.search(options.only, name)]
    if options.list or not chosen:
        print("\n".join(chosen) or "0 passed: no released test has changed")
        return 0

    # The tests find the package and the headers by their own path. docs/ and examples/ stay those of the release.
    for folder in (PACKAGE / "src", Path("include")):
        shutil.rmtree(tree / folder)
        (tree / folder).symlink_to(ROOT / folder)
    shutil.copy(ROOT / "Cargo.toml", tree)
    plugin = Path(shutil.copy(Path(__file__).with_name("released_races.py"), tree / PACKAGE))
    # For exceptions that name one parameter of a test.
    left_out = tree / "left-out.txt"
    left_out.write_text("\n".join(name.removeprefix(f"{PACKAGE}/") for name in excepted))
    workers = ["-n", "4", "--dist", "worksteal"] if len(chosen) > 20 else []
    pytest = [str(TARGET / "venv/bin/python"), "-m", "pytest", "-q", "-p", plugin.stem, *workers, f"--rest={left_out}"]
    command = [*pytest, *(name.removeprefix(f"{PACKAGE}/") for name in chosen)]
    print(ADVICE, flush=True)
    return subprocess.call(command, cwd=tree / PACKAGE, env={**os.environ, "CARGO_TARGET_DIR": str(TARGET)})


def prefix(source: Path) -> list[str]:
    """The command that gives a released test the order of events which it assumes."""
    if source.name not in WITHOUT_PREEMPTION:
        return []
    return ["chrt", "--batch", "0", "taskset", "--cpu-list", str(min(os.sched_getaffinity(0)))]


def passes(source: Path, include: Path, library: list[str], *, is_test: bool) -> bool:
    """Compiles a program with the headers in `include`, and runs it if it is a test."""
    program = source.with_suffix("")
    compiler = ["cc", "-std=c11"] if source.suffix == ".c" else ["c++", "-std=c++17"]
    commands: list[list[str | Path]] = []
    arguments: list[str | Path] = []
    if source.name == "loading.c":
        arguments, library = [library[0]], []
    elif source.name == "empty_root.c":
        arguments, library = [source.with_suffix(".root")], ["-static", str(TARGET / "debug/libgossip.a"), "-lm"]
        commands.append(["mkdir", "-p", *arguments])
    elif source.name == "host.c":
        arguments = [source.with_name("plugin.so")]
        commands.append(["cc", "-shared", "-fPIC", source.with_name("plugin.c"), "-o", *arguments])
    commands.append([*compiler, "-I", include, source, "-o", program, *library, "-ldl", *FLAGS.get(source.name, [])])
    if is_test:
        commands.append([*prefix(source), program, *arguments])
    for command in commands:
        ended = subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=600, check=False)
        if ended.returncode:
            print(f"{ended.stdout}{ended.stderr}{command[0]} ended with status {ended.returncode}")
            return False
    return True


def sources(tree: Path, patterns: tuple[str, ...]) -> list[Path]:
    found = (path.relative_to(tree) for pattern in patterns for path in tree.glob(pattern))
    return sorted(path for path in found if path.suffix in (".c", ".cpp") and path.name != "plugin.c")


def run_c(tree: Path, excepted: list[str], options: argparse.Namespace) -> int:
    changes, chosen = Changes(tree, ROOT), []
    tests = sources(tree, PROGRAMS)
    for source in tests + sources(tree, EXAMPLES):
        files = [source, source.with_name("plugin.c")] if source.name == "host.c" else [source]
        is_wanted = str(source) not in excepted and re.search(options.only, str(source))
        if is_wanted and (options.all or changes.affect(*files)):
            chosen.append(source)
    if options.list or not chosen:
        print("\n".join(map(str, chosen)) or "0 passed: no released test has changed")
        return 0

    for file, _, test in (name.partition("::") for name in excepted):
        if Path(file) in chosen:
            # `main` calls each test in a line of its own.
            (tree / file).write_text(re.sub(rf"(?m)^    {test}\(.*\);$", "", read(tree / file)))
    library, results = link_flags(tree), []
    for source in chosen:
        # Users compile their programs again, or only replace the library.
        for headers, root in (("today's", ROOT), ("its own", tree)):
            results.append(passes(tree / source, root / "include", library, is_test=source in tests))
            print(f"{'ok' if results[-1] else 'FAILED':<7}{source}, with {headers} headers", flush=True)
    if not all(results):
        print(ADVICE)
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return int(not all(results))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("language", choices=("c", "python"), help="c includes C++; python, asyncio and the agent")
    parser.add_argument("--release", default=RELEASE, help="a tag or commit (default: %(default)s, from the Makefile)")
    parser.add_argument("--all", action="store_true", help="also run the unchanged tests")
    parser.add_argument("--only", default="", metavar="REGEX", help="only tests whose path or name matches")
    parser.add_argument("--list", action="store_true", help="list the tests without running them")
    options = parser.parse_args()
    require(options.release)
    tree = extract(options.release, options.language)
    excepted = exceptions(Path(__file__).with_name("exceptions.txt").read_text())
    if options.release == RELEASE and (unknown := [name for name in excepted if not exists(name, tree)]):
        sys.exit(f"exceptions.txt names tests that {RELEASE} does not have: {', '.join(unknown)}")
    return (run_c if options.language == "c" else run_python)(tree, excepted, options)


if __name__ == "__main__":
    sys.exit(main())

"""The programs in the last release's README, manual and examples compile, and run with today's library."""

import json
import os
import re
import shlex
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import fragments
import gossip
import programs
import pytest
import tutorial
from breaks import assert_intended
from example_runs import NOT_RUN, RUNS, SEED_PORT
from programs import pages_of
from rig.commands import run
from rig.compiling import compile_c, link_flags
from rig.paths import ROOT, TARGET
from rig.process import Process
from rig.sandbox import Sandbox
from runner.programs import CARGO
from terminal import allow_ctrl_c, new_host

Build = Callable[[Path], list[str | Path]]

# What the fragments in C++ take for granted.
BEFORE_FRAGMENTS = """#include <gossip/gossip.hpp>
#include <iostream>
using namespace std::chrono_literals;
void fragments(gossip::node &node, gossip::pool &pool, gossip::texts &seeds)
"""
# The pkg-config modules of other libraries that an example needs.
MODULES = {"http_server.c": "libmicrohttpd", "echo.cpp": "grpc++"}


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    """Some systems run no programs from /tmp."""
    with tempfile.TemporaryDirectory(dir=TARGET) as name:
        yield Path(name)


@pytest.fixture(scope="module")
def build(folder: Path, released_files: Path) -> Build:
    """A function that compiles a file in any language, and returns the command that runs it."""
    link = link_flags(folder)
    # With the packages of `make built`, cargo reuses that build of the core.
    packages = [f"--package=gossip-{name}" for name in ("ffi", "python", "examples")]
    listed = run(CARGO, "build", "--locked", *packages, "--examples", "--message-format=json", cwd=ROOT, seconds=None)
    crates = {
        message["target"]["name"]: file
        for message in map(json.loads, listed.splitlines())
        for file in message.get("filenames", ())
        if file.endswith(".rlib")
    }
    # Cargo keeps each crate in a folder of its own.
    searched = [f"-Ldependency={out}" for out in TARGET.glob("debug/build/*/*/out")]

    def build(source: Path) -> list[str | Path]:
        program = Path(tempfile.mkdtemp(dir=folder), source.stem)
        if source.suffix == ".py":
            return [sys.executable, "-u", source]
        if source.suffix == ".rs":
            used = crates.keys() & set(re.findall(r"(\w+)::", source.read_text("utf-8")))
            externs = [f"--extern={name}={crates[name]}" for name in used]
            run("rustc", "--edition=2024", *searched, *externs, source, "-o", program)
            return [program]
        module = MODULES.get(source.name)
        others = run("pkg-config", "--cflags", "--libs", module).split() if module else []
        standard = dialects_of(released_files)[source.suffix]
        standard = standard if source.suffix == ".cpp" else standard.replace("=c", "=gnu")
        return [compile_c(source, program, standard, *link, *others, is_strict=False)]

    return build


def check_each(tree: Path, files: Iterable[Path], check: Callable[[Path], object], at_once: int = 2) -> None:
    allow_ctrl_c()
    with ThreadPoolExecutor(at_once) as threads:
        results = {str(file.relative_to(tree)): threads.submit(check, file) for file in files}
    assert results
    assert_intended({name: repr(error) for name, result in results.items() if (error := result.exception())})


def has_folders(tree: Path) -> bool:
    """The manual of 0.2.0 has none."""
    return (tree / "docs/start").is_dir()


def dialects_of(tree: Path) -> dict[str, str]:
    return programs.DIALECTS if has_folders(tree) else {".c": "-std=c99", ".cpp": "-std=c++17"}


def environment() -> dict[str, str]:
    return new_host() | {"PYTHONPATH": str(ROOT / "bindings/python/src")}


def test_the_terminal_sessions_of_the_pages(released_files: Path, folder: Path) -> None:
    (buffering := folder / "buffering.c").write_text(programs.LINE_BUFFERED, "utf-8")
    flags = [str(buffering), *link_flags(folder)]
    counts: list[int] = []
    dialects = dialects_of(released_files)
    check_each(
        released_files, pages_of(released_files), lambda it: counts.append(programs.check(it, flags, dialects)), 4
    )
    assert sum(counts) > 10


def test_the_tutorial(released_files: Path, build: Build, monkeypatch: pytest.MonkeyPatch) -> None:
    shown = tutorial.programs_of(released_files)

    def follow(_: Path) -> None:
        commands = []
        for language, (page, text) in shown.items():
            (source := page.with_name(tutorial.FILES[language])).write_text(text, "utf-8")
            commands.append(list(map(str, build(source))))
        for first, second in (commands, reversed(commands)):
            with ExitStack() as stack:
                tutorial.follow(first, second, stack)

    monkeypatch.setenv("PYTHONPATH", environment()["PYTHONPATH"])
    # The programs run together, so a break of either is listed under the page for C.
    check_each(released_files, [shown["c"][0]], follow)


def test_the_other_programs_of_the_pages(released_files: Path, build: Build, monkeypatch: pytest.MonkeyPatch) -> None:
    """These end by themselves, at the end of their input."""
    patterns = {
        ".py": r"<!-- tested -->\n```python\n(.*?)```",
        ".cpp": r"<!-- tested: cpp -->\n```cpp\n(.*?)```",
        ".rs": r"```rust\n(.*?)```",
    }
    seen = set()

    def check(page: Path) -> None:
        text = page.read_text("utf-8")
        for suffix, pattern in patterns.items():
            for block in re.findall(pattern, text, re.DOTALL):
                seen.add(suffix)
                (source := page.with_name(f"program_of_{page.stem.replace('-', '_')}{suffix}")).write_text(
                    block, "utf-8"
                )
                run(*build(source), env=environment(), cwd=page.parent)
        if fragments.check(text, has_folders(released_files)):
            seen.add("fragment")
        for block in re.findall(r"(?<!-->\n)```cpp\n(.*?)```", text, re.DOTALL):
            # The fragment for asio is a function of its own.
            if "async_wait" not in block:
                (source := page.with_suffix(".cpp")).write_text(f"{BEFORE_FRAGMENTS}{{\n{block}}}\n", "utf-8")
                compile_c(
                    source,
                    source.with_suffix(".o"),
                    dialects_of(released_files)[".cpp"],
                    "-fsyntax-only",
                    is_strict=False,
                )

    for name in [name for name in os.environ if name.startswith("GOSSIP_")]:
        monkeypatch.delenv(name)
    # The blocks of the guides redirect this process's output, so only one page runs at a time.
    check_each(released_files, pages_of(released_files), check, at_once=1)
    assert seen == {*patterns, "fragment"}


def test_the_examples(released_files: Path, build: Build, sandbox: Sandbox) -> None:
    examples = released_files / "examples"
    sources = [file for language in ("c", "cpp", "python", "rust") for file in (examples / language).rglob("*.*")]
    names = {str(file.relative_to(examples)) for file in sources if file.suffix in (".c", ".cpp", ".py", ".rs")}
    assert names == RUNS.keys() | NOT_RUN, "example_runs.py must list the examples of the release"

    def check(source: Path) -> None:
        line, expected = RUNS[str(source.relative_to(examples))]
        program, variables = build(source), environment()
        command: list[str | Path] = []
        for word in shlex.split(line):
            if re.match(r"[A-Z_]+=", word):
                name, value = word.split("=", 1)
                variables[name] = value
            else:
                command += program if word == "." else [sys.executable if word == "python" else word]
        if not command:
            return
        with Process(*command, cwd=source.parent, env=variables, stderr="lines", own_session=True) as process:
            if expected:
                process.says(expected)
            else:
                process.finish()

    (key := examples / "key").write_text("AAECAwQFBgcICQoLDA0ODw==\n")
    key.chmod(0o600)
    with gossip.Gossip(gossip.Config(name="seed", bind_addr="127.0.0.1", bind_port=SEED_PORT)) as seed:
        seed.register_pool(gossip.PoolConfig.local(1))
        check_each(released_files, [examples / name for name in RUNS], check)

"""A tool that the build needs is named before the build starts, with the command that installs it."""

import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from rig.paths import ROOT, TARGET

RUSTUP = "https://sh.rustup.rs"


@pytest.fixture
def home() -> Iterator[Path]:
    """Some systems run no programs from /tmp."""
    TARGET.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=TARGET) as folder:
        yield Path(folder)


@pytest.fixture
def machine(home: Path) -> Path:
    """The only folder on the PATH. Its cargo succeeds only in printing its version."""
    folder = home / "bin"
    folder.mkdir()
    for name in ("sh", "make", "sed", "head", "env"):
        (folder / name).symlink_to(shutil.which(name) or name)
    for name, script in {
        "python3": f'exec "{sys.executable}" "$@"',
        "cargo": '[ "$1" = --version ] && echo cargo 1.200.0',
        "cc": "",
        "c++": "",
        "openssl": "",
        "cmake": "echo cmake version 4.10.0",
        "apt-get": "",
    }.items():
        install(folder / name, script)
    return folder


def install(program: Path, script: str) -> None:
    program.parent.mkdir(parents=True, exist_ok=True)
    program.write_text(f"#!/bin/sh\n{script}\n")
    program.chmod(0o755)


def errors_of(machine: Path, *command: str) -> str:
    home = machine.parent
    variables = {"PATH": str(machine), "HOME": str(home), "CARGO_TARGET_DIR": str(home / "target")}
    ended = subprocess.run(command, cwd=ROOT, env=variables, capture_output=True, text=True, check=False)
    assert ended.returncode != 0 and "Traceback" not in ended.stderr, ended.stderr
    assert not (home / "target").exists()
    return ended.stderr


@pytest.mark.parametrize(
    "command",
    [
        *(f"make {target}" for target in ("test", "demo", "test-release", "wheel", "lint", "promises")),
        "python3 tests/run.py",
        "python3 bindings/python/dev_build.py",
    ],
)
def test_without_cargo(machine: Path, command: str) -> None:
    (machine / "cargo").unlink()
    errors = errors_of(machine, *command.split())
    assert "the build needs cargo, from Rust 1." in errors and RUSTUP in errors


def test_all_missing_tools_are_named_at_once(machine: Path) -> None:
    for name in ("cargo", "cc", "python3"):
        (machine / name).unlink()
    errors = errors_of(machine, "make", "test")
    assert RUSTUP in errors and "apt-get install gcc" in errors and "uv python install" in errors


@pytest.mark.parametrize("command", ["make test", "python3 tests/run.py"])
def test_the_tools_that_only_tests_need_are_named(machine: Path, command: str) -> None:
    for name in ("c++", "cmake", "openssl"):
        (machine / name).unlink()
    errors = errors_of(machine, *command.split())
    assert "apt-get install g++" in errors and "pipx install cmake" in errors and "apt-get install openssl" in errors


def test_an_old_rust(machine: Path) -> None:
    install(machine / "cargo", "echo cargo 1.65.0")
    assert "or later, but found cargo 1.65.0" in errors_of(machine, "make", "demo")
    install(machine / "rustup", "")
    assert "rustup update" in errors_of(machine, "make", "demo")


@pytest.mark.parametrize("target", ["demo", "test"])
def test_a_compiler_without_c23(machine: Path, target: str) -> None:
    install(machine / "cc", 'case "$*" in *-std=c23*) exit 1 ;; esac')
    assert "the build needs a compiler for C23" in errors_of(machine, "make", target)


def test_a_cargo_that_is_not_on_the_path(machine: Path) -> None:
    (machine / "cargo").unlink()
    install(machine.parent / ".cargo/bin/cargo", "")
    assert f'export PATH="{machine.parent}/.cargo/bin:$PATH"' in errors_of(machine, "make", "test")


def test_a_python_without_venv(machine: Path) -> None:
    install(machine / "python3", "case $2 in *ensurepip*) exit 1 ;; esac")
    assert "apt-get install python3-venv" in errors_of(machine, "make", "test")


def test_the_advice_names_the_package_manager_of_the_system(machine: Path) -> None:
    (machine / "cc").unlink()
    (machine / "apt-get").rename(machine / "dnf")
    assert "dnf install gcc" in errors_of(machine, "make", "install")


def test_an_installation_without_cmake(machine: Path) -> None:
    (machine / "cmake").unlink()
    errors = errors_of(machine, "make", "install")
    assert "the build needs CMake 4.4 or later." in errors and "pipx install cmake" in errors


@pytest.mark.parametrize("version", ["3.25.1", "4.3.9"])
def test_an_old_cmake(machine: Path, version: str) -> None:
    install(machine / "cmake", f"echo cmake version {version}")
    errors = errors_of(machine, "make", "install")
    assert f"CMake 4.4 or later, but found {version}." in errors and "pipx install cmake" in errors


@pytest.mark.parametrize("version", ["4.4.0", "4.10.0", "5.0.0-rc1"])
def test_a_new_cmake_reaches_the_build(machine: Path, version: str) -> None:
    install(machine / "cmake", f'[ "$1" = --version ] && echo cmake version {version}')
    assert "the build needs" not in errors_of(machine, "make", "install")


def test_a_complete_machine_reaches_the_build(machine: Path) -> None:
    errors = errors_of(machine, "make", "demo")
    assert "the build needs" not in errors and "building the library" in errors

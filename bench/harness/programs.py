"""Builds the programs that are measured, each of them once."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path

from rig import compiling
from rig.commands import Failed
from rig.paths import ROOT as ROOT
from rig.paths import TARGET as TARGET

BENCH = ROOT / "bench"
OUT = TARGET / "bench"
CARGO = os.environ.get("CARGO", "cargo")
C_PEERS = {
    "zeromq": ("libzmq", "libzmq3-dev"),
    "grpc": ("grpc++", "libgrpc++-dev"),
    "nats": ("libnats", "libnats-dev"),
    "redis": ("hiredis", "libhiredis-dev"),
}
"""For each peer in bench/c, the name of its library in pkg-config and in Debian."""
WITH_TLS = ("nats", "redis")
"""The peers whose programs also need OpenSSL."""
PYTHON_PEERS = {
    "nats": ("nats-py", "2.17.0"),
    "redis": ("redis[hiredis]", "8.2.1"),
    "zeromq": ("pyzmq", "27.3.0"),
    "channels": ("channels-redis", "4.3.0"),
}
"""For each peer in Python, its package and version."""
PYTHON_EXTRAS = {"channels": ["hiredis"]}
"""Optional packages that make a peer faster."""


@dataclass
class Profile:
    """The build profile of the Rust programs. A short run reuses the debug build of the tests."""

    release: bool = True

    def flags(self) -> list[str | Path]:
        """The flags for cargo."""
        return ["--release"] if self.release else []

    def folder(self, target: Path = TARGET) -> Path:
        """Where cargo puts a program."""
        return target / ("release" if self.release else "debug")


PROFILE = Profile()


class Missing(Exception):
    """A contender that can't take part, and why."""


class Broken(Exception):
    """A build or a measurement has failed that must work on every machine."""


def run(command: list[str | Path], where: Path, **environment: str) -> subprocess.CompletedProcess[str]:
    """Runs a compiler or the like."""
    environment = {**os.environ, **environment}
    # make always sets CC. Cargo would take that for a change, and repeat a build that was made without it.
    if environment.get("CC") == "cc":
        del environment["CC"]
    return subprocess.run(command, cwd=where, env=environment, capture_output=True, text=True, check=False)


@cache
def gossip_bench() -> Path:
    """Builds bench/rust, the C library and the Python module."""
    return build_packages() / "gossip-bench"


@cache
def gossip_command() -> Path:
    """Also builds the command. Its link takes minutes, so the other cases don't wait for it."""
    return build_packages("-p", "gossip-command") / "gossip"


def build_packages(*more: str) -> Path:
    """Builds the packages of `gossip_bench` and some more, and returns their folder."""
    # Cargo chooses features by the packages of one command. With a second command, it would compile the core twice.
    packages = ["-p", "gossip-ffi", "-p", "gossip-bench", "-p", "gossip-python"]
    if not PROFILE.release:
        # The same features as in the tests (see packaging/scripts/build.sh).
        packages += ["-p", "gossip-examples"]
    built = run([CARGO, "build", "--locked", *PROFILE.flags(), *packages, *more], ROOT)
    if built.returncode != 0:
        raise Broken(built.stderr)
    return PROFILE.folder()


@cache
def former(commit: str) -> Path:
    """Builds the C library of another commit, and today's bench/rust with its core."""
    copied = run(["sh", BENCH / "former.sh", commit], ROOT)
    if copied.returncode != 0:
        raise Broken(f"BENCH_FORMER={commit} is not a commit of this checkout: {last_line(copied.stderr)}")
    copy = Path(copied.stdout.strip())
    command: list[str | Path] = [CARGO, "build", "--locked", *PROFILE.flags(), "-p", "gossip-bench", "-p", "gossip-ffi"]
    built = run([*command, "--lib", "--bin", "gossip-bench"], copy, CARGO_TARGET_DIR=str(copy / "target"))
    if built.returncode != 0:
        raise Broken(built.stderr)
    return PROFILE.folder(copy / "target") / "gossip-bench"


def former_library(commit: str) -> Path:
    """The C library of another commit. If `commit` is a folder that has one, nothing is built."""
    prebuilt = Path(commit).expanduser().resolve() / "libgossip.so"
    if prebuilt.is_file():
        return prebuilt
    if prebuilt.parent.is_dir():
        raise Broken(f"BENCH_FORMER names the folder {prebuilt.parent}, which has no {prebuilt.name}")
    return former(commit).with_name(prebuilt.name)


@cache
def c(name: str) -> Path:
    """A program of bench/c without the library."""
    return compile_c(name, [])


@cache
def c_with_former_library(name: str, commit: str) -> Path:
    """A program of bench/c against the library of another commit. It must use only functions that this library has."""
    return link_c(name, former_library(commit), OUT / "former")


@cache
def c_peer(name: str, program: str = "") -> Path:
    """A program of bench/c against another library, which must be installed. By default it has the peer's name."""
    check_wanted(name, "pkg-config")
    flags: list[str | Path] = []
    for library, package in [C_PEERS[name], *[("openssl", "libssl-dev")] * (name in WITH_TLS)]:
        found = run(["pkg-config", "--cflags", "--libs", library], ROOT)
        if found.returncode != 0:
            raise Missing(f"{library} is not installed ({package} in Debian)")
        flags += found.stdout.split()
    return compile_c(program or name, flags)


@cache
def python_peer(name: str) -> Path:
    """An interpreter like this one, with the package of a peer."""
    check_wanted(name)
    package, version = PYTHON_PEERS[name]
    extras = PYTHON_EXTRAS.get(name, [])
    folder = OUT / f"{package}-{version}-{sys.implementation.cache_tag}"
    python, complete = folder / "bin" / "python", folder / "complete"
    if not (python.exists() and complete.exists()):
        steps: list[list[str | Path]] = [
            [sys.executable, "-m", "venv", "--clear", folder],
            [python, "-m", "pip", "install", "--only-binary", ":all:", f"{package}=={version}", *extras],
        ]
        for step in steps:
            if (ended := run(step, BENCH)).returncode != 0:
                raise Missing(f"it could not be installed: {last_line(ended.stderr)}")
        complete.touch()
    return python


def link_c(name: str, library: Path, folder: Path) -> Path:
    """Compiles `bench/c/NAME.c` into `folder`, where it finds `library`."""
    try:
        flags = compiling.link_flags(folder, library)
    except (Failed, FileNotFoundError) as why:
        raise Broken(str(why)) from None
    return compile_c(name, [*flags], folder)


def compile_c(name: str, more: list[str | Path], folder: Path = OUT) -> Path:
    """Compiles `bench/c/NAME.c` or `bench/c/NAME.cpp`."""
    folder.mkdir(parents=True, exist_ok=True)
    source, standard = BENCH / "c" / f"{name}.c", ["-std=c23"]
    if not source.exists():
        # The headers of Debian's gRPC include <ciso646>, which has a #warning since C++20.
        source, standard = source.with_suffix(".cpp"), ["-std=c++23", "-Wno-cpp"]
        check_wanted(name, compiling.compiler(".cpp")[0])
    try:
        return compiling.compile_c(source, folder / name, *standard, "-D_GNU_SOURCE", "-O2", "-pthread", *more, "-lm")
    except Failed as why:
        raise Broken(str(why)) from None


class Peer:
    """A program that uses another library. It is built on first use."""

    def __init__(self, name: str) -> None:
        self.name = name

    def path(self) -> Path:
        """The binary; raises `Missing` if it is not available."""
        check_wanted(self.name)
        built = go(self.name) if (BENCH / "go" / self.name).exists() else rust(self.name)
        if isinstance(built, str):
            raise Missing(built)
        return built


def check_wanted(name: str, *tools: str) -> None:
    """Raises `Missing` if a peer is left out, or if a tool that it needs isn't installed."""
    if name in os.environ.get("BENCH_WITHOUT", "").split(","):
        raise Missing("left out by BENCH_WITHOUT")
    for tool in tools:
        if not shutil.which(tool):
            raise Missing(f"{tool} is not installed")


def peers() -> None:
    """Builds all of them, so that no case waits for it. A case that lacks one still runs."""
    builds: dict[str, Callable[[], object]] = {"erlang": erlang_modules}
    for folder in [*BENCH.glob("go/*/go.mod"), *BENCH.glob("peers/*/Cargo.toml")]:
        builds[folder.parent.name] = Peer(folder.parent.name).path
    builds |= {name: partial(c_peer, name) for name in ("zeromq", "grpc")}
    builds |= {package: partial(python_peer, name) for name, (package, _) in PYTHON_PEERS.items()}
    build_available(builds)


def build_available(builds: Mapping[str, Callable[[], object]]) -> None:
    """Builds these peers, and names those that aren't available."""
    for name, build in builds.items():
        try:
            build()
        except (Missing, Broken) as why:
            print(f"{name} is not available: {why}", flush=True)


@cache
def erlang_modules() -> Path:
    """The folder with the module of bench/erlang."""
    check_wanted("erlang", "erl", "erlc")
    folder = OUT / "erlang"
    folder.mkdir(parents=True, exist_ok=True)
    built = run(["erlc", "-Werror", BENCH / "erlang" / "member.erl"], folder)
    if built.returncode != 0:
        raise Broken(f"bench/erlang does not build:\n{built.stdout}")
    return folder


@cache
def go(name: str) -> Path | str:
    """The binary of `bench/go/NAME`, or why there is none."""
    if not shutil.which("go"):
        return "no Go toolchain"
    folder, out = BENCH / "go" / name, OUT / f"go-{name}"
    flags = ["-buildvcs=false", "-mod=readonly"]
    built = run(["go", "build", *flags, "-o", out, "."], folder, CGO_ENABLED="0", GOWORK="off")
    if built.returncode == 0:
        return out
    if run(["go", "list", *flags, "-deps", "."], folder, GOWORK="off").returncode == 0:
        raise Broken(f"bench/go/{name} does not build:\n{built.stderr}")
    return "its Go modules could not be fetched: " + last_line(built.stderr)


@cache
def rust(name: str) -> Path | str:
    """The binary of `bench/peers/NAME`, or why there is none."""
    # former.sh sets these, to use the peers of the checkout that it was started in.
    folder = Path(os.environ.get("BENCH_PEERS", BENCH / "peers")) / name
    target = Path(os.environ.get("BENCH_PEERS_TARGET", OUT / "peers"))
    if (fetched := run([CARGO, "fetch", "--locked"], folder)).returncode != 0:
        return "its crates could not be fetched: " + last_line(fetched.stderr)
    built = run([CARGO, "build", "--locked", *PROFILE.flags()], folder, CARGO_TARGET_DIR=str(target))
    if built.returncode != 0:
        raise Broken(f"bench/peers/{name} does not build:\n{built.stderr}")
    return PROFILE.folder(target) / f"gossip-bench-{name}"


def last_line(text: str) -> str:
    """The last line of an error, which tends to be the cause."""
    return (text.strip().splitlines() or ["no reason given"])[-1].strip()

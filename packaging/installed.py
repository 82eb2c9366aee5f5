#!/usr/bin/env python3
"""Installs the packages of `make dist` as users do, and runs nodes with them: installed.py DIST [CHECK…]

The check `source` installs the source distribution on this machine, and `image` runs the static command in an empty
root. The others are Debian releases: each is a clean system in a folder, without Rust or the checkout, with its own
network namespace. They need root, debootstrap and micromamba.
Packages for another processor or for musl have the one check `cross`, which needs mmdebstrap and qemu.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

import emulator
import toolchain

ROOT = Path(__file__).resolve().parents[1]
# Two programs that have nodes meet: one of the Python package, one of a compiled program.
PACKAGE, CHAT = ROOT / "bindings/python/tests/installed.py", ROOT / "packaging/chat.py"
# Cancels threads in calls of the library, so the C library unwinds through Rust frames.
CANCEL = ROOT / "tests/c/cancel.c"
CHECKS = ("source", "image", "bookworm", "trixie")
OLDEST_GLIBC = (2, 17)

CONSUMER = """
cmake_minimum_required(VERSION 3.16)
project(consumer LANGUAGES C)
find_package(gossip REQUIRED)
add_executable(chat {tree}/share/doc/gossip/examples/c/event_loop.c)
target_link_libraries(chat PRIVATE gossip::gossip)
"""

# Two agents of the package; the second leaves first.
AGENTS = """
gossip agent --name ada --bind 127.0.0.1:7946 --json >/run/gossip/ada.log & ada=$!
gossip agent --name bob --bind 127.0.0.1:7947 --seed 127.0.0.1:7946 --json >/run/gossip/bob.log & bob=$!
timeout 60 sh -c 'until grep -q "\\"bob\\"" /run/gossip/ada.log; do sleep 0.2; done'
gossip members --agent /run/gossip/agent-7946.sock --json
kill $bob; wait $bob; kill $ada; wait $ada
"""


def run(words: Sequence[str | Path], **more: str) -> str:
    """What a command prints; it must succeed."""
    done = subprocess.run(words, capture_output=True, text=True, timeout=1200, check=False, env={**os.environ, **more})
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(map(str, words))} ended with {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


# As in a container: a read-only root with one folder in memory, and an ordinary user.
CONTAINER = """
ip link set lo up; mkdir -p "$0/run/gossip"; mount --rbind "$0" "$0"; mount -o remount,bind,ro "$0"
mount -t tmpfs -o uid=65534 none "$0/run/gossip"
"""
USER = "setpriv --reuid=65534 --regid=65534 --clear-groups --no-new-privs"


class System:
    """A clean Debian in a folder."""

    def __init__(self, suite: str, kept: Path, folder: Path) -> None:
        self.suite, self.root = suite, folder
        if not (kept / suite).exists():
            kept.mkdir(parents=True, exist_ok=True)
            shutil.rmtree(kept / "new", ignore_errors=True)
            run(["debootstrap", "--variant=minbase", suite, kept / "new"])
            (kept / "new").rename(kept / suite)
        run(["cp", "-a", kept / suite, folder])
        for name in ("/etc/resolv.conf", "/etc/hosts"):
            shutil.copy(name, folder / name[1:])

    def run(self, command: str, prepare: str = "ip link set lo up", enter: str = "", net: bool = False) -> str:
        """What a shell command in it prints; it must succeed. Without `net` it has loopback alone.

        `prepare` is run outside, where $0 is the folder; `enter` is the command that runs the shell inside.
        """
        place = ["unshare", "--pid", "--fork", "--kill-child", f"--mount-proc={self.root / 'proc'}"]
        place += [] if net else ["--net"]
        outside = f'{prepare}\nexec chroot "$0" {enter} sh -euc "$1"'
        known = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8"}
        return run([*place, "sh", "-euc", outside, self.root, command], **known)

    def install(self, packages: str) -> None:
        """Has apt install packages, by their names or files."""
        install = "DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends"
        self.run(f"apt-get update -qq && {install} {packages}", prepare=":", net=True)

    def copy(self, *files: Path) -> None:
        """Puts files into /tmp."""
        for file in files:
            shutil.copy(file, self.root / "tmp")

    def say(self, package: str, text: str) -> None:
        """One line of the result."""
        print(f"{self.suite:9} {package:36} {text}", flush=True)


class CrossSystem(System):
    """A clean system for another processor or for musl. It has Python, but no compiler."""

    def __init__(self, target: toolchain.Target, kept: Path, folder: Path) -> None:
        self.suite, self.root = target.gnu, folder
        clean = emulator.debian_python(target).parents[2] if target.is_musl else kept / target.triple
        if not clean.exists():
            flags = ["--variant=apt", f"--arch={target.debian}", "--include=python3", "--skip=check/qemu"]
            with toolchain.creating(clean) as new:
                run([toolchain.need("mmdebstrap", "mmdebstrap"), *flags, emulator.SUITE, new])
        run(["cp", "-a", clean, folder])
        for name in ("dev", "etc", "opt", "proc", "tmp"):
            (folder / name).mkdir(exist_ok=True)
        for name in ("/etc/resolv.conf", "/etc/hosts"):
            shutil.copy(name, folder / name[1:])
        if target.is_musl:
            (folder / "bin/sh").symlink_to("busybox")

    def run(self, command: str, prepare: str = "ip link set lo up", enter: str = "", net: bool = False) -> str:
        # Devices can't be created in the emulator's user namespace.
        devices = 'for name in null urandom; do touch "$0/dev/$name"; mount --bind /dev/$name "$0/dev/$name"; done'
        return super().run(command, f"{devices}\n{prepare}", enter, net)


def wheel(system: System, dist: Path, target: toolchain.Target) -> None:
    """The wheel, in a virtual environment. Debian's own Python is too old for it."""
    if not (python := emulator.current_python(target)):
        system.say("wheel", f"SKIPPED: there is no Python {emulator.PYTHON} for this platform")
        return
    shutil.copytree(python, system.root / "python", symlinks=True)
    system.copy(next(dist.glob("*.whl")), PACKAGE)
    system.run(
        "/python/bin/python3 -m venv /tmp/venv && /tmp/venv/bin/pip install --quiet --no-compile --no-index /tmp/*.whl"
    )
    system.say("wheel", system.run("/tmp/venv/bin/python -W error /tmp/installed.py"))


def cancel(system: System, target: toolchain.Target, tree: Path) -> None:
    """Cancels threads in the shared library of the unpacked archive."""
    link = [f"-L{tree}/lib", "-lgossip", "-pthread", f"-Wl,-rpath,/{tree.relative_to(system.root)}/lib"]
    run([*target.c23_compiler(), "-std=c23", f"-I{tree}/include", CANCEL, *link, "-o", system.root / "tmp/cancel"])
    system.run("/tmp/cancel")
    system.say("archive, pthread_cancel", "cancelled threads ended")


def command(system: System, package: str, program: str) -> None:
    """The command starts two members, which exchange a message."""
    system.run(f"{program} demo --once --nodes 2 --json")
    system.say(package, system.run(f"{program} --version"))


def cross(system: CrossSystem, dist: Path, target: toolchain.Target) -> None:
    """All packages of another platform. The C program is compiled outside, against the installed files."""

    def chat(package: str, prefix: Path, *link: str | Path) -> None:
        example = prefix / "share/doc/gossip/examples/c/event_loop.c"
        run([*target.compiler(), f"-I{prefix}/include", example, *link, "-o", system.root / "tmp/chat"])
        system.say(package, system.run("timeout 120 python3 /tmp/chat.py /tmp/chat"))

    wheel(system, dist, target)
    system.copy(CHAT)

    tree = system.root / "opt"
    run(["tar", "-xzf", next(dist.glob("gossip-*-linux-*.tar.gz")), "--strip-components=1", "-C", tree])
    chat("archive, shared", tree, f"-L{tree}/lib", "-lgossip", "-Wl,-rpath,/opt/lib")
    cancel(system, target, tree)
    command(system, "archive, command", "/opt/bin/gossip")
    system.copy(dist / target.static_command)
    command(system, "static command", f"/tmp/{target.static_command}")
    flags = run(["pkg-config", "--libs", "gossip-static"], PKG_CONFIG_LIBDIR=f"{tree}/lib/pkgconfig").split()
    # Unlike GCC, zig doesn't add the unwinder by itself.
    chat("archive, pkg-config, static", tree, *flags, *(["-lunwind"] if target.is_musl else []))
    if not target.is_musl:
        agents(system, dist)
        chat("libgossip-dev", system.root / "usr", system.root / f"usr/lib/{target.gnu}/libgossip.so")


def source(dist: Path) -> None:
    """The source distribution, which needs Rust."""
    file = next(dist.glob("gossip_memberlist-*.tar.gz"))
    with tempfile.TemporaryDirectory() as folder:
        run([sys.executable, "-m", "venv", folder])
        # maturin dates all files to 2006, so cargo would take any earlier build for up to date.
        run([f"{folder}/bin/pip", "install", "--quiet", file], CARGO_TARGET_DIR=f"{folder}/target")
        print(f"{'source':9} {file.name:36} {run([f'{folder}/bin/python', '-W', 'error', PACKAGE])}", flush=True)


def image(dist: Path, target: toolchain.Target) -> None:
    """The static command, with a service that uses the archive's library."""
    with tempfile.TemporaryDirectory() as folder:
        run(["tar", "-xzf", next(dist.glob("gossip-*-linux-*.tar.gz")), "--strip-components=1", "-C", folder])
        said = run([sys.executable, ROOT / "packaging/empty_root.py", dist / target.static_command, f"{folder}/lib"])
    print(f"{'image':9} {target.static_command:36} {said}", flush=True)


def archive(system: System, dist: Path, target: toolchain.Target) -> None:
    """The archive: its command, the shared library by CMake, and the static one by pkg-config."""
    file = next(dist.glob("gossip-*-linux-*.tar.gz"))
    system.install("gcc libc6-dev cmake make pkg-config python3")
    system.copy(CHAT)
    run(["tar", "-xzf", file, "-C", system.root / "opt"])
    tree = f"/opt/{file.name.removesuffix('.tar.gz')}"
    command(system, "archive, command", f"{tree}/bin/gossip")
    folder = system.root / "tmp/consumer"
    folder.mkdir()
    (folder / "CMakeLists.txt").write_text(CONSUMER.format(tree=tree))
    system.run(f"cmake -S /tmp/consumer -B /tmp/build -DCMAKE_PREFIX_PATH={tree} && cmake --build /tmp/build")
    system.say("archive, CMake, shared", system.run("timeout 120 python3 /tmp/chat.py /tmp/build/chat"))
    cancel(system, target, system.root / tree[1:])
    flags = f"$(PKG_CONFIG_PATH={tree}/lib/pkgconfig pkg-config --cflags --libs gossip-static)"
    system.run(f"cc {tree}/share/doc/gossip/examples/c/event_loop.c {flags} -o /tmp/static")
    system.say("archive, pkg-config, static", system.run("timeout 120 python3 /tmp/chat.py /tmp/static"))


def agents(system: System, dist: Path) -> None:
    """Installs the Debian packages with apt, and runs two agents."""
    system.copy(*dist.glob("*.deb"))
    system.install("/tmp/*.deb")
    members = [json.loads(line)["name"] for line in system.run(AGENTS, CONTAINER, USER).splitlines()]
    assert sorted(members) == ["ada", "bob"], members
    system.say("gossip-agent, command gossip", "two agents met, as in a container")


def debian(system: System, dist: Path) -> None:
    """The Debian packages: the agent runs, and a program is compiled with the library."""
    agents(system, dist)
    system.run("cc /usr/share/doc/gossip/examples/c/event_loop.c $(pkg-config --cflags --libs gossip) -o /tmp/packaged")
    system.say("libgossip-dev, pkg-config", system.run("timeout 120 python3 /tmp/chat.py /tmp/packaged"))


def check_symbols(dist: Path, target: toolchain.Target) -> None:
    """The static library exports only the C interface, the shared ones use libgcc, and nothing needs a newer glibc."""
    with tempfile.TemporaryDirectory() as folder:
        for file in dist.glob("*.whl"):
            run([sys.executable, "-m", "zipfile", "-e", file, folder])
        for file in dist.glob("gossip-*.tar.gz"):
            run(["tar", "-xzf", file, "-C", folder])
        libraries = [path for path in Path(folder).rglob("*.so*") if not path.is_symlink()]
        assert len(libraries) == 2, libraries
        static = next(Path(folder).rglob("libgossip.a"))
        exported = re.findall(r"^\w+ \w (.*)", run(["nm", "--extern-only", "--defined-only", static]), re.MULTILINE)
        others = [name for name in exported if not name.startswith("gossip_")]
        assert exported and not others, f"libgossip.a exports {len(others)} other symbols, such as {others[:3]}"
        print(f"libgossip.a has {static.stat().st_size / 1e6:.1f} MB and exports only its {len(exported)} functions")
        program = next(Path(folder).glob("*/bin/gossip"))
        for file in [dist / target.static_command, *([program] if target.is_musl else [])]:
            assert "INTERP" not in run(["readelf", "--program-headers", file]), f"{file.name} must be static"
        for file in [] if target.is_musl else [*libraries, program]:
            symbols = run(["objdump", "-T", file])
            if file != program:
                assert re.search(r"\*UND\*.*_Unwind_Resume", symbols), f"{file.name} must use libgcc's unwinder"
            newest = max(tuple(map(int, found.split("."))) for found in re.findall(r"GLIBC_([\d.]+)", symbols))
            assert newest[:2] <= OLDEST_GLIBC, f"{file.name} needs glibc {newest}"
            print(f"{file.name} needs glibc {'.'.join(map(str, newest))}", flush=True)


def check_headers(dist: Path) -> None:
    """The archive and the Debian package have every header."""
    listings = {file: run(["tar", "-tzf", file]) for file in dist.glob("gossip-*-linux-*.tar.gz")}
    listings |= {file: run(["dpkg-deb", "--contents", file]) for file in dist.glob("libgossip-dev_*.deb")}
    for file, listing in listings.items():
        found = re.findall(r"/include/gossip/(.+)", listing)
        missing = [path.name for path in (ROOT / "include/gossip").iterdir() if path.name not in found]
        assert not missing, f"{file.name} lacks {missing}"


def check_manuals(dist: Path) -> None:
    """In each package that has the manual, its links lead to files of that package."""
    packages = {
        "*.whl": ([sys.executable, "-m", "zipfile", "-e"], "gossip"),
        "gossip-*-linux-*.tar.gz": (["sh", "-c", 'tar -xzf "$0" --strip-components=1 -C "$1"'], "share/doc/gossip"),
        "libgossip-dev_*.deb": (["dpkg-deb", "--extract"], "usr/share/doc/gossip"),
        "gossip-agent_*.deb": (["dpkg-deb", "--extract"], "usr/share/doc/gossip-agent"),
    }
    for pattern, (unpack, doc) in packages.items():
        for file in dist.glob(pattern):
            with tempfile.TemporaryDirectory() as folder:
                run([*unpack, file, folder])
                run([sys.executable, ROOT / "tests/install/manual.py", Path(folder, doc)])
            print(f"{file.name} has a manual without broken links", flush=True)


def main() -> None:
    """All packages in all systems."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("dist", type=Path)
    parser.add_argument("checks", nargs="*")
    given = parser.parse_args()
    dist: Path = given.dist.resolve()
    run(["sh", "-c", 'cd "$0" && sha256sum --check --quiet SHA256SUMS', dist])
    target = next(target for triple, target in toolchain.BY_TRIPLE.items() if any(dist.glob(f"*-{triple}.tar.gz")))
    emulator.enable([target])
    check_symbols(dist, target)
    check_headers(dist)
    check_manuals(dist)
    for check in given.checks or (["cross"] if target.is_emulated or target.is_musl else CHECKS):
        begun = time.monotonic()
        if check == "source":
            source(dist)
        elif check == "image":
            image(dist, target)
        elif check == "cross":
            with tempfile.TemporaryDirectory() as folder:
                cross(CrossSystem(target, dist.with_name("dist-roots"), Path(folder) / check), dist, target)
        else:
            with tempfile.TemporaryDirectory() as folder:
                system = System(check, dist.with_name("dist-roots"), Path(folder) / check)
                wheel(system, dist, target)
                archive(system, dist, target)
                debian(system, dist)
        print(f"{check:9} done in {time.monotonic() - begun:.0f} s", flush=True)


if __name__ == "__main__":
    main()

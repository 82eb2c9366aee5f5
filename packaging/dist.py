#!/usr/bin/env python3
"""Builds the packages of a release: dist.py OUT [--target TRIPLE] [--glibc VERSION]

They are linked by zig, so they run with that glibc or a newer one, whatever this machine has. For musl there are no
Debian packages. Every target also gets the command as a static program with musl, for the Containerfile. optimise.py
builds the libraries and the wheel. OUT is emptied first.
"""

import argparse
import hashlib
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import contents
import debian
import toolchain

ROOT = Path(__file__).resolve().parents[1]
TARGETS = [target.triple for name, target in toolchain.TARGETS.items() if name != "arm32"]
PACKAGE = ROOT / "bindings/python"
# The folder of `make built`. main() gives cargo another one for the packages.
BUILT = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
STRIP_COMMAND = "--config=profile.release.package.gossip-command.strip=true"


def run(*command: str | Path, folder: Path = ROOT, **environment: str) -> None:
    """Runs a command that must succeed."""
    words = [str(word) for word in command]
    print("+", " ".join(words), flush=True)
    subprocess.run(words, cwd=folder, env={**os.environ, **environment}, check=True)


def python_packages(build: Path, out: Path, target: str, glibc: str | None) -> None:
    """The source distribution and the wheel."""
    with contents.licences_in(PACKAGE, "gossip-python", target):
        run("maturin", "sdist", "--out", out, folder=PACKAGE)
        tag = f"manylinux_{glibc.replace('.', '_')}" if glibc else "musllinux_1_2"
        words = ["--release", "--locked", "--zig", "--target", target, "--compatibility", tag]
        if glibc:
            # As in cmake/cargo.cmake: at exit, Python ends daemon threads with pthread_exit.
            libgcc = toolchain.output(*toolchain.BY_TRIPLE[target].compiler(), "-print-file-name=libgcc_s.so.1")
            words += ["--", f"-Clink-arg={libgcc}"]
        optimise = ROOT / "packaging/optimise.py"
        run(sys.executable, optimise, "--wheel", out, build, "maturin", "build", *words, folder=PACKAGE)


def c_tree(build: Path, out: Path, target: str, glibc: str | None, libraries: str = "lib") -> None:
    """What `make install OPTIMISE=1` installs, below `out`."""
    flags = [
        f"-DGOSSIP_RUST_TARGET={target}" + (f".{glibc}" if glibc else ""),
        "-DGOSSIP_CARGO_COMMAND=zigbuild",
        "-DGOSSIP_OPTIMISE=ON",
        f"-DGOSSIP_CARGO_FLAGS={STRIP_COMMAND}",
        f"-DGOSSIP_NATIVE_COMMAND={BUILT}/debug/gossip",
        f"-DCMAKE_INSTALL_LIBDIR={libraries}",
    ]
    # Its cache would keep the tools of the previous target.
    shutil.rmtree(build, ignore_errors=True)
    run("cmake", "-S", ROOT, "-B", build, f"-DGOSSIP_TARGET_DIR={build.parent}", "-DCMAKE_INSTALL_PREFIX=/usr", *flags)
    run("cmake", "--build", build)
    run("cmake", "--install", build, DESTDIR=str(out))


def static_parts() -> dict[str, Path]:
    """What a static program contains besides crates, with the licence files."""
    sources = next(toolchain.zig().parent.glob("lib/*/site-packages/ziglang/lib"))
    return {
        "musl: MIT, https://musl.libc.org": sources / "libc/musl/COPYRIGHT",
        "LLVM's libunwind: Apache-2.0 WITH LLVM-exception, https://llvm.org": sources / "libunwind/LICENSE.TXT",
    }


def image(build: Path, out: Path, platform: toolchain.Target) -> None:
    """The Containerfile, and the files that it copies. For musl, `c_tree` has already built this program."""
    target = platform.with_musl
    flags = ["--release", "--locked", "--target", target, STRIP_COMMAND]
    run("cargo", "zigbuild", "--package", "gossip-command", "--bin", "gossip", *flags, CARGO_TARGET_DIR=str(build))
    shutil.copy(build / target / "release/gossip", out / platform.static_command)
    licences = out / f"{platform.static_command}.LICENCES.txt"
    contents.write_licences(licences, target, "gossip-command", others=static_parts())
    shutil.copy(ROOT / "packaging/Containerfile", out)


def archive(out: Path, name: str, tree: Path) -> None:
    """The tree as one archive, with files that belong to root."""

    def of_root(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid = entry.gid = 0
        entry.uname = entry.gname = "root"
        return entry

    with tarfile.open(out / f"{name}.tar.gz", "w:gz") as file:
        file.add(tree, arcname=name, filter=of_root)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("out", type=Path)
    parser.add_argument("--target", choices=TARGETS, default=f"{os.uname().machine}-unknown-linux-gnu")
    parser.add_argument("--glibc", default="2.17", help="the oldest that the packages must run with")
    given = parser.parse_args()
    out: Path = given.out.resolve()
    target: str = given.target
    platform = toolchain.BY_TRIPLE[target]
    glibc: str | None = None if platform.is_musl else given.glibc
    if platform.is_emulated:
        toolchain.need(f"{platform.qemu}-linux-gnu-ld", f"binutils-{platform.qemu.replace('_', '-')}-linux-gnu")
    shutil.rmtree(out, ignore_errors=True)
    work = out / "work"
    work.mkdir(parents=True)
    # The site comes first, because a broken link should fail before the long builds.
    run("sh", "packaging/scripts/build.sh")
    run("sh", "packaging/website/build.sh")
    archive(out, f"site-of-gossip-{contents.version()}", BUILT / "site")

    triples = (target, platform.with_musl)
    rust = [] if all(map(toolchain.has_standard_library, triples)) else list(map(toolchain.oldest_rust, triples))
    os.environ["PATH"] = os.pathsep.join(map(str, [*rust, toolchain.zig(), os.environ["PATH"]]))

    version = contents.version()
    builds = out.with_name("dist-build")
    os.environ["CARGO_TARGET_DIR"] = str(builds)
    python_packages(builds / "optimised-wheel", out, target, glibc)
    c_tree(builds / "tree", work / "tree", target, glibc)
    licences = work / "tree/usr/share/doc/gossip/LICENCES.txt"
    contents.write_licences(licences, target, "gossip-ffi", "gossip-command", others=None if glibc else static_parts())
    archive(out, f"gossip-{version}-{target}", work / "tree/usr")
    if glibc:
        c_tree(builds / "debian", work / "debian", target, glibc, debian.libraries(target))
        debian.packages(out, work / "debian", target, glibc)
    image(builds, out, platform)
    (out / f"gossip-{version}.cdx.json").write_text(contents.bill_of_materials(target, "gossip-ffi", "gossip-python"))
    shutil.rmtree(work)

    files = sorted(path for path in out.iterdir() if path.is_file())
    sums = [f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in files]
    (out / "SHA256SUMS").write_text("".join(sums))
    print(f"\n{out}:")
    for path in files:
        print(f"  {path.stat().st_size / 1e6:6.1f} MB  {path.name}")


if __name__ == "__main__":
    main()

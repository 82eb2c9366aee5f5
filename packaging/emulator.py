"""Runs programs of other platforms with qemu, and provides the libraries and the Python that they need."""

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path

from toolchain import BY_TRIPLE, CACHE, Target, creating, need, output

FORMATS = Path("/proc/sys/fs/binfmt_misc")
SUITE = "bookworm"
PYTHON = "3.15"
CONDA_PLATFORMS = {"x86_64-unknown-linux-gnu": "linux-64", "aarch64-unknown-linux-gnu": "linux-aarch64"}

# Arguments: the files with the formats to register, then the command.
REGISTER = f"""
until grep -q . /proc/self/uid_map; do sleep 0.05; done
mount -t binfmt_misc none {FORMATS} || {{ echo "register qemu with binfmt_misc, or use Linux 6.7" >&2; exit 1; }}
for format in $0; do cat "$format" >{FORMATS}/register; done
exec "$@"
"""


def enable(targets: Iterable[Target]) -> None:
    """Lets this script and its children execute programs of the targets directly.

    If the machine isn't set up for that, the script starts again in a user namespace with its own table of formats. The
    machine's table is never changed.
    """
    names = {f"qemu-{target.qemu}" for target in targets if target.is_emulated}
    if all((FORMATS / name).exists() for name in names):
        return
    need(f"{min(names)}-static", "qemu-user-static")
    formats = " ".join(f"/usr/lib/binfmt.d/{name}.conf" for name in names)
    is_root = os.geteuid() == 0
    unshare = ["unshare", "--user" if is_root else "--map-root-user", "--mount"]
    child = subprocess.Popen([*unshare, "sh", "-ec", REGISTER, formats, sys.executable, *sys.argv])
    if is_root:
        # Packages and some tests need other users. Only a process outside the namespace can map them.
        process = Path(f"/proc/{child.pid}")
        while child.poll() is None and (process / "ns/user").samefile("/proc/self/ns/user"):
            time.sleep(0.01)
        for table in ("gid_map", "uid_map") if child.poll() is None else ():
            (process / table).write_text("0 0 65536\n")
    sys.exit(child.wait())


def root(target: Target) -> Path:
    """A minimal file system with the target's C library."""
    folder = CACHE / f"root-{target.triple}"
    if not folder.exists():
        packages = "musl-dev,busybox-static" if target.is_musl else "python3,libstdc++6"
        flags = ["--variant=extract", f"--arch={target.debian}", f"--include={packages}"]
        with creating(folder) as new:
            output(need("mmdebstrap", "mmdebstrap"), *flags, SUITE, new)
            # qemu looks here first for every path, and the tests need the real ones.
            for name in ("dev", "etc", "proc", "run", "sys", "tmp", "var"):
                shutil.rmtree(new / name, ignore_errors=True)
    return folder


def current_python(target: Target) -> Path | None:
    """The folder of a Python that the package supports. It is conda-forge's, which has none for musl or for 32 bits."""
    if target.triple not in CONDA_PLATFORMS:
        return None
    folder = CACHE / f"python-{PYTHON}-{target.triple}"
    if not folder.exists():
        if not shutil.which("micromamba"):
            sys.exit("micromamba is missing; it installs Python for the clean systems")
        flags = ["--quiet", "--yes", "--no-pyc", "--override-channels", "--channel=conda-forge"]
        flags.append(f"--platform={CONDA_PLATFORMS[target.triple]}")
        with creating(folder) as new:
            output("micromamba", "create", *flags, f"--prefix={new}", f"python={PYTHON}")
    return folder


def debian_python(target: Target) -> Path:
    """Debian's Python inside the target's root. It is too old for the package, and only drives other programs."""
    program = root(target) / "usr/bin/python3"
    if not program.exists():
        print(f"building {program}", flush=True)
        with tempfile.TemporaryDirectory() as work:
            build_python(target, root(target), Path(work))
    return program


def build_python(target: Target, folder: Path, work: Path) -> None:
    """Builds CPython for musl from Debian's source package, because Debian has binaries only for glibc. It lacks `ssl`."""
    sources = output(
        "apt-get",
        "indextargets",
        "--format",
        "deb-src $(REPO_URI) $(RELEASE) main",
        f"Release: {SUITE}",
        "Origin: Debian",
    )
    if not sources:
        sys.exit(f"building Python for musl needs Debian {SUITE}, after apt-get update")
    (work / "sources.list").write_text(sources.splitlines()[0])
    (work / "lists").mkdir()
    options = [
        "Etc::SourceParts=-",
        f"Etc::SourceList={work}/sources.list",
        f"State::Lists={work}/lists",
        f"Cache={work}",
    ]
    apt = ["apt-get", *(f"-oDir::{option}" for option in options)]
    output(*apt, "update")
    output(*apt, "source", "--download-only", "python3.11", "zlib", folder=work)
    zlib = work / "zlib"
    zlib.mkdir()
    for name, place in (("python", work), ("zlib", zlib)):
        output("tar", "-xf", next(work.glob(f"{name}*.orig.tar.*[z2]")), "--strip-components=1", folder=place)
    # GCC, because zig's musl is newer than the one that Python will run with.
    specs = (folder / "usr/lib" / target.gnu / "musl-gcc.specs").read_text().replace("/usr/", f"{folder}/usr/")
    (work / "specs").write_text(specs)
    gcc = BY_TRIPLE[target.triple.replace("musl", "gnu")].compiler()
    compiler = shlex.join([*gcc, f"-specs={work}/specs", f"-L{folder}/lib/{target.gnu}"])
    # That call would add this machine's glibc headers.
    (work / "setup.py").write_text((work / "setup.py").read_text().replace("self.add_multiarch_paths()", "pass"))
    # pip needs it.
    output("./configure", "--static", folder=zlib, environment={"CC": compiler, "CFLAGS": "-O1 -fPIC"})
    output("make", "libz.a", folder=zlib)
    flags = [
        f"--host={target.gnu}",
        f"--build={os.uname().machine}-linux-gnu",
        f"--with-build-python={need('python3.11', 'python3.11')}",
        *("--prefix=/usr", "--without-ensurepip", "--disable-test-modules", "--with-pkg-config=no"),
        f"CC={compiler}",
        *(f"CPPFLAGS=-I{zlib}", f"LDFLAGS=-L{zlib}"),
        f"READELF={need('readelf', 'binutils')}",
        # Quick to build: it only has to run chat.py.
        "OPT=-O0 -g0 -DNDEBUG -fwrapv",
        *("ac_cv_buggy_getaddrinfo=no", "ac_cv_file__dev_ptmx=yes", "ac_cv_file__dev_ptc=no"),
    ]
    output("./configure", *flags, folder=work)
    output("make", "install", f"DESTDIR={folder}", folder=work)

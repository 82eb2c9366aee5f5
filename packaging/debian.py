"""Debian packages: the library, its development files, and the agent."""

import getpass
import gzip
import os
import shutil
import socket
import subprocess
from email.utils import parseaddr
from pathlib import Path

import contents

ROOT = Path(__file__).resolve().parents[1]
HERE = ROOT / "packaging"
# What Debian calls the targets that there are packages for.
ARCHITECTURES = {"x86_64-unknown-linux-gnu": "amd64", "aarch64-unknown-linux-gnu": "arm64"}

# In 0.2.0, the manual was a link into the Python package, and dpkg doesn't replace a link with a folder.
BEFORE_INSTALL = """#!/bin/sh
set -e
if [ -L /usr/share/doc/gossip-agent/manual ]; then rm /usr/share/doc/gossip-agent/manual; fi
"""
# As debhelper writes them: https://manpages.debian.org/deb-systemd-invoke
AFTER_INSTALL = """#!/bin/sh
set -e
if [ "$1" = configure ]; then
    if ! getent passwd gossip >/dev/null; then
        adduser --system --group --quiet --no-create-home --home /var/lib/gossip gossip
    fi
    # An earlier version of the unit has left a link there, which systemd follows.
    if [ ! -e /var/lib/gossip ]; then install -d -o gossip -g gossip -m 0700 /var/lib/gossip; fi
    if [ -d /run/systemd/system ]; then
        systemctl --system daemon-reload || true
        # Restarts the agent if it runs, and does not start it otherwise.
        systemctl try-restart gossip-agent.service || true
    fi
fi
"""
BEFORE_REMOVAL = """#!/bin/sh
set -e
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then systemctl stop gossip-agent.service || true; fi
"""
# The configuration and the keys stay: the operator has created them, and they may be the only copy.
AFTER_REMOVAL = """#!/bin/sh
set -e
if [ "$1" = purge ]; then rm -f /etc/systemd/system/multi-user.target.wants/gossip-agent.service; fi
if [ -d /run/systemd/system ]; then systemctl --system daemon-reload || true; fi
"""


def maintainer() -> str:
    """The builder's name and address, from the variables that dch(1) reads. The default is the login at this host."""
    name, address = parseaddr(os.environ.get("DEBEMAIL") or os.environ.get("EMAIL", ""))
    name = os.environ.get("DEBFULLNAME") or name or os.environ.get("NAME") or getpass.getuser()
    address = address or f"{getpass.getuser()}@{socket.gethostname()}"
    return f"{name} <{address}>"


def libraries(target: str) -> str:
    """The folder of libraries below /usr."""
    return f"lib/{target.replace('-unknown', '')}"


def build(out: Path, tree: Path, name: str, version: str, architecture: str, **fields: str) -> None:
    """Packages a tree. `fields` go into the control file, with - in place of _."""
    for path in [tree, *tree.rglob("*")]:
        if not path.is_symlink():
            path.chmod(0o755 if path.is_dir() or os.access(path, os.X_OK) else 0o644)
    size = sum(path.stat().st_size for path in tree.rglob("*") if path.is_file() and not path.is_symlink())
    given = {"Package": name, "Version": version, "Architecture": architecture, "Maintainer": maintainer()}
    given |= {"Installed-Size": str(size // 1024 + 1), "Priority": "optional"}
    given |= {field.replace("_", "-"): text for field, text in fields.items()}
    control = tree / "DEBIAN"
    control.mkdir(exist_ok=True)
    (control / "control").write_text("".join(f"{field}: {text}\n" for field, text in given.items()))
    file = out / f"{name}_{version}_{architecture}.deb"
    subprocess.run(
        ["dpkg-deb", "--root-owner-group", "-Zxz", "--build", tree, file], check=True, stdout=subprocess.DEVNULL
    )


def move(source: Path, target: Path, pattern: str) -> None:
    """Moves the files of a pattern from one tree to another."""
    for path in list(source.glob(pattern)):
        to = target / path.relative_to(source)
        to.parent.mkdir(parents=True, exist_ok=True)
        path.rename(to)


def copyright_of(tree: Path, package: str, crate: str, target: str) -> None:
    """The licences of a crate, where Debian has them for each package."""
    contents.write_licences(tree / "usr/share/doc" / package / "copyright", target, crate)


def packages(out: Path, tree: Path, target: str, glibc: str) -> None:
    """Divides what CMake has installed below `tree` among the packages."""
    agent(out, tree, target, glibc)
    library(out, tree, target, glibc)


def library(out: Path, tree: Path, target: str, glibc: str) -> None:
    """The shared library for programs, and the rest of the tree for those who compile them."""
    version, architecture = contents.version(), ARCHITECTURES[target]
    soname = ".".join(version.split(".")[:2])
    name = f"libgossip{soname}"
    runtime = tree.with_name("runtime")
    move(tree, runtime, "usr/lib/*/libgossip.so.*")
    copyright_of(runtime, name, "gossip-ffi", target)
    (runtime / "DEBIAN").mkdir()
    (runtime / "DEBIAN/triggers").write_text("activate-noawait ldconfig\n")
    (runtime / "DEBIAN/shlibs").write_text(f"libgossip {soname} {name} (>= {version})\n")
    build(
        out, runtime, name, version, architecture, Section="libs", Multi_Arch="same",
        Depends=f"libc6 (>= {glibc}), libgcc-s1",
        Description="cluster membership and messages, compatible with memberlist",
    )  # fmt: skip
    copyright_of(tree, "libgossip-dev", "gossip-ffi", target)
    build(
        out, tree, "libgossip-dev", version, architecture, Section="libdevel",
        Depends=f"{name} (= {version}), libc6-dev | libc-dev", Suggests="gossip-agent",
        Description="headers, static library and manual of libgossip, for C and C++",
    )  # fmt: skip


def agent(out: Path, installed: Path, target: str, glibc: str) -> None:
    """The command and the agent's systemd unit. It takes the command's files out of `installed`."""
    tree = installed.with_name("agent")
    for folder in ("bin", "share/man", "share/bash-completion", "share/zsh", "share/fish"):
        move(installed, tree, f"usr/{folder}")
    # Debian's zsh looks here for the completions of packages.
    (tree / "usr/share/zsh/site-functions").rename(tree / "usr/share/zsh/vendor-completions")
    page = tree / "usr/share/man/man1/gossip.1"
    page.with_suffix(".1.gz").write_bytes(gzip.compress(page.read_bytes(), mtime=0))
    page.unlink()
    copyright_of(tree, "gossip-agent", "gossip-command", target)
    for folder in ("manual", "examples"):
        shutil.copytree(installed / "usr/share/doc/gossip" / folder, tree / "usr/share/doc/gossip-agent" / folder)
    for file_name, text in {
        "usr/lib/systemd/system/gossip-agent.service": (HERE / "gossip-agent.service").read_text(),
        "DEBIAN/preinst": BEFORE_INSTALL,
        "DEBIAN/postinst": AFTER_INSTALL,
        "DEBIAN/prerm": BEFORE_REMOVAL,
        "DEBIAN/postrm": AFTER_REMOVAL,
    }.items():
        path = tree / file_name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        if text.startswith("#!"):
            path.chmod(0o755)
    (tree / "etc/gossip").mkdir(parents=True)
    build(
        out, tree, "gossip-agent", contents.version(), ARCHITECTURES[target], Section="net",
        # procps has /bin/kill, for `systemctl reload`.
        Depends=f"adduser, procps, libc6 (>= {glibc}), libgcc-s1",
        Description="the command gossip, and a member of memberlist clusters with a dashboard",
    )  # fmt: skip

"""Debian packages: the library, its development files, and the agent."""

from __future__ import annotations

import gzip
import os
import platform
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
HERE = ROOT / "packaging"
MAINTAINER = "The gossip maintainers <maintainers@gossip.invalid>"
# What Debian calls the targets that there are packages for.
ARCHITECTURES = {"x86_64-unknown-linux-gnu": "amd64", "aarch64-unknown-linux-gnu": "arm64"}

COMMAND = """#!/usr/bin/python3
import sys

from gossip_agent.cli.main import main

sys.exit(main())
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
    if command -v py3compile >/dev/null; then py3compile -p gossip-agent; fi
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
if command -v py3clean >/dev/null; then py3clean -p gossip-agent; fi
"""
# The configuration and the keys stay: the operator has created them, and they may be the only copy.
AFTER_REMOVAL = """#!/bin/sh
set -e
if [ "$1" = purge ]; then rm -f /etc/systemd/system/multi-user.target.wants/gossip-agent.service; fi
if [ -d /run/systemd/system ]; then systemctl --system daemon-reload || true; fi
"""


def libraries(target: str) -> str:
    """The folder of libraries below /usr."""
    return f"lib/{target.replace('-unknown', '')}"


def build(out: Path, tree: Path, name: str, version: str, architecture: str, **fields: str) -> None:
    """Packages a tree. `fields` go into the control file, with - in place of _."""
    for path in [tree, *tree.rglob("*")]:
        if not path.is_symlink():
            path.chmod(0o755 if path.is_dir() or os.access(path, os.X_OK) else 0o644)
    size = sum(path.stat().st_size for path in tree.rglob("*") if path.is_file() and not path.is_symlink())
    given = {"Package": name, "Version": version, "Architecture": architecture, "Maintainer": MAINTAINER}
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


def copyright_of(tree: Path, package: str, licences: Path) -> None:
    """The licences, where Debian has them for each package."""
    folder = tree / "usr/share/doc" / package
    folder.mkdir(parents=True, exist_ok=True)
    shutil.copy(licences, folder / "copyright")


def library(out: Path, tree: Path, version: str, architecture: str, glibc: str) -> None:
    """The shared library for programs, and the rest of the tree for those who compile them."""
    soname = ".".join(version.split(".")[:2])
    name = f"libgossip{soname}"
    runtime = tree.with_name("runtime")
    move(tree, runtime, "usr/lib/*/libgossip.so.*")
    licences = tree / "usr/share/doc/gossip/LICENCES.txt"
    copyright_of(runtime, name, licences)
    (runtime / "DEBIAN").mkdir()
    (runtime / "DEBIAN/triggers").write_text("activate-noawait ldconfig\n")
    (runtime / "DEBIAN/shlibs").write_text(f"libgossip {soname} {name} (>= {version})\n")
    build(
        out, runtime, name, version, architecture, Section="libs", Multi_Arch="same",
        Depends=f"libc6 (>= {glibc}), libgcc-s1",
        Description="cluster membership and messages, compatible with memberlist",
    )  # fmt: skip
    copyright_of(tree, "libgossip-dev", licences)
    licences.unlink()
    build(
        out, tree, "libgossip-dev", version, architecture, Section="libdevel",
        Depends=f"{name} (= {version}), libc6-dev | libc-dev",
        Description="headers, static library and manual of libgossip, for C and C++",
    )  # fmt: skip


def agent(out: Path, tree: Path, wheel: Path, version: str, architecture: str, glibc: str) -> None:
    """The agent, its systemd unit and the Python package."""
    modules = tree / "usr/lib/python3/dist-packages"
    modules.mkdir(parents=True)
    with zipfile.ZipFile(wheel) as file:
        file.extractall(modules)
    runs = modules
    if ARCHITECTURES.get(f"{platform.machine()}-unknown-linux-gnu") != architecture:
        # Its compiled part is for another processor.
        plain = ["--locked", "--config=profile.dev.opt-level=0", "--config=profile.dev.debug=0"]
        subprocess.run(
            [sys.executable, ROOT / "bindings/python/dev_build.py", *plain], check=True, stdout=subprocess.DEVNULL
        )
        runs = ROOT / "bindings/python/src"
    doc = tree / "usr/share/doc/gossip-agent"
    copyright_of(tree, "gossip-agent", next(modules.glob("*.dist-info/**/LICENCES.txt")))
    # Browsers resolve the manual's links to ../examples without following the symbolic link.
    shutil.copytree(modules / "gossip/examples", doc / "examples")
    (doc / "manual").symlink_to("../../../lib/python3/dist-packages/gossip/manual")
    for file_name, text in {
        "usr/bin/gossip": COMMAND,
        "usr/lib/systemd/system/gossip-agent.service": (HERE / "gossip-agent.service").read_text(),
        "usr/share/bash-completion/completions/gossip": shown(runs, "completion", "bash"),
        "usr/share/zsh/vendor-completions/_gossip": shown(runs, "completion", "zsh"),
        "usr/share/fish/vendor_completions.d/gossip.fish": shown(runs, "completion", "fish"),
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
    page = tree / "usr/share/man/man1/gossip.1.gz"
    page.parent.mkdir(parents=True)
    page.write_bytes(gzip.compress(shown(runs, "man").encode(), mtime=0))
    build(
        out, tree, "gossip-agent", version, architecture, Section="net",
        # procps has /bin/kill, for `systemctl reload`.
        Depends=f"python3 (>= 3.11), adduser, procps, libc6 (>= {glibc}), libgcc-s1",
        Description="a member of memberlist clusters, with a dashboard and commands",
    )  # fmt: skip


def shown(modules: Path, *command: str) -> str:
    """What a command of the packaged `gossip` prints."""
    words = [sys.executable, "-B", "-m", "gossip", *command]
    place = {**os.environ, "PYTHONPATH": str(modules)}
    return subprocess.run(words, env=place, capture_output=True, text=True, check=True).stdout

"""Compilers for other platforms. None of this is needed to build for the local machine.

Rust and zig are installed on first use, in ~/.cache/gossip. Debian's cross compilers must already be there.
"""

import os
import platform
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "gossip"
OLDEST_RUST: str = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["rust-version"]
# Without a third number, Cargo means the first release of that version, but rustup would install the latest.
OLDEST_RELEASE = OLDEST_RUST if OLDEST_RUST.count(".") == 2 else f"{OLDEST_RUST}.0"
MACS = ("aarch64-apple-darwin", "x86_64-apple-darwin")


@dataclass(frozen=True)
class Target:
    """A Linux platform, with the names that different tools have for it."""

    triple: str
    debian: str
    qemu: str

    @property
    def is_musl(self) -> bool:
        return self.triple.endswith("musl")

    @property
    def is_emulated(self) -> bool:
        return self.qemu != platform.machine()

    @property
    def gnu(self) -> str:
        """The name that GCC and zig use."""
        return f"{self.qemu}-linux-{self.triple.rpartition('-')[2]}"

    @property
    def with_musl(self) -> str:
        """The target of the static command for this processor."""
        return self.triple.replace("-gnu", "-musl")

    @property
    def static_command(self) -> str:
        """The name of that program in a release. Docker calls these processors as Debian does."""
        return f"gossip-linux-{self.debian}"

    def compiler(self, cpp: bool = False) -> list[str]:
        """The command that compiles C or C++."""
        if self.is_musl:
            program = next(zig().parent.glob("lib/*/site-packages/ziglang/zig"))
            # By default zig links musl statically, and such a program can't load libraries. It also adds a sanitizer,
            # which needs a newer musl than Debian's.
            return [str(program), "c++" if cpp else "cc", "-target", self.gnu, "-dynamic", "-fno-sanitize=all"]
        name = "g++" if cpp else "gcc"
        return [need(f"{self.gnu}-{name}", f"{name}-{self.gnu}")]

    def c23_compiler(self) -> list[str]:
        """The same for C23. Debian's GCC is too old for that, but clang uses its libraries."""
        if self.is_musl:
            return self.compiler()
        return [need("clang-22", "clang-22"), f"--target={self.triple}"]


TARGETS = {
    "x86-64": Target("x86_64-unknown-linux-gnu", "amd64", "x86_64"),
    "arm64": Target("aarch64-unknown-linux-gnu", "arm64", "aarch64"),
    "arm32": Target("armv7-unknown-linux-gnueabihf", "armhf", "arm"),
    "x86-64-musl": Target("x86_64-unknown-linux-musl", "amd64", "x86_64"),
    "arm64-musl": Target("aarch64-unknown-linux-musl", "arm64", "aarch64"),
}
BY_TRIPLE = {target.triple: target for target in TARGETS.values()}


def need(program: str, package: str) -> str:
    """The path of a program; exits if it is missing."""
    return shutil.which(program) or sys.exit(f"{program} is missing: install the Debian package {package}")


def output(*command: str | Path, folder: Path = ROOT, environment: dict[str, str] | None = None) -> str:
    """The output of a command; exits if it fails."""
    env = os.environ | (environment or {})
    done = subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, errors="replace", check=False)
    if done.returncode:
        sys.exit(f"{' '.join(map(str, command))} failed with status {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


@contextmanager
def creating(folder: Path) -> Iterator[Path]:
    """Yields a path that becomes `folder` on success, so that an interrupted run leaves nothing incomplete."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    print(f"preparing {folder}", flush=True)
    with tempfile.TemporaryDirectory(dir=folder.parent) as work:
        yield Path(work, "new")
        Path(work, "new").rename(folder)


def zig() -> Path:
    """The folder with zig, cargo-zigbuild and maturin, which link against musl or an old glibc."""
    programs = CACHE / "zig/bin"
    if not (programs / "cargo-zigbuild").exists():
        output(sys.executable, "-m", "venv", programs.parent)
        output(programs / "pip", "install", "--quiet", "maturin>=1.17,<2", "cargo-zigbuild>=0.20", "ziglang>=0.13")
    return programs


def has_standard_library(triple: str, rustc: str | Path = "rustc") -> bool:
    """Whether this compiler can build for a target."""
    return Path(output(rustc, "--print", "target-libdir", "--target", triple)).exists()


def oldest_rust(triple: str) -> Path:
    """The folder with cargo and rustc of the oldest supported version, which can build for this target."""
    rustup = need("rustup", "rustup")
    output(rustup, "toolchain", "install", OLDEST_RELEASE, "--profile=minimal", "--no-self-update")
    programs = Path(output(rustup, "which", "--toolchain", OLDEST_RELEASE, "cargo")).parent
    if not has_standard_library(triple, programs / "rustc"):
        output(rustup, "target", "add", "--toolchain", OLDEST_RELEASE, triple)
    return programs

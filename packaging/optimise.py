#!/usr/bin/env python3
"""Runs a release build with fat LTO and a profile: optimise.py [--wheel OUT] FOLDER COMMAND...

COMMAND is cargo's for the C library, or with --wheel maturin's. It runs twice. The first build counts its branches
during a workload of packaging/training. The second is optimised for these counts, and has FOLDER/final as its target
folder. A build for another platform can't run here, so it gets fat LTO alone.

LLVM_PROFDATA, RUSTC and CC name the tools.
"""

import argparse
import hashlib
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
TRAINING = ROOT / "packaging/training"
TRAINING_SECONDS_MAX = 1200

# These crates choose their code by processor, and the code for other processors would count as cold. Without a profile,
# they are optimised as usual. In a symbol, a name follows its length.
WITHOUT_PROFILE = "_(3aes|7aes_gcm|3ctr|5ghash|7polyval|9crc32fast)"

# RUSTFLAGS would replace the flags in the user's configuration. Build scripts and macros have no opt-level.
WRAPPER = """#!/bin/sh
case " $* " in *" opt-level="*) set -- "$@" {flags} ;; esac
case " $* " in *" cdylib "*" opt-level="*) set -- "$@" --emit=obj ;; esac
exec "$@"
"""


def output(*command: str | Path) -> str:
    """The output of a command that must succeed."""
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def rustc(*words: str) -> str:
    return output(os.environ.get("RUSTC") or "rustc", *words)


def runs_here(command: Sequence[str]) -> bool:
    """Whether a command builds for this machine. Only Linux counts, because `check_applied` reads ELF."""
    host = rustc("--print", "host-tuple")
    # For zig, the version of glibc follows the target.
    return "-linux-" in host and all(name == host for name in re.findall(r" --target[ =]([\w-]+)", " ".join(command)))


def llvm_version(text: str) -> str:
    found = re.search(r"LLVM version:? (\d+)", text)
    return found[1] if found else "unknown"


def find_profdata() -> str:
    """The llvm-profdata of the compiler's LLVM. The format of profiles changes between major versions."""
    version = llvm_version(rustc("-vV"))
    of_rustup = Path(rustc("--print", "target-libdir")).with_name("bin") / "llvm-profdata"
    chosen = os.environ.get("LLVM_PROFDATA", "").strip()
    problem = f"{chosen or 'it'} was not found"
    for name in [chosen] if chosen else [str(of_rustup), f"llvm-profdata-{version}", "llvm-profdata"]:
        if path := shutil.which(name):
            # Old versions take this option only after a subcommand.
            answer = subprocess.run([path, "merge", "--version"], capture_output=True, text=True, check=False)
            if (found := llvm_version(answer.stdout)) == version:
                return path
            problem = f"the version of {path} is {found}"
    sys.exit(
        f"an optimised build needs llvm-profdata {version}, but {problem}: run `rustup component add llvm-tools`, "
        f"install Debian's llvm-{version}, or set LLVM_PROFDATA to its path"
    )


@dataclass(frozen=True)
class Build:
    """One run of the command, in a target folder of its own."""

    command: Sequence[str]
    folder: Path
    is_wheel: bool

    @property
    def code(self) -> Path:
        """The library's object file. It has the default path, because rustc splits the value of --emit at commas."""
        return max(self.folder.glob("**/release/build/gossip-*/*/out/*.o"), key=os.path.getmtime)

    def run(self, *flags: str) -> str:
        """Builds with more flags for rustc, and returns the messages."""
        script = WRAPPER.format(flags=shlex.join(flags))
        wrapper = self.folder / "rustc"
        # Cargo doesn't see these flags, so it would reuse crates that were built with others.
        if not wrapper.exists() or wrapper.read_text() != script:
            shutil.rmtree(self.folder, ignore_errors=True)
            self.folder.mkdir(parents=True)
            wrapper.write_text(script)
        wrapper.chmod(0o755)
        environment = os.environ | {
            "RUSTC_WRAPPER": str(wrapper),
            "CARGO_TARGET_DIR": str(self.folder),
            "CARGO_BUILD_BUILD_DIR": str(self.folder),
            "CARGO_INCREMENTAL": "0",
            # opt-level "s" would triple the instructions for AES on processors without VAES.
            "CARGO_PROFILE_RELEASE_LTO": "fat",
            "CARGO_PROFILE_RELEASE_CODEGEN_UNITS": "1",
        }
        shutil.rmtree(self.folder / "wheels", ignore_errors=True)
        messages = ""
        # Make passes its job server in file descriptors.
        with subprocess.Popen(self.command, env=environment, stderr=subprocess.PIPE, text=True, close_fds=False) as job:
            for line in job.stderr or ():
                sys.stderr.write(line)
                messages += line
        if job.returncode:
            raise subprocess.CalledProcessError(job.returncode, self.command)
        return messages

    def product(self) -> Path:
        """The wheel or the shared library."""
        paths = self.folder.glob("wheels/*.whl" if self.is_wheel else "**/release/libgossip.so")
        return max(paths, key=os.path.getmtime)

    def workload(self) -> Path:
        return TRAINING / ("workload.py" if self.is_wheel else "workload.c")


def instrument(command: Sequence[str], folder: Path, is_wheel: bool) -> Build:
    """Builds the library with counters."""
    # LLVM derives most counts from differences of others, so threads must not lose an increment.
    flags = ["-Cprofile-generate", "-Cllvm-args=-instrprof-atomic-counter-update-all"]
    # zig fails at rustc's `-u __llvm_profile_runtime`. This build runs only here, so it may need this machine's glibc.
    if "zigbuild" in command or "--zig" in command:
        flags.append("-Clinker=cc")
    if "--zig" in command:
        at = command.index("--zig")
        command = [*command[:at], "--auditwheel=skip", *command[at:]]
    build = Build(command, folder, is_wheel)
    build.run(*flags)
    return build


def train(build: Build, work: Path) -> list[Path]:
    """Runs the workload with an instrumented build, and returns its raw profiles."""
    environment = os.environ | {"LLVM_PROFILE_FILE": str(work / "%p.profraw")}
    command: list[str | Path]
    if build.is_wheel:
        with zipfile.ZipFile(build.product()) as wheel:
            wheel.extractall(work)
        environment["PYTHONPATH"] = str(work)
        command = [sys.executable, build.workload()]
    else:
        command = [work / "workload"]
        # Preloading satisfies the soname, for which cargo makes no link, and wins over an installed library.
        library = shutil.copy(build.product(), work)
        environment["LD_PRELOAD"] = "./libgossip.so"
        compiler = shlex.split(os.environ.get("CC") or "cc")
        output(*compiler, "-O1", f"-I{ROOT}/include", build.workload(), library, "-o", *command)
    subprocess.run(command, cwd=work, env=environment, timeout=TRAINING_SECONDS_MAX, check=True)
    return list(work.glob("*.profraw"))


def record_profile(build: Build, profdata: str) -> Path:
    """The profile of an instrumented build. It is kept until the code or the workload changes."""
    inputs = build.code.read_bytes() + build.workload().read_bytes() + WITHOUT_PROFILE.encode()
    digest = hashlib.sha256(inputs).hexdigest()
    profile = build.folder / f"{digest[:16]}.profdata"
    if not profile.exists():
        with tempfile.TemporaryDirectory(dir=build.folder) as work:
            merged = Path(work, "merged")
            if raw := train(build, Path(work)):
                output(profdata, "merge", f"--no-function={WITHOUT_PROFILE}", "-o", merged, *raw)
            if not raw or "gossip_core" not in output(profdata, "show", "--covered", merged):
                sys.exit(f"the profile is empty: {build.workload()} has recorded no function of gossip-core")
            merged.rename(profile)
    return profile


def check_applied(build: Build, messages: str) -> None:
    """LLVM only warns if a function differs from its profile, and says nothing if the profile has other names."""
    if "hash mismatch" in messages:
        problem = "some functions have changed since the training"
    elif not re.search(rb"\.text\.hot\.\w*gossip_core", build.code.read_bytes()):
        problem = "the compiler has found no hot function of gossip-core in it"
    else:
        return
    sys.exit(f"the profile doesn't apply: {problem}; remove {build.folder.parent}, and build again")


def optimise(command: Sequence[str], folder: Path, is_wheel: bool) -> Build:
    """Runs all steps, and returns the last build."""
    final = Build(command, folder / "final", is_wheel)
    if not runs_here(command):
        print("building with fat LTO alone: a profile needs a native build on Linux", flush=True)
        final.run()
        return final
    profdata = find_profdata()
    print("step 1 of 3: building with counters", flush=True)
    instrumented = instrument(command, folder / "instrumented", is_wheel)
    print("step 2 of 3: training on loopback", flush=True)
    profile = record_profile(instrumented, profdata)
    print("step 3 of 3: building with the profile", flush=True)
    check_applied(final, final.run(f"-Cprofile-use={profile}"))
    return final


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--wheel", type=Path, metavar="OUT", help="the folder that receives the wheel")
    parser.add_argument("folder", type=Path)
    parser.add_argument("command", nargs=argparse.PARSER)
    given = parser.parse_args()
    try:
        final = optimise(given.command, given.folder.resolve(), given.wheel is not None)
        if given.wheel:
            given.wheel.mkdir(parents=True, exist_ok=True)
            shutil.copy(final.product(), given.wheel)
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(f"the optimised build has failed: {error}")


if __name__ == "__main__":
    main()

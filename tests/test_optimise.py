"""Tests the steps of packaging/optimise.py with a tiny crate in the place of the library."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from rig.paths import ROOT

MANIFEST = """
package = { name = "gossip-probe", edition = "2024" }
lib = { name = "gossip", path = "lib.rs", crate-type = ["cdylib"] }
profile.release.panic = "abort"
[workspace]
"""

# Without the standard library, LTO takes a fraction of a second.
LIBRARY = """
#![no_std]
#[link(name = "c")]
unsafe extern "C" {}
#[panic_handler]
fn panic(_: &core::panic::PanicInfo) -> ! { loop {} }
#[inline(never)]
fn gossip_core_step(n: u32) { for i in 0..n { core::hint::black_box(i); } }
#[unsafe(no_mangle)]
extern "C" fn work(n: u32) { gossip_core_step(n) }
"""


class Project:
    @pytest.fixture(autouse=True)
    def prepare(self, tmp_path: Path) -> None:
        self.root = tmp_path / "with space, and comma"
        (self.root / "packaging/training").mkdir(parents=True)
        shutil.copy(ROOT / "packaging/optimise.py", self.root / "packaging")
        (self.root / "Cargo.toml").write_text(MANIFEST)
        (self.root / "lib.rs").write_text(LIBRARY)
        self.train_with("for (int i = 0; i < 1000; i++) work(i);")

    def train_with(self, code: str) -> None:
        program = f"#include <unistd.h>\nvoid work(unsigned);\nint main(void) {{ {code} }}"
        (self.root / "packaging/training/workload.c").write_text(program)

    def build(self, script: str = "cargo build --release", *, error: str = "", **variables: str) -> str:
        command = [sys.executable, "packaging/optimise.py", "out", "sh", "-c", script]
        done = subprocess.run(command, cwd=self.root, env=os.environ | variables, capture_output=True, text=True)
        assert done.returncode == (1 if error else 0), done.stderr
        assert error in done.stderr
        return done.stdout + done.stderr


class TestTools(Project):
    """These tests compile nothing, and need no llvm-profdata."""

    def test_a_missing_tool_is_named_before_the_build(self) -> None:
        assert "step 1" not in self.build(error="needs llvm-profdata", LLVM_PROFDATA="./missing")

    def test_a_tool_of_another_version_is_refused(self) -> None:
        (self.root / "old").write_text("#!/bin/sh\necho Debian LLVM version 14.0.6")
        (self.root / "old").chmod(0o755)
        self.build(error="the version of ./old is 14", LLVM_PROFDATA="./old")

    def test_another_platform_gets_fat_lto_alone(self) -> None:
        script = "echo lto=$CARGO_PROFILE_RELEASE_LTO --target riscv64gc-unknown-linux-gnu.2.27"
        assert self.build(script, LLVM_PROFDATA="./missing").count("lto=fat") == 1


class TestProfiles(Project):
    def test_only_a_change_repeats_the_training_and_the_builds(self) -> None:
        assert self.build().count("Compiling") == 2
        assert self.build().count("Compiling") == 0
        self.train_with("for (int i = 0; i < 2000; i++) work(9);")
        assert self.build().count("Compiling") == 1
        (self.root / "lib.rs").write_text(LIBRARY.replace("_step", "_turn"))
        assert self.build().count("Compiling") == 2

    def test_the_rustflags_of_the_user_apply(self) -> None:
        (self.root / "lib.rs").write_text(LIBRARY + '#[cfg(not(mine))] compile_error!("overridden");')
        self.build(CARGO_BUILD_RUSTFLAGS="--cfg=mine")

    def test_a_failed_training_fails_the_build(self) -> None:
        self.train_with("work(1000); return 7;")
        self.build(error="exit status 7")

    def test_an_empty_profile_fails_the_build(self) -> None:
        for code in ("return 0;", "work(1000); _exit(0);"):
            self.train_with(code)
            self.build(error="the profile is empty")

    def test_a_profile_with_other_names_fails_the_build(self) -> None:
        self.build("cargo build --release && sed -i s/_step/_turn/g lib.rs", error="no hot function")

    def test_a_profile_with_other_branches_fails_the_build(self) -> None:
        self.build("cargo build --release && sed -i 's/for i in 0..n/let i = n;/' lib.rs", error="have changed")

"""Which crates cargo reuses from an earlier build."""

import os
import re
import subprocess
from pathlib import Path

import pytest
from support import ROOT


@pytest.mark.slow
def test_crates_that_were_built_without_the_wrapper_are_not_reused(tmp_path: Path) -> None:
    (tmp_path / "Cargo.toml").write_text("package.name = 'probe'\nlib.path = 'lib.rs'\n[workspace]")
    (tmp_path / "lib.rs").write_text("#[inline(never)] pub fn work() {}")

    def build(folder: str, wrapper: str | Path) -> bytes:
        command = [os.environ.get("CARGO", "cargo"), "build", "--release", f"--target-dir={folder}"]
        subprocess.run(command, cwd=tmp_path, env=os.environ | {"RUSTC_WRAPPER": str(wrapper)}, check=True)
        return subprocess.check_output(["nm", "libprobe.rlib"], cwd=tmp_path / folder / "release")

    # pip builds without the wrapper.
    build("used", "")

    assert build("used", ROOT / ".cargo/rustc") == build("fresh", ROOT / ".cargo/rustc")


@pytest.mark.slow
def test_clippy_reuses_the_dependencies_that_were_checked_before(tmp_path: Path) -> None:
    (tmp_path / "Cargo.toml").write_text(
        "package.name = 'probe'\nlib.path = 'lib.rs'\ndependencies.other.path = 'other'\nworkspace.exclude = ['other']"
    )
    (tmp_path / "other").mkdir()
    (tmp_path / "other/Cargo.toml").write_text("package.name = 'other'\nlib.path = '../lib.rs'")
    (tmp_path / "lib.rs").touch()

    def checked_by(subcommand: str) -> list[str]:
        command = [os.environ.get("CARGO", "cargo"), subcommand, "--target-dir=target", "--color=never"]
        variables = os.environ | {"RUSTC_WRAPPER": str(ROOT / ".cargo/rustc")}
        ended = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=True)
        return re.findall(r"Checking (\w+)", ended.stderr)

    assert checked_by("check") == ["other", "probe"]
    assert checked_by("clippy") == ["probe"]

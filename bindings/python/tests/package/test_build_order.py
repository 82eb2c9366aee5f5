"""Which crates cargo reuses from an earlier build."""

import os
import re
import subprocess
from pathlib import Path
from subprocess import STDOUT

import pytest
from support import ROOT

WRAPPER = ROOT / ".cargo/rustc"


@pytest.mark.slow
def test_crates_that_were_built_without_the_wrapper_are_not_reused(tmp_path: Path) -> None:
    (tmp_path / "Cargo.toml").write_text("package.name = 'probe'\nlib.path = 'lib.rs'\n[workspace]")
    (tmp_path / "lib.rs").touch()

    def is_compiled(wrapper: str | Path) -> bool:
        command = [os.environ.get("CARGO", "cargo"), "build", "--target-dir=target"]
        variables = os.environ | {"RUSTC_WRAPPER": str(wrapper)}
        return "Compiling" in subprocess.check_output(command, cwd=tmp_path, env=variables, stderr=STDOUT, text=True)

    # pip builds without the wrapper.
    assert [is_compiled(wrapper) for wrapper in ("", WRAPPER, WRAPPER)] == [True, True, False]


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
        variables = os.environ | {"RUSTC_WRAPPER": str(WRAPPER)}
        ended = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=True)
        return re.findall(r"Checking (\w+)", ended.stderr)

    assert checked_by("check") == ["other", "probe"]
    assert checked_by("clippy") == ["probe"]

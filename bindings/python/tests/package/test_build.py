"""The settings with which pip builds the package."""

import os
import subprocess
import tomllib
from pathlib import Path

import pytest
from support import ROOT


@pytest.mark.parametrize("table", ["build", "target.'cfg(unix)'"])
@pytest.mark.parametrize("flags", ["--cfg=mine", ["--cfg=mine"]])
def test_the_rustflags_of_the_user_apply(tmp_path: Path, table: str, flags: str | list[str]) -> None:
    (tmp_path / ".cargo").mkdir()
    (tmp_path / ".cargo/config.toml").write_text(f"{table}.rustflags = {flags!r}")
    (tmp_path / "Cargo.toml").write_text("package.name = 'probe'\nlib.path = 'lib.rs'\n[workspace]")
    (tmp_path / "lib.rs").write_text('#[cfg(not(mine))] compile_error!("the flags were overridden");')
    settings = tomllib.loads((ROOT / "bindings/python/pyproject.toml").read_text())["tool"]["maturin"]["config"]
    command = [os.environ.get("CARGO", "cargo"), "check", "--target-dir=.", *(f"--config={it}" for it in settings)]
    variables = {name: value for name, value in os.environ.items() if not name.endswith("RUSTFLAGS")}

    subprocess.run(command, cwd=tmp_path, env=variables, check=True)

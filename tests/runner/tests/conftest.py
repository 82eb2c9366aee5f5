from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from runner.keeper import Keeper
from runner.launch import Launcher


@pytest.fixture
def launcher(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Launcher]:
    """Its logs are in a folder of the test. A skip doesn't fail, whichever run has started these tests."""
    monkeypatch.delenv("CI", raising=False)
    monkeypatch.delenv("MAKELEVEL", raising=False)
    with closing(Keeper()) as keeper:
        yield Launcher(tmp_path / "logs", keeper)

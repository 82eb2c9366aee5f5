"""The examples in C and C++, as their users run them. The Python package's tests have the examples that work with it."""

import os
from collections.abc import Iterator

import pytest
from copies import PROGRAMS
from rig.process import supervised


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "slow: `make test` leaves it to .ci/run")
    config.add_cleanup(PROGRAMS.cleanup)


@pytest.fixture(autouse=True)
def isolated(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """No copy joins the developer's own pool, or outlives its test."""
    for name in [name for name in os.environ if name.startswith("GOSSIP_")]:
        monkeypatch.delenv(name)
    with supervised():
        yield

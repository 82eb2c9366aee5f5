"""Workers in C, on hosts behind a firewall and with a key: pytest -n 3 tests/workers [--full]

With --full, every trial has eight workers on each host, more repetitions, and the default `ready_timeout`.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest
from lab import Lab
from rig.network import own_names
from rig.sandbox import Sandbox


@pytest.fixture
def lab(sandbox: Sandbox, is_full: bool) -> Iterator[Lab]:
    sandbox.build(Path(__file__).with_name("worker.c"))
    with own_names():
        yield Lab(is_full)


@pytest.fixture(scope="session")
def released_package(last_release: Path) -> str:
    """The folder for PYTHONPATH."""
    return str(last_release / "bindings/python/src")


def pytest_itemcollected(item: pytest.Item) -> None:
    item.add_marker(pytest.mark.needs("nft", "ss", "tc"))

"""Makes a test fail if it leaves a socket, a thread of the library, or anything with a `ResourceWarning` behind."""

import gc
from collections.abc import Iterator

import pytest
from gossip.testing._leaks import resources, wait_until

SETTLE = 10.0
"""Seconds that other threads have to close their sockets and end."""


def sockets_and_threads() -> set[str]:
    """Pipes and pollers don't count: uvloop, grpcio and multiprocessing keep some until the process ends."""
    return {each for each in resources() if each.startswith("thread") or "(socket:" in each}


@pytest.fixture(scope="session")
def frozen_heap() -> Iterator[None]:
    """Hides older objects from the collector, so that a collection takes time only for the objects of one test."""
    gc.freeze()
    yield
    gc.unfreeze()


@pytest.fixture(autouse=True)
def no_leaks(request: pytest.FixtureRequest, frozen_heap: None) -> Iterator[None]:
    """Collects the test's garbage now. Otherwise its warnings would fail whichever test runs at the next collection."""
    before, failures = sockets_and_threads(), request.session.testsfailed

    def left() -> set[str]:
        # Listed first: a thread that ends after the collection may leave more garbage.
        found = sockets_and_threads() - before
        gc.collect()
        return found

    yield
    # A failed or interrupted test didn't reach its clean-up, and its traceback keeps its variables.
    has_failed = request.session.testsfailed > failures or request.session.exitstatus == pytest.ExitCode.INTERRUPTED
    if left() and not has_failed:
        wait_until(lambda: not left(), SETTLE)
    leaked = sockets_and_threads() - before
    gc.freeze()
    if leaked and not has_failed:
        pytest.fail(f"the test left behind: {', '.join(sorted(leaked))}", pytrace=False)

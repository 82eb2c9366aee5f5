"""Divides the tests between `make test` and .ci/run. A plain `pytest` runs all of them.

`--quick=FILE` leaves out the tests that are marked `slow`, or call `need`. It writes the names of the tests that did
run to FILE, and `--rest=FILE` runs all others. So no test can fall between the two.
"""

from pathlib import Path

import pytest

DEFERRED = "left to .ci/run"

_is_quick = False
_ran: list[str] = []


def defer() -> None:
    """Ends the calling test in the quick tier, whose tests don't depend on what else is installed."""
    if _is_quick:
        pytest.skip(DEFERRED)


def pytest_configure(config: pytest.Config) -> None:
    global _is_quick
    _is_quick = config.getoption("quick") is not None
    config.addinivalue_line("markers", "slow: takes long, or needs root or a tool; `make test` leaves it to .ci/run")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", type=Path, metavar="FILE", help="run the quick tests, and list them in FILE")
    parser.addoption("--rest", type=Path, metavar="FILE", help="run the tests that FILE doesn't list")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    left_out: set[pytest.Item] = set()
    if _is_quick:
        left_out.update(item for item in items if item.get_closest_marker("slow"))
    elif listed := config.getoption("rest"):
        ran = set(listed.read_text().splitlines() if listed.exists() else ())
        left_out.update(item for item in items if item.nodeid in ran)
    config.hook.pytest_deselected(items=list(left_out))
    items[:] = [item for item in items if item not in left_out]


@pytest.hookimpl(tryfirst=True)
def pytest_report_teststatus(report: pytest.TestReport) -> tuple[str, str, str] | None:
    return ("deferred", "-", "DEFERRED") if report.skipped and DEFERRED in str(report.longrepr) else None


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if report.when == "call" and not report.skipped:
        _ran.append(report.nodeid)


def pytest_terminal_summary(config: pytest.Config) -> None:
    # Each worker of xdist knows only its own tests.
    if _is_quick and not hasattr(config, "workerinput") and (record := config.getoption("quick")):
        record.write_text("".join(f"{name}\n" for name in _ran))

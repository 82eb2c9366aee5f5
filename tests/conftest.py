"""Options and fixtures for the tests in this folder. The trials in workers, traffic, rollout and hosts need root."""

import fcntl
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest
from history import RELEASE, extract, require
from release_build import built_release
from rig import namespaces
from rig.commands import missing
from rig.paths import TARGET
from rig.process import supervised
from rig.sandbox import Sandbox, current_logs, sandboxed
from rig.skipping import skip


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("trials").addoption
    add("--full", action="store_true", help="workers and rollout: more processes and repetitions, default timeouts")
    add("--tools", action="store_true", help="traffic: only the trials with clients such as curl, haproxy and dig")
    former = "rollout: also update from the last release, or with --former=CHECKOUT from that built checkout"
    add("--former", nargs="?", const="", metavar="CHECKOUT", help=former)


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config: pytest.Config) -> None:
    """No process may outlive the run. The processes of xdist start later, inside the same namespace."""
    if not hasattr(config, "workerinput") and not namespaces.lacks():
        namespaces.own_processes()


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """The trials of other variants aren't skipped, because a skip means that the machine lacks something."""

    def is_chosen(item: pytest.Item) -> bool:
        if item.path.parent.name == "traffic":
            return bool(config.option.tools == item.path.name.endswith("_tools.py"))
        return config.option.former is not None or "former" not in getattr(item, "fixturenames", ())

    items[:] = filter(is_chosen, items)


def pytest_runtest_setup(item: pytest.Item) -> None:
    if {"sandbox", "shared_sandbox"} & set(getattr(item, "fixturenames", ())) and (lack := namespaces.lacks()):
        skip(f"needs {lack}")
    for mark in item.iter_markers("needs"):
        if absent := missing(*mark.args):
            skip(f"needs {', '.join(absent)}; .ci/install names the packages")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and (logs := current_logs()):
        report.sections.append(("Logs of the processes", logs))
    return report


@pytest.fixture
def no_processes_left() -> Iterator[None]:
    """Kills each `Process` that a test without a sandbox has started."""
    with supervised():
        yield


@pytest.fixture
def sandbox() -> Iterator[Sandbox]:
    with sandboxed() as box:
        yield box


@pytest.fixture(scope="module")
def shared_sandbox() -> Iterator[Sandbox]:
    """For servers that take long to start. The trials of such a file can't use `sandbox`."""
    with sandboxed() as box:
        yield box


@pytest.fixture(scope="session")
def is_full(pytestconfig: pytest.Config) -> bool:
    return bool(pytestconfig.option.full)


@pytest.fixture(scope="session")
def last_release() -> Path:
    """The folder of its sources and builds. It is built outside of the sandbox, because cargo may need the network."""
    with (TARGET / "last-release.lock").open("w") as lock:
        # Another process of xdist may be building it.
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            return built_release()
        except SystemExit:
            skip("needs a git clone whose history has the last release")


@pytest.fixture(scope="session")
def released_files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder of the last release's files, without a build."""
    try:
        require(RELEASE)
    except SystemExit:
        skip("needs a git clone whose history has the last release")
    return extract(RELEASE, tmp_path_factory.mktemp("release"))

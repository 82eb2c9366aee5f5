"""The order in which jobs start."""

import json
import re
from collections.abc import Sequence
from fnmatch import fnmatchcase
from pathlib import Path

import parts
import pytest
from rig.paths import ROOT

from runner.inputs import Inputs
from runner.jobs import Job, Priority, Result
from runner.launch import Launcher
from runner.programs import Program, tier_of
from runner.record import Record
from runner.schedule import Room, startable
from runner.selection import Selection
from runner.session import run_all

ROOM = Room(with_deadlines=2, others=1)
PROGRAMS = [
    Program("interop", Path("true"), ROOT / "tests/interop"),
    Program("tools", Path("true"), ROOT / "gossip-ffi"),
    Program("sim", Path("true"), ROOT / "gossip-core", {"ci": ["slow"], "release": ["large"]}),
]
SIMULATIONS = {"fresh-seeds", "fresh-publications", "planted", *(f"{name}-all-seeds" for name in parts.CI_SEEDS)}


def rounds(jobs: Sequence[Job], room: Room = ROOM) -> list[list[str]]:
    """The jobs that start together, if all take equally long."""
    passed: dict[str, bool] = {}
    found = []
    while started := [job.name for job in startable(jobs, [], passed, room)]:
        found.append(started)
        passed |= dict.fromkeys(started, True)
    return found


def test_a_lane_keeps_its_order_even_if_its_first_job_has_to_wait() -> None:
    lane = [Job("c", "first", [], lane="x", after=["build"]), Job("c", "second", [], lane="x")]
    assert rounds([Job("c", "build", []), *lane, Job("c", "free", [])]) == [["build", "free"], ["first"], ["second"]]


def test_a_job_that_needs_no_build_runs_during_it() -> None:
    build = Job("c", "build", [], priority=Priority.LOW)
    jobs = [build, Job("c", "test", [], after=["build"]), *(Job("c", name, []) for name in "abc")]
    assert rounds(jobs) == [["build", "a", "b"], ["test", "c"]]


def test_jobs_with_a_high_priority_do_not_compete_with_each_other() -> None:
    jobs = [*(Job("c", name, [], priority=Priority.HIGH) for name in ("first", "second")), Job("c", "normal", [])]
    assert rounds(jobs) == [["first", "normal"], ["second"]]


def test_only_idle_jobs_run_beside_one_that_must_be_alone() -> None:
    idle = [Job("c", name, [], priority=Priority.IDLE) for name in ("i", "j")]
    jobs = [*idle, Job("c", "before", []), Job("c", "alone", [], alone=True), Job("c", "later", [])]
    assert rounds(jobs) == [["i", "before"], ["j", "alone"], ["later"]]


def test_a_failed_build_keeps_only_its_own_jobs_from_running(
    launcher: Launcher, capsys: pytest.CaptureFixture[str]
) -> None:
    jobs = [
        Job("c", "build", ["false"], is_build=True),
        Job("c", "test", ["true"], after=["build"], lane="x"),
        Job("c", "report", ["true"], after=["test"]),
        Job("c", "lint", ["true"], lane="x"),
    ]
    results = run_all(lambda _: jobs, launcher, ROOM, lambda _: None)
    assert [(result.job.name, result.status) for result in results] == [("build", 1), ("lint", 0)]
    assert "not run: report, which needs test" in capsys.readouterr().out


def test_the_jobs_that_a_build_reveals_are_run(launcher: Launcher) -> None:
    def plan(results: Sequence[Result]) -> list[Job]:
        return [Job("c", "build", ["true"], is_build=True), *([Job("c", "found", ["true"])] if results else [])]

    assert [result.job.name for result in run_all(plan, launcher, ROOM, lambda _: None)] == ["build", "found"]


def test_every_job_of_the_project_can_start_and_has_a_name_of_its_own() -> None:
    jobs = [*parts.builds(is_quick=False), *parts.quick([]), *parts.ci([], PROGRAMS), *parts.release(PROGRAMS)]
    assert sorted(name for names in rounds(jobs) for name in names) == sorted(job.name for job in jobs)


def test_programs_of_the_same_name_in_the_core_and_the_command_get_a_job_each() -> None:
    programs = [Program("layers", Path("true"), ROOT / crate) for crate in ("gossip-core", "gossip-command")]

    assert [parts.rust(program).name for program in programs] == ["layers", "command-layers"]


def test_a_release_begins_with_the_fresh_seeds_and_ends_with_the_packages() -> None:
    found = rounds([*parts.builds(is_quick=False), *parts.release(PROGRAMS)])
    assert {"fresh-seeds", "advisories"} <= set(found[found.index(["all-test-programs"]) + 1])
    assert found[-1] == ["dist"]


def test_a_release_runs_each_test_of_a_simulation_once_and_beside_other_jobs() -> None:
    jobs = [job for job in parts.release(PROGRAMS) if job.name.startswith("sim-")]
    assert {job.name: job.command[-1] for job in jobs} == {
        "sim-all-seeds": "sim",
        "sim-slow-seeds": "slow",
        "sim-release": "large",
    }
    assert all(job.priority == Priority.IDLE and not job.alone for job in jobs)


def repeated_after_an_edit_of(file: str) -> set[str]:
    simulations = [Program(name, Path("true"), ROOT / "gossip-core") for name in parts.CI_SEEDS]
    jobs = parts.release([PROGRAMS[0], *simulations])
    return {job.name for job in jobs if any(fnmatchcase(file, pattern) for pattern in job.reads)}


def test_an_edit_of_the_library_repeats_every_job_of_a_release() -> None:
    everything = SIMULATIONS | {job.name for job in parts.release(PROGRAMS[:1])}
    for file in ("gossip-core/src/lib.rs", "gossip-os/Cargo.toml", "Cargo.lock", "gossip-core/tests/promises/a.patch"):
        assert repeated_after_an_edit_of(file) == everything


@pytest.mark.parametrize("file", ["design/RELIABILITY.md", "bindings/python/LICENCES.txt", "tests/c/pool.c", "unknown"])
def test_any_other_edit_repeats_all_jobs_except_the_simulations(file: str) -> None:
    assert repeated_after_an_edit_of("Cargo.lock") - repeated_after_an_edit_of(file) == SIMULATIONS


def test_only_the_release_tier_reuses_results() -> None:
    assert not any(job.is_reusable for job in (*parts.builds(False), *parts.quick(PROGRAMS), *parts.ci([], PROGRAMS)))


@pytest.mark.parametrize(
    ("tiers", "names", "expected"),
    [
        ([], [], {"sim"}),
        ([], ["sim"], {"sim"}),
        ([], ["core"], {"sim-seeds", "sim-slow"}),
        (["quick", "ci"], [], {"sim-seeds", "sim-slow"}),
    ],
)
def test_only_a_run_with_more_seeds_replaces_a_quick_job(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, tiers: list[str], names: list[str], expected: set[str]
) -> None:
    monkeypatch.setattr("runner.programs.built", lambda _: PROGRAMS[2:])
    monkeypatch.setattr("runner.inputs._VERSIONS", [])
    selection = Selection(parts.catalogue, Record(tmp_path / "record", Inputs(tmp_path)), tiers, names)
    jobs = selection.plan([Result(job, 0, tmp_path) for job in parts.builds(is_quick=False)])
    assert {job.name for job in jobs if job.name.startswith("sim")} == expected


def test_an_ignored_test_runs_in_ci_unless_it_names_a_target() -> None:
    reasons = ["", "slow", "needs root to make namespaces", "make test-release", "takes minutes: bench.py scale"]
    assert [tier_of(reason) for reason in reasons] == ["ci", "ci", "ci", "release", None]


def test_every_program_in_c_or_cpp_belongs_to_a_preset_that_a_job_runs() -> None:
    tests = ROOT / "tests"
    used = {job.command[-1] for job in (*parts.quick([]), *parts.ci([], [])) if "tests/ctest.sh" in job.command}
    presets = json.loads((tests / "CMakePresets.json").read_text())["configurePresets"]
    patterns = ";".join(it["cacheVariables"]["GOSSIP_TEST_SOURCES"] for it in presets if it["name"] in used)
    tested = {file for pattern in patterns.split(";") for file in tests.glob(pattern)}
    sources = {file for folder in ("c", "cpp", "loops") for file in (tests / folder).rglob("*.c*")}
    named = (tests / "CMakeLists.txt").read_text()
    assert [file for file in sources - tested if str(file.relative_to(tests)) not in named] == []


def test_no_job_runs_make() -> None:
    jobs = [*parts.builds(is_quick=False), *parts.quick(PROGRAMS), *parts.ci([], PROGRAMS), *parts.release(PROGRAMS)]
    assert [job.name for job in jobs if re.search(r"(^| )make ", " ".join(map(str, job.command)))] == []


def test_the_pages_name_only_targets_that_exist() -> None:
    targets = " ".join(re.findall(r"(?m)^\.PHONY: (.*)", (ROOT / "Makefile").read_text())).split()
    for folder in (".", "docs/**", "design", "tests", "bench", "bindings/python"):
        pages = [page for page in ROOT.glob(f"{folder}/*.md") if page.name != "CHANGELOG.md"]
        assert pages, folder
        for page in pages:
            named = re.findall(
                r"(?m)(?:`|^ *\$ |^    |^sudo |sh\n)make ([a-z][a-z-]+)", page.read_text(encoding="utf-8")
            )
            assert set(named) <= set(targets), page


def test_the_parallel_jobs_of_the_workflow_run_each_part_once() -> None:
    (matrix,) = re.findall(r" parts:\n((?: +- .*\n)+)", (ROOT / ".github/workflows/ci.yml").read_text())
    assert sorted(re.findall(r"\w+", matrix)) == sorted(
        {job.part for job in (*parts.quick([]), *parts.ci([], PROGRAMS))}
    )

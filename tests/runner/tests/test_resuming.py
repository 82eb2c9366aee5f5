"""The release tier goes on where it stopped, and repeats a job whenever its result is in doubt."""

import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest
from run import run_jobs

from runner.inputs import Inputs
from runner.jobs import Job
from runner.launch import Launcher
from runner.record import Record
from runner.schedule import Room
from runner.selection import Selection

pytestmark = pytest.mark.skipif(not shutil.which("git"), reason="needs git")


@dataclass
class Project:
    """A checkout with one source file and one page, and the jobs of its release tier."""

    root: Path
    launcher: Launcher
    jobs: dict[str, Job] = field(default_factory=dict)
    is_green: bool = False

    def add(self, name: str, script: str = "") -> None:
        command = ["sh", "-c", f"echo {name} >>../ran; {script}"]
        self.jobs[name] = Job("core", name, command, self.root, is_reusable=True, reads=["*.rs", "Makefile"])

    def run(self, *names: str, may_reuse: bool = True, tiers: Sequence[str] = ("release",)) -> list[str]:
        """Returns the jobs that it has started."""
        ran = self.root.parent / "ran"
        ran.write_text("")
        record = Record(self.root.parent / "record", Inputs(self.root))
        jobs = {"release": list(self.jobs.values())}
        selection = Selection(lambda *_: ([], jobs), record, tiers, names, may_reuse)
        self.is_green = run_jobs(selection, self.launcher, Room(1, 1))
        return ran.read_text().split()


@pytest.fixture
def project(tmp_path: Path, launcher: Launcher, monkeypatch: pytest.MonkeyPatch) -> Project:
    project = Project(tmp_path / "checkout", launcher)
    subprocess.run(["git", "init", "--quiet", project.root], check=True)
    for name, text in {"core.rs": "", "notes.md": "", "Makefile": "run $(PLATFORMS)", "../version": "1"}.items():
        (project.root / name).write_text(text)
    monkeypatch.setattr("runner.inputs._VERSIONS", [["cat", "../version"]])
    project.add("a")
    project.add("b")
    return project


def test_a_run_says_what_is_missing_and_the_next_one_does_only_that(
    project: Project, capsys: pytest.CaptureFixture[str]
) -> None:
    assert project.run("a") == ["a"]
    assert "1 of 2 jobs have passed with the current inputs\n    still missing, not run: b\n" in capsys.readouterr().out
    assert project.run() == ["b"]
    assert capsys.readouterr().out.endswith(
        "2 of 2 jobs have passed with the current inputs\n2 passed, 0 failed, 0 skipped\n"
    )
    assert (project.run(), project.is_green) == ([], True)
    assert project.run(may_reuse=False) == ["a", "b"]


@pytest.mark.parametrize(
    "change", ["echo edit >core.rs", "touch new.rs", "rm core.rs", "chmod +x core.rs", "echo 2 >../version"]
)
def test_a_change_of_the_sources_or_a_compiler_repeats_the_jobs(project: Project, change: str) -> None:
    project.run()
    subprocess.run(["sh", "-c", change], cwd=project.root, check=True)
    assert project.run() == ["a", "b"]


@pytest.mark.parametrize("name", ["RUSTFLAGS", "GOSSIP_SIM_SEEDS", "PLATFORMS"])
def test_a_variable_that_jobs_read_repeats_them(project: Project, monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    project.run()
    monkeypatch.setenv(name, "other")
    assert project.run() == ["a", "b"]


def test_an_ignored_page_a_new_date_or_another_terminal_repeats_nothing(
    project: Project, monkeypatch: pytest.MonkeyPatch
) -> None:
    project.run()
    (project.root / "notes.md").write_text("edit")
    (project.root / "core.rs").touch()
    monkeypatch.setenv("SSH_TTY", "/dev/pts/9")
    monkeypatch.setenv("JOBS", "a")
    assert project.run() == []


def test_a_job_whose_command_has_changed_is_repeated(project: Project) -> None:
    project.run()
    project.add("b", "true")
    assert project.run() == ["b"]


def test_a_result_is_in_doubt_if_a_file_was_written_during_the_run(
    project: Project, capsys: pytest.CaptureFixture[str]
) -> None:
    project.add("b", "echo edit >core.rs; : >core.rs; touch -t 200001010000 core.rs")
    project.run()
    assert "the result of b won't count, because core.rs has changed" in capsys.readouterr().out
    assert project.run() == ["b"]


def test_without_git_nothing_is_reused(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    shutil.rmtree(project.root / ".git")
    monkeypatch.setenv("GIT_CEILING_DIRECTORIES", str(project.root.parent))
    project.run()
    assert project.run() == ["a", "b"]


def test_a_job_of_another_tier_always_runs(project: Project) -> None:
    project.jobs["a"] = replace(project.jobs["a"], is_reusable=False)
    project.run()
    assert project.run() == ["a"]


def test_a_job_that_is_named_without_its_tier_always_runs(project: Project) -> None:
    project.run()
    assert project.run("a", tiers=()) == ["a"]


def test_a_failure_stands_until_the_user_names_its_job(project: Project, capsys: pytest.CaptureFixture[str]) -> None:
    project.add("b", "[ -e ../lucky ]")
    assert (project.run(), project.is_green) == (["a", "b"], False)
    (project.root.parent / "lucky").touch()
    assert (project.run(), project.is_green) == ([], False)
    capsys.readouterr()
    assert (project.run("b"), project.is_green) == (["b"], True)
    assert "b failed at " in capsys.readouterr().out


@pytest.mark.parametrize("script", ["kill -KILL $$", "echo SKIPPED: needs a tool"])
def test_a_job_without_a_whole_result_runs_again(
    project: Project, monkeypatch: pytest.MonkeyPatch, script: str
) -> None:
    monkeypatch.setenv("CI", "true")
    project.add("b", script)
    assert (project.run(), project.is_green) == (["a", "b"], False)
    assert project.run() == ["b"]


def test_half_a_line_in_the_record_loses_only_that_result(project: Project) -> None:
    project.run()
    record = project.root.parent / "record"
    record.write_bytes(record.read_bytes()[:-20])
    assert project.run() == ["b"]
    assert project.run() == []

"""The rig keeps its deadlines, leaves no process behind, and makes no assertion that can't fail."""

import os
import signal
from collections.abc import Callable
from pathlib import Path
from unittest.mock import patch

import pytest
from rig.process import Drained, Process


def test_kill_ends_the_children_of_a_process_that_has_ended() -> None:
    with Process("sh", "-c", "sleep 600 & echo $!; read _", own_session=True, deadline=10) as parent:
        child = int(parent.line())
        parent.close_input()
        parent.popen.wait()
        parent.kill()
        try:
            # The output ends when the child has ended too.
            parent.wait()
        except AssertionError:
            os.kill(child, signal.SIGKILL)
            raise


def test_assert_quiet_refuses_a_process_whose_errors_go_elsewhere(tmp_path: Path) -> None:
    with (
        (tmp_path / "errors").open("w") as file,
        Process("true", stderr=file) as to_file,
        Process("true", stderr="lines") as to_lines,
    ):
        for process in (to_file, to_lines):
            with pytest.raises(AssertionError, match="doesn't go to its log"):
                process.assert_quiet()


def test_assert_quiet_forgives_only_pauses_and_the_allowed_texts() -> None:
    with Process("sh", "-c", "echo 'WARN the process was paused' >&2; echo 'a known line' >&2") as process:
        process.finish()
        process.assert_quiet("known")
        with pytest.raises(AssertionError, match="a known line"):
            process.assert_quiet()


@pytest.mark.parametrize("method", [lambda it: it.says("never"), Process.wait], ids=["says", "wait"])
def test_the_deadline_holds_while_output_is_waiting(method: Callable[[Process], object]) -> None:
    with Process("yes") as process:
        process.line()
        process.deadline = 0
        # A busy machine could let the pipe run empty.
        with patch("os.read", side_effect=[b"y\n"] * 10) as read, patch("select.poll"):
            with pytest.raises(AssertionError, match="doesn't (print|end)"):
                method(process)
        assert read.call_count == 1


def test_a_late_reader_still_finds_a_line_that_is_waiting() -> None:
    with Process("printf", r"one\ntwo\n", deadline=0) as process:
        process.popen.wait()
        assert process.says("two") == "two"


def test_a_drained_process_ends_before_its_output_is_read() -> None:
    with Drained("seq", "100000") as process:
        assert process.popen.wait(process.deadline) == 0
        assert process.line() == "1" and process.finish().endswith("\n100000\n")

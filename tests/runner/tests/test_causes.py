"""The lines that the runner repeats at its end for each job that has failed."""

import pytest

from runner.causes import causes

AROUND = "some other line\n" * 10


@pytest.mark.parametrize(
    "cause",
    [
        ["E       AssertionError: python has ended", "E       with the status 1"],
        ["E   assert 1 == 2", "E    +  where 1 = len([0])"],
        ["thread 'workers::waits' (17) panicked at tests/workers.rs:10:5:", "the port is in use"],
        ["FAILED 27: 3 hosts with 3 workers", "    no single pool at the start"],
        [" 3/70 Test  #9: c/queue ......***Failed    0.31 sec", "tests/c/queue.c:40: not true: count == 2"],
    ],
)
def test_a_cause_is_found_among_other_lines(cause: list[str]) -> None:
    assert causes(AROUND + "\n".join(cause) + "\n" + AROUND) == cause


def test_any_other_program_is_explained_by_its_last_lines() -> None:
    assert causes(AROUND + "a\nb\nc\nno such file\n") == ["a", "b", "c", "no such file"]


def test_a_flood_of_causes_is_cut_short() -> None:
    assert [len(line) for line in causes(f"E   {'x' * 1000}\n" * 1000)] == [300] * 4

#!/usr/bin/env python3
"""Tests of the tables and pictures: python3 bench/test_harness.py."""

import sys
import tempfile
import unittest
import xml.dom.minidom
from contextlib import nullcontext
from pathlib import Path
from unittest.mock import Mock, patch

sys.path.insert(0, str(Path(__file__).resolve().parent))

from cases import CASES
from cases.join import storm
from harness import document, plot
from harness.programs import Missing
from harness.runs import Figures, interleaved, serving
from harness.tables import Table, at_least, at_most, number, value_at_most


def absent() -> Figures:
    raise Missing("no Go toolchain")


class Rounds(unittest.TestCase):
    def test_contenders_take_turns(self) -> None:
        order: list[str] = []

        def turn(name: str) -> Figures:
            order.append(name)
            return {"rate": float(len(order))}

        samples = interleaved({"a": lambda: turn("a"), "b": lambda: turn("b")}, 2)
        self.assertEqual(order, ["a", "b", "a", "b"])
        self.assertEqual(samples.of("b", "rate"), [2.0, 4.0])

    def test_the_cpu_time_of_a_span_ends_with_the_span_although_the_join_is_late(self) -> None:
        node = Mock()
        readings = [2, 1, 0]
        node.cpu.side_effect = readings.pop
        # The join ends only after the second reading.
        node.ask.side_effect = lambda _: {"members": 2 - len(readings)}
        with patch("cases.join.started", return_value=nullcontext(node)):
            figures = storm("a", 1, 0.01)
        self.assertEqual((figures["all cpu"], figures["cpu"]), (1, 2))

    def test_one_that_fails_is_asked_no_more(self) -> None:
        calls: list[int] = []

        def fails() -> Figures:
            calls.append(1)
            return absent()

        samples = interleaved({"a": fails}, 3)
        self.assertEqual(len(calls), 1)
        self.assertEqual(dict(samples.rounds), {})
        with self.assertRaisesRegex(Missing, "no Go toolchain"):
            samples.of("a", "rate")

    def test_only_the_first_round_runs_after_the_time_limit(self) -> None:
        self.assertEqual(interleaved({"a": lambda: {"rate": 1.0}}, 3, seconds=0).of("a", "rate"), [1.0])


class Servers(unittest.TestCase):
    def test_cpu_time_is_that_of_the_process_and_a_failure_names_its_cause(self) -> None:
        script = """
import json, time
print(json.dumps({"addr": "127.0.0.1:0"}), flush=True)
while input():
    print(json.dumps({"cpu": time.process_time()}), flush=True)
raise SystemExit("the cause")
"""
        with serving([sys.executable, "-c", script]) as server:
            readings = [server.ask("cpu")["cpu"], server.cpu(), server.ask("cpu")["cpu"]]
            self.assertEqual(readings, sorted(readings))
            with self.assertRaisesRegex(Missing, "the cause"):
                server.ask("")


class Tables(unittest.TestCase):
    def setUp(self) -> None:
        ours, theirs = iter([10.0, 30.0, 20.0]), iter([10.0, 10.0, 10.0])
        self.samples = interleaved(
            {"ours": lambda: {"rate": next(ours)}, "Go": lambda: {"rate": next(theirs)}, "foca": absent}, 3
        )
        self.table = Table("case", "about")

    def verdict(self, **more: object) -> str:
        self.table.add("rate", "/s", self.samples, "rate", **more)  # type: ignore[arg-type]
        return self.table.rows[-1].verdict()

    def test_ratio_is_the_median_over_the_rounds_with_its_spread(self) -> None:
        self.verdict(peer="Go", goal=at_least(2))
        self.assertIn("| 2 [1–3] | ≥ 2 × | met |", self.table.markdown())

    def test_goals_are_judged_by_the_median(self) -> None:
        self.assertEqual(self.verdict(peer="Go", goal=at_least(2)), "met")
        self.assertEqual(self.verdict(peer="Go", goal=at_least(2.1)), "missed")
        self.assertEqual(self.verdict(peer="Go", goal=at_most(1.9)), "missed")
        self.assertEqual(self.verdict(goal=value_at_most(20)), "met")
        self.assertEqual(self.verdict(goal=value_at_most(19)), "missed")
        self.assertEqual(self.verdict(peer="Go"), "")

    def test_a_figure_within_the_noise_is_neither_met_nor_missed(self) -> None:
        self.assertEqual(self.verdict(peer="Go", goal=at_least(2, noise=1)), "met")
        self.assertEqual(self.verdict(peer="Go", goal=at_least(3, noise=2.1)), "missed")
        self.assertEqual(self.verdict(goal=value_at_most(15, noise=19)), "missed")
        self.assertEqual(self.verdict(goal=value_at_most(15, noise=20)), "in range")
        self.assertEqual(self.verdict(peer="Go", goal=at_least(3, noise=2)), "in range")
        self.assertIn("| ≥ 2–3 × | in range |", self.table.markdown())

    def test_a_missing_peer_is_a_row_that_says_why(self) -> None:
        self.assertEqual(self.verdict(peer="foca", goal=at_least(2)), "not run")
        self.assertIn("| not run: foca: no Go toolchain |", self.table.markdown())
        self.assertFalse(self.table.rows[-1].ours_failed)

    def test_ours_missing_is_a_failure(self) -> None:
        self.table.add("rate", "/s", self.samples, "rate", ours="foca", peer="Go", goal=at_least(2))
        self.assertTrue(self.table.rows[-1].ours_failed)
        self.assertEqual(self.table.rows[-1].verdict(), "not run")

    def test_a_goal_that_needs_no_peer_is_judged_without(self) -> None:
        self.assertEqual(self.verdict(peer="foca", goal=value_at_most(20)), "met")
        self.assertIn("foca: no Go toolchain", self.table.markdown())

    def test_numbers_have_three_digits(self) -> None:
        shown = [number(value) for value in (0.0, 0.00123, 0.126, 1.234, 12.0, 123.4, 1234567.0)]
        self.assertEqual(shown, ["0", "0.0012", "0.126", "1.23", "12", "123", "1,234,567"])


class Documents(unittest.TestCase):
    def test_document_counts_verdicts_and_warns_of_a_busy_machine(self) -> None:
        table = Table("case", "about")
        samples = interleaved({"ours": lambda: {"rate": 1.0}, "Go": absent}, 1)
        table.add("rate", "/s", samples, "rate", peer="Go", goal=at_least(1))
        text = document.text([table], document.Machine(1.5, 2, "a machine"), 60)
        self.assertIn("0 met, 0 in range, 0 missed, 1 not run", text)
        self.assertIn("not idle", text)
        self.assertNotIn("not idle", document.text([table], document.Machine(0.1, 2, "a machine"), 60))

    def test_the_manual_shows_headlines_even_if_the_peer_has_no_result(self) -> None:
        table = Table("case", "about")
        samples = interleaved({"ours": lambda: {"time": 1.0}, "Go": lambda: {"time": 4.0}, "foca": absent}, 1)
        for peer in ("Go", "foca"):
            table.add("time", "s", samples, "time", peer=peer)
            table.headline("a join")
        table.add("a detail", "s", samples, "time", peer="Go")
        text = document.headlines([table], document.Machine(0, 2, "a machine"))
        self.assertIn("| a join | 1 s | Go | 4 s | 0.25 |\n| a join | 1 s | foca | no result |  |\n\n", text)

    def test_only_the_generated_part_of_a_page_is_replaced(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            page = Path(folder) / "page.md"
            page.write_text(f"a\n{document.BEGIN}old\n{document.END}\nb\n")
            document.fill(page, "new\n")
            self.assertEqual(page.read_text(), f"a\n{document.BEGIN}new\n{document.END}\nb\n")

    def test_pictures_are_well_formed(self) -> None:
        for picture in (
            plot.lines("a & b", "members", {"<ours>": [(100, 1.0), (1000, 2.0)], "none": [(100, 0.0)]}),
            plot.lines("nothing", "members", {}),
            plot.bars("goals", {"a": (2.0, "met"), "b": (0.1, "missed")}),
            plot.amounts("a & b", "ms", {"<a>": 1.0, "b": 0.0}),
            plot.amounts("nothing", "ms", {}),
        ):
            xml.dom.minidom.parseString(picture)

    def test_every_case_says_what_it_is_about(self) -> None:
        for name, case in CASES.items():
            self.assertTrue(case.__doc__, name)


if __name__ == "__main__":
    unittest.main()

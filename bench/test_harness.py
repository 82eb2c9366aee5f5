#!/usr/bin/env python3
"""Tests of the tables and pictures: python3 bench/test_harness.py."""

import sys
import tempfile
import unittest
import xml.dom.minidom
from contextlib import nullcontext
from dataclasses import replace
from math import inf
from pathlib import Path
from unittest.mock import Mock, patch

sys.path.insert(0, str(Path(__file__).resolve().parent))

from cases import CASES
from cases.broadcast import limit
from cases.join import storm
from faults import table as fault_table
from harness import document, pages, plot, store
from harness.machine import Machine
from harness.members import Cluster, wait
from harness.peers import GO
from harness.programs import Broken, Missing
from harness.runs import Figures, interleaved, serving
from harness.tables import Goal, Table, ratio, value
from harness.units import cost, duration, number, rate

QUIET = Machine(0.1, 2, "a machine", "a compiler", "2030-01-01")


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

    def test_a_peer_that_does_not_build_fails_its_rows_and_spares_the_others(self) -> None:
        samples = interleaved({"a": Mock(side_effect=Broken("no build")), "ours": lambda: {"rate": 1.0}}, 2)
        table = Table("case", "about")
        table.add("rate", rate(), samples, "rate", "a")
        self.assertEqual((table.rows[0].ours, table.rows[0].why, table.rows[0].failed), ([1, 1], "a: no build", True))

    def test_the_search_for_a_limit_goes_on_until_a_rate_fails(self) -> None:
        self.assertEqual(limit(lambda tried: tried < 400, 100, 10_000), 338)
        self.assertEqual(limit(lambda tried: tried < 50, 100, 10_000), 0)

    def test_all_cases_together_are_planned_for_15_minutes(self) -> None:
        self.assertLessEqual(sum(seconds for _, seconds in CASES.values()), 15 * 60)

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


class Members(unittest.TestCase):
    def test_a_death_is_known_when_the_last_survivor_has_reported_it(self) -> None:
        script = "import sys; print(sys.argv[1], flush=True); sys.stdin.read()"
        cluster = Cluster()
        self.addCleanup(cluster.end)
        for name, output in {
            "a": "1 join b\n1 join c\na line of a log\n11 suspect c\n12 leave c",
            "b": "1 join a\n1 join b\n1 join c\n1 join d\n14.5 leave c",
        }.items():
            cluster.start(name, [sys.executable, "-c", script, output])
        self.assertLess(wait([cluster], lambda cluster: len(cluster.reports) == 8, 60)[0], inf)
        self.assertEqual(cluster.known_dead_after(10, ["c"]), 4.5)
        self.assertEqual(cluster.known_dead_after(10, ["c", "d"]), inf)
        self.assertFalse(cluster.is_whole())


class Tables(unittest.TestCase):
    def setUp(self) -> None:
        ours, theirs = iter([10.0, 30.0, 20.0]), iter([20.0, 5.0, 10.0])
        self.samples = interleaved(
            {"ours": lambda: {"x": next(ours)}, "Go": lambda: {"x": next(theirs)}, "foca": absent}, 3
        )
        self.table = Table("case", "about")

    def verdict(self, peer: str, goal: Goal | None, ours: str = "ours") -> str:
        self.table.add("rate", rate(), self.samples, "x", peer, goal, ours)
        return self.table.rows[-1].verdict()

    def test_the_difference_is_that_of_the_medians(self) -> None:
        self.verdict("Go", ratio(2))
        row = "| rate | 20 /s (−50 +50 %) | Go | 10 /s (−50 +100 %) | 2 × faster | at least 2 × faster | met |"
        self.assertIn(row, self.table.markdown())

    def test_a_factor_is_never_below_one(self) -> None:
        words = [unit.compare(each) for unit in (duration(), rate(), cost()) for each in (0.25, 1.2)]
        expected = ["4 × faster", "1.2 × slower", "4 × slower", "1.2 × faster", "4 × less", "1.2 × more"]
        self.assertEqual(words, expected)
        self.assertEqual(cost().compare(1.001), "the same")

    def test_goals_follow_the_direction_of_their_unit(self) -> None:
        self.assertEqual([self.verdict("Go", ratio(each)) for each in (2, 2.1)], ["met", "missed"])
        self.assertEqual([self.verdict("", value(each)) for each in (20, 21)], ["met", "missed"])
        for goal in (ratio(2), ratio(1.9), value(20), value(19)):
            self.table.add("time", duration(), self.samples, "x", "Go", goal)
        self.assertEqual([row.verdict() for row in self.table.rows[-4:]], ["met", "missed", "met", "missed"])
        self.assertIn("| 2 × slower | at most 1.9 × slower | **missed** |", self.table.markdown())
        self.assertEqual(self.verdict("Go", None), "")

    def test_a_missing_peer_is_a_row_that_says_why(self) -> None:
        self.assertEqual(self.verdict("foca", ratio(2)), "not run")
        self.assertIn("| not run: foca: no Go toolchain |", self.table.markdown())
        self.assertFalse(self.table.rows[-1].failed)

    def test_ours_missing_is_a_failure(self) -> None:
        self.assertEqual(self.verdict("Go", ratio(2), ours="foca"), "not run")
        self.assertTrue(self.table.rows[-1].failed)

    def test_a_goal_that_needs_no_peer_is_judged_without(self) -> None:
        self.assertEqual(self.verdict("foca", value(20)), "met")
        self.assertIn("foca: no Go toolchain", self.table.markdown())

    def test_numbers_have_three_digits(self) -> None:
        shown = [number(each) for each in (0.0, 0.00123, 0.126, 1.234, 12.0, 123.4, 1234567.0)]
        self.assertEqual(shown, ["0", "0.0012", "0.126", "1.23", "12", "123", "1,234,567"])


class Documents(unittest.TestCase):
    def setUp(self) -> None:
        figures = {"ours": {"a": 1.0, "b": 3.0, "c": 1.0, "d": 2.0}, GO: {"a": 4.0, "b": 1.0, "c": 1.05, "d": 0.0}}
        samples = interleaved({"ours": figures["ours"].copy, GO: figures[GO].copy, "bare": figures[GO].copy}, 1)
        table = Table("case", "about", notes=["a note"])
        for key, peer in (("a", GO), ("c", GO), ("a", "absent")):
            table.add(f"main {key}", duration(), samples, key, peer, ratio(1))
            table.headline()
        for key, peer in (("a", GO), ("b", GO), ("b", "bare"), ("d", GO)):
            table.add(f"detail {key}", duration(), samples, key, peer)
        self.result = store.Result(table, QUIET, 60)

    def test_the_manual_shows_every_row_in_which_a_library_is_ahead(self) -> None:
        text = document.manual([self.result])
        rows = [line for line in text.splitlines() if line.startswith(("###", "| main", "| detail", "| | | "))]
        expected = [
            "### Behind",
            f"| detail b | 3 s | {GO} | 1 s | 3 × slower |",
            f"| detail d | 2 s | {GO} | 0 s | |",
            "### Within 10 %",
            f"| main c | 1 s | {GO} | 1.05 s | 1.05 × faster |",
            "### Ahead",
            f"| main a | 1 s | {GO} | 4 s | 4 × faster |",
            "### Not compared",
            "| main a | 1 s | absent | no result | |",
        ]
        self.assertEqual(rows, expected)

    def test_a_busy_machine_is_named_on_every_page(self) -> None:
        busy = replace(self.result, machine=replace(QUIET, load=1.5))
        for page in (document.manual, document.everything):
            self.assertIn("not idle", page([self.result, busy]))
            self.assertNotIn("not idle", page([self.result]))

    def test_a_stored_result_is_read_back_unchanged(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            store.save(self.result, Path(folder))
            self.assertEqual(store.load(["other", "case"], Path(folder)), [self.result])

    def test_the_table_of_faults_shows_time_outs_and_missing_rows(self) -> None:
        result: fault_table.Result = {"figures": {"by victims": [0, 51], "back": [0.2345, inf]}, "measured": ""}
        text = fault_table.text({"a": "a cut", "b": "a loss"}, {"a": result})
        self.assertIn("| a cut | | 0 / 51 | | | 0.2 s / over 90 s |\n| a loss: no result | | | | | |\n", text)

    def test_only_the_generated_part_of_a_page_is_replaced(self) -> None:
        page_with = "a\n<!-- written by x -->\nkept\n<!-- end -->\n<!-- written by y -->\n{}<!-- end -->\nb\n".format
        with tempfile.TemporaryDirectory() as folder:
            page = Path(folder) / "page.md"
            page.write_text(page_with("old\n"))
            pages.fill(page, "y", "new")
            self.assertEqual(page.read_text(), page_with("\nnew\n\n"))

    def test_pictures_are_well_formed(self) -> None:
        for picture in (
            plot.lines("a & b", "members", {"<ours>": [(100, 1.0), (1000, 2.0)], "none": [(100, 0.0)]}),
            plot.lines("nothing", "members", {}),
            plot.amounts("a & b", "ms", {"<a>": 1.0, "b": 0.0}),
            plot.amounts("nothing", "ms", {}),
        ):
            xml.dom.minidom.parseString(picture)

    def test_every_case_says_what_it_is_about(self) -> None:
        for name, (case, _) in CASES.items():
            self.assertTrue(case.__doc__, name)


if __name__ == "__main__":
    unittest.main()

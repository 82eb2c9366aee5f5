"""The runner counts tests correctly, and ends a job that hangs."""

import os
import re
import sys
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

from counts import Count, count
from environment import for_tests
from jobs import ROOT, Job, Result, run
from parts import ci, quick, together, with_prefix
from programs import Program, tier_of
from run import Runner, has_failed, lanes


class Counting(unittest.TestCase):
    def test_a_rust_test_that_lacks_two_tools_is_one_skip_and_no_pass(self) -> None:
        output = "running 4 tests\nSKIPPED a::b: needs cc\nSKIPPED a::b: needs nm\nSKIPPED a::c: needs cc\n"
        self.assertEqual(count(output + "test result: ok. 3 passed; 0 failed; 1 ignored\n", 0), Count(1, 0, 2))

    def test_the_summary_of_a_child_is_not_counted(self) -> None:
        child = "failures:\n a\ntest result: FAILED. 0 passed; 1 failed\n"
        output = f"running 5 tests\nfailures:\n{child}failures:\n a\n b\ntest result: FAILED. 3 passed; 2 failed\n"
        self.assertEqual(count(output, 101), Count(3, 2, 0))

    def test_a_crash_is_a_failure_and_the_tests_after_it_have_not_passed(self) -> None:
        self.assertEqual(count("running 9 tests\ntest a ... ok\n", -11), Count(1, 1, 0))

    def test_pytest(self) -> None:
        output = "7 passed\n2 failed, 30 passed, 4 skipped, 9 deselected, 5 deferred, 1 error in 3.1s\n"
        self.assertEqual(count(output, 1), Count(30, 3, 4))

    def test_unittest(self) -> None:
        self.assertEqual(count("Ran 9 tests in 1s\n\nFAILED (failures=1, errors=2, skipped=4)\n", 1), Count(2, 3, 4))

    def test_ctest(self) -> None:
        self.assertEqual(count("80% tests passed, 2 tests failed out of 10\n\nTotal\n", 8), Count(8, 2, 0))

    def test_a_script_is_one_test(self) -> None:
        self.assertEqual(count("", 0), Count(1, 0, 0))
        self.assertEqual(count("", 2), Count(0, 1, 0))
        self.assertEqual(count("SKIPPED: no cmake\n", 0), Count(0, 0, 1))


class Running(unittest.TestCase):
    def result(self, job: Job, limit: float = 300) -> Result:
        return run(job, limit, Path(self.enterContext(tempfile.TemporaryDirectory())))

    def test_a_job_that_hangs_ends_with_its_name(self) -> None:
        result = self.result(Job("core", "sleeper", ["sh", "-c", "trap '' TERM; sleep 600; true"]), 0.1)
        self.assertEqual(result.count, Count(0, 1, 0))
        self.assertIn("sleeper did not end within 0.1 s", result.text)

    def test_a_job_that_cannot_start_fails(self) -> None:
        self.assertTrue(has_failed(self.result(Job("core", "absent", ["/absent"]))))

    def test_a_missing_tool_is_a_skip_that_fails_only_in_ci(self) -> None:
        result = self.result(Job("core", "needy", ["true"], needs=["/absent"]))
        self.assertEqual(result.count, Count(0, 0, 1))
        for value, fails in (("", False), ("true", True)):
            with patch.dict(os.environ, CI=value):
                self.assertEqual(has_failed(result), fails)

    def test_an_expected_skip_is_counted_but_passes_in_ci(self) -> None:
        result = self.result(Job("compat", "optional", ["echo", "SKIPPED"], may_skip=True))
        with patch.dict(os.environ, CI="true"):
            self.assertEqual((result.count, has_failed(result)), (Count(0, 0, 1), False))

    def test_the_longest_lane_starts_first_and_keeps_its_order(self) -> None:
        alone, later = Job("c", "alone", [], seconds=4), Job("c", "later", [], stage=1)
        lane = [Job("c", "first", [], seconds=2, lane="x"), Job("c", "second", [], seconds=3, lane="x")]
        self.assertEqual(lanes([alone, later, *lane], 0), [lane, [alone]])

    def test_the_run_waits_for_a_background_job_but_the_next_stage_does_not(self) -> None:
        pipe = Path(self.enterContext(tempfile.TemporaryDirectory())) / "pipe"
        os.mkfifo(pipe)
        reader = Job("c", "reader", ["cat", pipe], background=True)
        writer = Job("c", "writer", ["sh", "-c", 'echo >"$0"', pipe], stage=1)
        runner = Runner(2, 1)
        # On a busy machine, a process of the lowest priority needs seconds to start.
        with patch("run.run", self.result), patch("jobs._LOWEST_PRIORITY", []), patch("builtins.print"):
            runner.run([reader, writer], 60)
        self.assertEqual([result.status for result in runner.results], [0, 0])

    def test_only_a_run_with_more_seeds_replaces_a_quick_job(self) -> None:
        sim, port, *later = (Job("core", name, []) for name in ("sim", "port", "sim-seeds", "port-slow"))
        self.assertEqual(together([sim, port], later), [port, *later])

    def test_an_ignored_test_runs_in_ci_unless_it_names_a_target(self) -> None:
        reasons = ["", "slow", "needs root to make namespaces", "make test-release", "takes minutes: make test-scale"]
        self.assertEqual([tier_of(reason) for reason in reasons], ["ci", "ci", "ci", "release", None])

    def test_a_prefix_sets_the_conditions_of_a_job(self) -> None:
        job = Job("core", "login", ["sh", "-c", 'echo "$http_proxy"'])
        with patch.dict(os.environ, GOSSIP_TEST_QUICK_PREFIX="env 'http_proxy=a b'"):
            self.assertEqual(self.result(with_prefix(job)).text, "a b\n")

    def test_a_job_checks_its_assertions_even_if_the_user_has_turned_them_off(self) -> None:
        with patch.dict(os.environ, PYTHONOPTIMIZE="1"):
            self.assertTrue(has_failed(self.result(Job("python", "false", [sys.executable, "-c", "assert False"]))))


class Workflow(unittest.TestCase):
    def test_its_parallel_jobs_run_each_part_once(self) -> None:
        # A program that lists no ignored tests.
        interop = Program("interop", Path("true"), ROOT / "tests/interop")
        parts = {job.part for job in (*quick([]), *ci([], [interop]))}
        (matrix,) = re.findall(r" parts:\n((?: +- .*\n)+)", (ROOT / ".github/workflows/ci.yml").read_text())
        self.assertCountEqual(re.findall(r"\w+", matrix), parts)


class Variables(unittest.TestCase):
    def test_the_settings_for_downloads_and_tools_stay(self) -> None:
        user = dict.fromkeys(["https_proxy", "PIP_INDEX_URL", "PYTHON", "PYTHONHOME", "GOSSIP_SEED"], "x")
        self.assertLessEqual(user.items(), for_tests(user).items())

    def test_the_settings_of_an_agent_and_a_service_go(self) -> None:
        user = dict.fromkeys(["GOSSIP_KEY_FILE", "GOSSIP_SEEDS", "NOTIFY_SOCKET", "FORCE_COLOR"], "x")
        self.assertEqual(for_tests(user), for_tests({}))

    def test_cargo_empties_every_variable_of_connect(self) -> None:
        source = (ROOT / "gossip-core/src/runtime/connect/environment.rs").read_text(encoding="utf-8")
        config = (ROOT / ".cargo/config.toml").read_text(encoding="utf-8")
        emptied = re.findall(r'(\w+) = \{ value = "", force = true \}', config)
        self.assertIn("GOSSIP_SEEDS", emptied)
        self.assertCountEqual(emptied, re.findall(r'\("(GOSSIP_\w+)", ', source))

    def test_loopback_is_added_to_the_hosts_without_a_proxy(self) -> None:
        self.assertEqual(for_tests({})["no_proxy"], "localhost,127.0.0.1")
        self.assertEqual(for_tests({"NO_PROXY": "mirror"})["no_proxy"], "mirror,localhost,127.0.0.1")
        self.assertEqual(for_tests({"no_proxy": "*"})["no_proxy"], "*")

    def test_a_job_gets_a_locale_without_translations(self) -> None:
        self.assertEqual(for_tests({"LANG": "de_DE", "LANGUAGE": "de"})["LC_ALL"], "C.UTF-8")
        self.assertEqual(for_tests({"LC_ALL": "C"})["LC_ALL"], "C")


if __name__ == "__main__":
    unittest.main()

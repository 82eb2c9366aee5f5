"""The checks of this folder notice what can break a program, and ignore what can't."""

import os
import signal
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path
from unittest.mock import patch

import released_races
from changes import TESTS, Changes
from former import exceptions
from layout import differences, layout

MODULE, HELPER = f"{TESTS}/api/test_a.py", f"{TESTS}/support.py"
FILES = {
    "bindings/python/pyproject.toml": "[tool.pytest]\naddopts = '-ra'",
    MODULE: "from support import wait\nPORT = 1\ndef test_a(): wait(2)\ndef test_b(): run('map.py')\n",
    HELPER: "import tiers\ndef wait(n): run('chat.py', 'guide.md')\n",
    f"{TESTS}/tiers.py": "QUICK = 1",
    "examples/python/chat.py": "join()",
    "examples/python/map.py": "put()",
    "docs/guide.md": "Prose\n```\nleave()\n```\n",
    "tests/loops/a.c": '#include "../c/peer.h"',
    "tests/c/peer.h": '#include "check.h"',
    "tests/c/check.h": "",
}


class Choosing(unittest.TestCase):
    def after(self, file: str, old: str, new: str) -> Changes:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.assertIn(old, FILES.get(file, ""))
        for tree, files in (("released", FILES), ("today", {**FILES, file: FILES.get(file, "").replace(old, new, 1)})):
            for name, text in files.items():
                (folder / tree / name).parent.mkdir(parents=True, exist_ok=True)
                (folder / tree / name).write_text(text)
        return Changes(folder / "released", folder / "today")

    def check(self, expected: list[str], *edits: tuple[str, str, str]) -> None:
        for edit in edits:
            self.assertEqual(self.after(*edit).python_tests(Path(MODULE)), expected, edit)

    def test_an_edited_removed_or_skipped_test_runs(self) -> None:
        self.check(
            ["test_a"],
            (MODULE, "wait(2)", "wait(4)"),
            (MODULE, "def test_a(): wait(2)", ""),
            (MODULE, "def test_a", "@skip\ndef test_a"),
            (MODULE, "def test_a", "@pytest.mark.slow\n@pytest.mark.skip\ndef test_a"),
        )

    def test_a_test_runs_if_its_example_has_changed(self) -> None:
        self.check(["test_b"], ("examples/python/map.py", "put", "set"))

    def test_all_tests_run_if_something_that_they_share_has_changed(self) -> None:
        self.check(
            ["test_a", "test_b"],
            (MODULE, "PORT = 1", "PORT = 2"),
            (MODULE, "", "pytestmark = pytest.mark.slow, pytest.mark.skip\n"),
            (MODULE, "from support", "from other"),
            (MODULE, "", "@fixture(autouse=True)\ndef former_default(): pass\n"),
            (HELPER, "(n)", "(n=1)"),
            (f"{TESTS}/api/conftest.py", "", "def node(): pass"),
            ("examples/python/chat.py", "join", "enter"),
            ("docs/guide.md", "leave", "quit"),
            ("bindings/python/pyproject.toml", "-ra", "-k other"),
        )

    def test_additions_and_prose_make_nothing_run(self) -> None:
        self.check(
            [],
            (MODULE, "", "import os\n# New.\ndef test_c(): pass\n"),
            (HELPER, "", "def another(): pass\n"),
            ("docs/guide.md", "Prose", "Text"),
        )

    def test_another_tier_makes_nothing_run(self) -> None:
        self.check(
            [],
            (MODULE, "def test_a", "@pytest.mark.slow  # It needs root.\ndef test_a"),
            (MODULE, "", "import pytest\npytestmark = pytest.mark.slow\n"),
            (f"{TESTS}/tiers.py", "1", "2"),
        )

    def test_a_program_runs_if_an_indirect_header_has_changed(self) -> None:
        self.assertTrue(self.after("tests/c/check.h", "", "int a;").affect(Path("tests/loops/a.c")))
        self.assertFalse(self.after("tests/c/other.h", "", "int a;").affect(Path("tests/loops/a.c")))

    def test_an_exception_needs_a_reason(self) -> None:
        self.assertEqual(exceptions("# Title\n\n# Reason\na.c \nb.c\n"), ["a.c", "b.c"])
        with self.assertRaisesRegex(SystemExit, "no reason for b.c"):
            exceptions("# Reason\na.c\n\nb.c\n")

    def test_a_missing_history_is_a_skip_that_fails_in_ci(self) -> None:
        command = [sys.executable, str(Path(__file__).with_name("former.py")), "c", "--release", "0" * 40]
        for ci, status in (("", 0), ("true", 1)):
            ended = subprocess.run(command, env={**os.environ, "CI": ci}, capture_output=True, text=True, check=False)
            self.assertEqual((ended.returncode, "needs a git clone" in ended.stdout), (status, True))


@unittest.skipUnless(sys.platform == "linux", "needs /proc")
class Stopping(unittest.TestCase):
    def test_a_stop_that_takes_effect_late_is_awaited(self) -> None:
        def stop_later(pid: int, number: int) -> None:
            threading.Timer(0.05, os.kill, [pid, number]).start()

        with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
            try:
                with patch("released_races._kill", stop_later):
                    released_races.kill(process.pid, signal.SIGSTOP)
                self.assertEqual(released_races.states(process.pid), {"T"})
            finally:
                process.kill()

    def test_the_end_of_a_worker_that_has_left_is_awaited(self) -> None:
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
            lists = iter([{process.pid}, set[int]()])
            workers = released_races.awaiting_ends(lambda: next(lists))
            self.assertEqual(workers(), {process.pid})
            threading.Timer(0.05, process.kill).start()
            self.assertEqual(workers(), set())
            self.assertEqual(released_races.states(process.pid), {"Z"})


class Comparing(unittest.TestCase):
    SOURCE = """namespace gossip { inline namespace v1 {
        enum class step { accept, speak };
        struct delegate { virtual void join(int); virtual void leave(int); };
        class options { long size; bool first; bool last; struct inner { char text[2]; }; };
    } }"""

    def differs(self, old: str, new: str, namespace: str = "v1") -> bool:
        self.assertIn(old, self.SOURCE)
        return bool(differences(layout(self.SOURCE), layout(self.SOURCE.replace(old, new).replace("v1", namespace))))

    def test_a_changed_layout_needs_a_new_namespace(self) -> None:
        for edit in (
            ("virtual void leave", "virtual void update(); virtual void leave"),
            ("join(int); virtual void leave", "leave(int); virtual void join"),
            ("join(int)", "join(long)"),
            ("bool last;", "bool last; bool in_the_padding;"),
            ("first; bool last", "last; bool first"),
            ("long size", "double size"),
            ("text[2]", "text[3]"),
            ("accept, speak", "speak, accept"),
        ):
            self.assertTrue(self.differs(*edit), edit)
            self.assertFalse(self.differs(*edit, namespace="v2"), edit)

    def test_methods_types_and_enumerators_can_be_added(self) -> None:
        for edit in (("long", "void reset(); long"), ("enum", "struct more {}; enum"), ("speak", "speak, require")):
            self.assertFalse(self.differs(*edit), edit)


if __name__ == "__main__":
    unittest.main()

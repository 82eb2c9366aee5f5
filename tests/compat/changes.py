"""Finds the tests of a release that today's tests don't repeat, because they or their helpers were edited or removed."""

from __future__ import annotations

import ast
import re
import tomllib
from collections.abc import Iterator
from fnmatch import fnmatchcase
from pathlib import Path

PACKAGE = Path("bindings/python")
TESTS = PACKAGE / "tests"
# The folders with the programs that Python tests import, start or compile. Those of the manual are its code blocks.
HELPERS = (TESTS, Path("examples"), Path("docs"), Path("tests/demo"))
DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
# These lines only choose whether `make test` or .ci/run runs a test.
TIER_MARKS = re.compile(r"(?m)^(import pytest|(@|pytestmark = )pytest\.mark\.slow) *(#.*)?$")


def read(path: Path) -> str:
    return path.read_text("utf-8", "surrogateescape") if path.is_file() else ""


def statements(source: str) -> list[ast.stmt]:
    """The statements of a module, without the marks that choose a tier."""
    return ast.parse(TIER_MARKS.sub("", source)).body


def tests_in(source: str) -> dict[str, str]:
    """The code of each test in a module, without comments and formatting."""
    return {
        each.name: ast.unparse(each)
        for each in statements(source)
        if isinstance(each, DEFINITIONS) and each.name.startswith(("test", "Test"))
    }


def shared_code(source: str, released: str) -> Iterator[str]:
    """The statements of a module that can affect the tests of its released version, except for the tests themselves."""
    known, tests = set(re.findall(r"\w+", released)), tests_in(source)
    for each in statements(source):
        if isinstance(each, ast.Import | ast.ImportFrom):
            for alias in each.names:
                if alias.name == "*" or (alias.asname or alias.name).partition(".")[0] in known:
                    yield f"{getattr(each, 'module', '')} {ast.dump(alias)}"
        elif not isinstance(each, DEFINITIONS):
            yield ast.dump(each)
        elif each.name not in tests:
            # pytest calls these although no test names them.
            is_implicit = each.name.startswith(("pytest_", "setup", "teardown")) or "autouse" in ast.dump(each)
            if each.name in known or is_implicit:
                yield ast.dump(each)


class Changes:
    """Compares two source trees. All other paths are relative to them."""

    def __init__(self, released: Path, today: Path) -> None:
        self._released, self._today = released, today
        found = (path for folder in HELPERS for path in (released / folder).rglob("*") if path.is_file())
        # tiers.py only chooses the tier of a test.
        self._helpers = [path.relative_to(released) for path in found if path.name != "tiers.py"]
        self._seen: dict[Path, tuple[bool, list[Path]]] = {}

    def python_tests(self, module: Path) -> list[str]:
        """The names of a module's released tests that have to run."""
        released, today = map(tests_in, self._versions(module))
        before, now = (tomllib.loads(text)["tool"]["pytest"] for text in self._versions(PACKAGE / "pyproject.toml"))
        if before != now or self.affect(module, *(folder / "conftest.py" for folder in module.parents)):
            return list(released)
        return [
            name for name, code in released.items() if today.get(name) != code or self.affect(*self._named_in(code))
        ]

    def affect(self, *files: Path) -> bool:
        """Whether one of these files has changed, or a file that they use, even indirectly."""
        reached = list(files)
        for file in reached:
            if file not in self._seen:
                self._seen[file] = self._differs(file), self._used_by(file)
            differs, used = self._seen[file]
            if differs:
                return True
            reached.extend(each for each in used if each not in reached)
        return False

    def _versions(self, file: Path) -> tuple[str, str]:
        return read(self._released / file), read(self._today / file)

    def _differs(self, file: Path) -> bool:
        released, today = self._versions(file)
        if released == today:
            return False
        if file.suffix == ".md":
            return not set(released.split("```")[1::2]) <= set(today.split("```")[1::2])
        # A new fixture in conftest.py can replace one that any test uses.
        if file.suffix == ".py" and file.is_relative_to(TESTS) and file.name != "conftest.py":
            return list(shared_code(released, released)) != list(shared_code(today, released))
        return True

    def _used_by(self, file: Path) -> list[Path]:
        source = read(self._released / file)
        if file.suffix in (".c", ".h", ".cpp", ".hpp"):
            return [file.parent / name for name in re.findall(r'#include "(.+)"', source)]
        if file.suffix != ".py":
            return []
        tests = tests_in(source)
        shared = (each for each in ast.parse(source).body if getattr(each, "name", "") not in tests)
        return self._named_in("\n".join(map(ast.unparse, shared)))

    def _named_in(self, source: str) -> list[Path]:
        # The text is searched, because tests also keep programs in strings. A needless match only costs time.
        names = set(re.findall(r"""([\w*-]+\.\w+)\\?["']""", source)) - {"*.py"}
        for line in re.findall(r"(?:\bfrom [\w.]+ )?\bimport[ _].*", source.replace(r"\n", "\n")):
            if not line.startswith("from gossip"):
                names.update(f"{word}.py" for word in re.findall(r"\w+", line))
        patterns = [name for name in names if "*" in name]
        return [
            path
            for path in self._helpers
            if path.name in names or any(fnmatchcase(path.name, pattern) for pattern in patterns)
        ]

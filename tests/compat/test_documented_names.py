"""The names that the last release has documented still exist."""

import importlib.util
import os
import re
import sys
from pathlib import Path

import gossip
import pytest
from breaks import STEPS, assert_intended, has_upgrade_step
from programs import pages_of
from rig.commands import run
from rig.paths import LIBRARY, ROOT


@pytest.fixture(scope="module")
def manual(released_files: Path) -> str:
    pages = [*pages_of(released_files), released_files / "examples/README.md"]
    return "\n".join(page.read_text("utf-8") for page in pages)


def assert_exist(kind: str, released: set[str], today: set[str], at_least: int) -> None:
    assert len(released) >= at_least, f"only {sorted(released)} were found in the release"
    assert_intended({f"{kind} {name}": "it is gone" for name in sorted(released - today)})


def generated_rows(tree: Path, pages: str, table: str = r"\w+") -> dict[str, str]:
    """The first two cells of each row, on the pages whose names match the pattern, in any folder."""
    text = "".join(page.read_text("utf-8") for page in tree.glob(f"docs/**/{pages}"))
    tables = re.findall(rf"(?s)<!-- generated: {table} -->(.*?)<!-- end -->", text)
    return dict(re.findall(r"(?m)^\| `(\w+)[^`]*` \| (.*?) \|", "".join(tables)))


def defaults(tree: Path, table: str) -> dict[str, str]:
    """Those of a node that you create yourself. The table `first` has those of `connect`, and `connect` the differences."""
    first = generated_rows(tree, "*.md", "first")
    own = {name: value for name, value in generated_rows(tree, "*.md", "connect").items() if name in first}
    return first | own | generated_rows(tree, "*.md", table)


def test_each_listed_break_has_its_upgrade_step() -> None:
    assert [item for item in STEPS if not has_upgrade_step(item)] == []


@pytest.mark.parametrize(("table", "settings"), [("node", gossip.Config()), ("pool", gossip.PoolConfig.lan(1))])
def test_settings_and_their_defaults(released_files: Path, table: str, settings: object) -> None:
    """`make docs` writes today's table from the library, and another test fails while it is stale."""
    released, today = (defaults(tree, table) for tree in (released_files, ROOT))
    # That table doesn't say whether a setting belongs to the node, to the pool or to `connect`.
    unassigned = generated_rows(released_files, "*.md", "first")
    existing = {name for name in today if hasattr(settings, name) or name in unassigned}
    assert_exist("setting", set(released), existing, at_least=10)
    changed = {name for name in released.keys() & today.keys() if released[name] != today[name]}
    assert_intended({f"default {name}": f"it was {released[name]}, and is {today[name]}" for name in changed})


def test_metrics(released_files: Path) -> None:
    released, today = (set(generated_rows(tree, "metrics.md")) for tree in (released_files, ROOT))
    assert_exist("metric", released, today, at_least=100)


def test_variables_and_constants(manual: str) -> None:
    sources = [
        "gossip-command/src",
        "gossip-core/src",
        "bindings/python/src/*.py",
        "include",
        "cmake",
        "CMakeLists.txt",
    ]
    today = run("git", "grep", "-how", "GOSSIP_[A-Z0-9_]*", "--", *sources, cwd=ROOT).split()
    assert_exist("name", set(re.findall(r"\bGOSSIP_[A-Z0-9_]*[A-Z0-9]\b", manual)), set(today), at_least=50)


def test_functions_of_c(released_files: Path, manual: str) -> None:
    declared = re.findall(r"\b(gossip_\w+)\(", (released_files / "include/gossip/gossip.cdef.h").read_text("utf-8"))
    exported = run("nm", "--dynamic", "--defined-only", "--just-symbols", "--without-symbol-versions", LIBRARY).split()
    assert_exist("function", set(declared) & set(re.findall(r"\w+", manual)), set(exported), at_least=100)


def python_names(tree: Path) -> list[str]:
    """Each module's public names, and the public attributes of its classes."""
    program = """if True:
        import importlib, sys
        for module in map(importlib.import_module, sys.argv[1:]):
            for name in module.__all__:
                print(f"{module.__name__}.{name}")
                if isinstance(value := getattr(module, name), type):
                    print(*(f"{module.__name__}.{name}.{it}" for it in dir(value) if it[0] != "_"), sep="\\n")
    """
    environment = {**os.environ, "PYTHONPATH": str(tree / "bindings/python/src")}
    return run(sys.executable, "-c", program, "gossip", "gossip.aio", "gossip.testing", env=environment).split()


def test_names_of_python(last_release: Path, manual: str) -> None:
    examples = "".join(example.read_text("utf-8") for example in last_release.glob("examples/python/*.py"))
    words = set(re.findall(r"\w+", manual + examples))
    released = {name for name in python_names(last_release) if words >= set(name.split("."))}
    assert_exist("name", released, set(python_names(ROOT)), at_least=300)

    # A backend can be imported only where its framework is configured, so the sources stand in for it.
    failures: dict[str, object] = {}
    for module, name in set(re.findall(r"gossip\.contrib\.(\w+)(?:\.| import )(\w+)", manual + examples)):
        spec = importlib.util.find_spec(f"gossip.contrib.{module}")
        if not (spec and spec.origin and re.search(rf"(class|def) {name}\b", Path(spec.origin).read_text("utf-8"))):
            failures[f"name gossip.contrib.{module}.{name}"] = "it is gone"
    assert_intended(failures)


def test_commands_and_options(last_release: Path, manual: str) -> None:
    def documented_by(tree: Path) -> set[str]:
        page = run(sys.executable, "-m", "gossip", "man", env={"PYTHONPATH": str(tree / "bindings/python/src")})
        return set(re.findall(r"--[a-z][a-z-]*|(?<=\.SS gossip )[a-z]+", page.replace("\\-", "-")))

    named = set(re.findall(r"--[a-z][a-z-]*|(?<=gossip )[a-z]+", manual))
    assert_exist("command", documented_by(last_release) & named, documented_by(ROOT), at_least=40)


def test_make_targets(released_files: Path, manual: str) -> None:
    def targets(tree: Path) -> set[str]:
        return set(" ".join(re.findall(r"(?m)^([a-z][a-z -]*):", (tree / "Makefile").read_text("utf-8"))).split())

    named = set(re.findall(r"(?m)(?:^|`|\$ )make ([a-z-]+)", manual))
    assert_exist("target", targets(released_files) & named, targets(ROOT), at_least=8)

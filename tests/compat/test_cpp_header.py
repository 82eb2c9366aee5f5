"""Files that were compiled with different versions of gossip.hpp can be parts of one program."""

import re
from functools import cache
from pathlib import Path

import pytest
from history import RELEASE, git
from layout import Layout, differences, layout
from rig.commands import run
from rig.compiling import compile_c, compiler, link_flags
from rig.paths import ROOT

HEADER = "include/gossip/gossip.hpp"


@cache
def layout_of(tree: Path, flag: str) -> Layout:
    return layout("#include <gossip/gossip.hpp>", f"-I{tree}/include", flag)


@pytest.mark.parametrize(
    ("variant", "flag"), [("with_exceptions", "-fexceptions"), ("without_exceptions", "-fno-exceptions")]
)
def test_a_type_keeps_its_layout_or_gets_a_new_namespace(released_files: Path, variant: str, flag: str) -> None:
    (namespace,) = re.findall(rf"#define GOSSIP_HPP_NAMESPACE ({variant}\w*)", (ROOT / HEADER).read_text())
    if namespace not in (released_files / HEADER).read_text() or not git("diff", RELEASE, "--", "include"):
        return
    today = layout_of(ROOT, flag)
    assert "virtual notify_msg" in "".join(today[f"gossip::{namespace}::delegate"])
    found = differences(layout_of(released_files, flag), today)
    assert not found, f"types have changed since {RELEASE}; raise the number of {namespace} in {HEADER}"


def test_files_of_two_releases_run_in_one_program(released_files: Path, tmp_path: Path) -> None:
    def compiled(tree: Path, part: str) -> Path:
        flags = ["-std=c++17", f"-I{tree}/include", f"-DPART={part}", "-c"]
        return compile_c(Path(__file__).with_name("mixed.cpp"), tmp_path / f"{part}.o", *flags, is_strict=False)

    former, today = compiled(released_files, "former"), compiled(ROOT, "today")
    # The linker keeps the first copy of each inline function.
    for objects in ((former, today), (today, former)):
        run(*compiler(".cpp"), *objects, *link_flags(tmp_path), "-o", tmp_path / "mixed", seconds=None)
        run(tmp_path / "mixed")


def test_types_have_one_layout_in_all_dialects() -> None:
    assert not differences(layout_of(ROOT, "-fexceptions"), layout_of(ROOT, "-std=c++23"))


def test_files_in_two_dialects_run_in_one_program(tmp_path: Path) -> None:
    def compiled(standard: int) -> Path:
        flags = [f"-std=c++{standard}", f"-I{ROOT}/include", f"-I{ROOT}/tests/cpp", "-c"]
        return compile_c(ROOT / f"tests/compat/dialects/in_cpp{standard}.cpp", tmp_path / f"{standard}.o", *flags)

    older, newer = compiled(17), compiled(23)
    for objects in ((older, newer), (newer, older)):
        run(*compiler(".cpp"), *objects, *link_flags(tmp_path), "-o", tmp_path / "mixed", seconds=None)
        run(tmp_path / "mixed")

#!/usr/bin/env python3
"""Files that were compiled with different versions of gossip.hpp can be parts of one program."""

from __future__ import annotations

import re
import subprocess
import sys
import unittest
from functools import cache
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from history import RELEASE, ROOT, extract, git, require
from layout import Layout, differences, layout
from rig.compiling import compile_c, compiler, link_flags

HEADER = "include/gossip/gossip.hpp"
# The releases since 0.1.1. The first two share an inline namespace, but have different layouts.
MIXED = ("998e98fb", "9dabd25e", "dc78c123", "5cd2e329", "092b60b3", "81ca182f", "464c9418", RELEASE)
VARIANTS = {"with_exceptions": "-fexceptions", "without_exceptions": "-fno-exceptions"}


@cache
def headers_of(commit: str) -> Path:
    return extract(commit, f"header-{commit}", "include")


@cache
def layout_of(tree: Path, flag: str) -> Layout:
    return layout("#include <gossip/gossip.hpp>", f"-I{tree}/include", flag)


class Header(unittest.TestCase):
    def test_a_type_keeps_its_layout_or_gets_a_new_namespace(self) -> None:
        for variant, flag in VARIANTS.items():
            (namespace,) = re.findall(rf"#define GOSSIP_HPP_NAMESPACE ({variant}\w*)", (ROOT / HEADER).read_text())
            # Programs are also built between releases, so a namespace is fixed from its first commit.
            first = git("log", "--format=%h", f"-S{namespace}", "--", HEADER).decode().split()[-1:]
            for commit in (RELEASE, *first):
                former = headers_of(commit)
                if namespace not in (former / HEADER).read_text() or not git("diff", commit, "--", "include"):
                    continue
                today = layout_of(ROOT, flag)
                self.assertIn("virtual notify_msg", "".join(today[f"gossip::{namespace}::delegate"]))
                if found := differences(layout_of(former, flag), today):
                    advice = f"types have changed since {commit}; raise the number of {namespace} in {HEADER}"
                    self.fail("\n".join([advice, *found]))

    def test_files_of_two_releases_run_in_one_program(self) -> None:
        def compiled(tree: Path, part: str, folder: Path) -> Path:
            flags = ["-std=c++17", f"-I{tree}/include", f"-DPART={part}", "-c"]
            return compile_c(Path(__file__).with_name("mixed.cpp"), folder / f"{part}.o", *flags, is_strict=False)

        folder = headers_of(RELEASE)
        today, library = compiled(ROOT, "today", folder), link_flags(folder)
        for release in MIXED:
            former = compiled(headers_of(release), "former", folder)
            # The linker keeps the first copy of each inline function.
            for objects in ((former, today), (today, former)):
                with self.subTest(release=release, first=objects[0].stem):
                    subprocess.check_call([*compiler(".cpp"), *objects, *library, "-o", folder / "mixed"])
                    subprocess.check_call([folder / "mixed"], timeout=120)


if __name__ == "__main__":
    for each in MIXED:
        require(each)
    unittest.main()

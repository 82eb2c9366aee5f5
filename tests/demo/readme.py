#!/usr/bin/env python3
"""Runs the first programs of the manual, exactly as they are printed there.

    readme.py COMPILE_C... -- COMPILE_CPP... -- LINK...     the arguments before and after a file on a compiler's line

Every block that follows a `<!-- tested: LANGUAGE -->` mark is run, and its output is checked.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from rig.paths import ROOT, TARGET
from terminal import run_first_program

SUFFIX = {"c": "c", "cpp": "cpp", "python": "py"}
PAGES = ("README.md", "docs/cpp.md")
BLOCK = re.compile(r"<!-- tested: (c|cpp|python) -->\n```\w+\n(.*?)```", re.DOTALL)


def split(arguments: list[str]) -> list[list[str]]:
    """The groups of arguments between the `--`."""
    parts: list[list[str]] = [[]]
    for argument in arguments:
        if argument == "--":
            parts.append([])
        else:
            parts[-1].append(argument)
    return parts


def command_for(language: str, source: Path, compilers: dict[str, list[str]], link: list[str]) -> list[str]:
    """The command that runs a program; one in C or C++ is compiled first."""
    if language == "python":
        return [sys.executable, str(source)]
    program = source.with_suffix("")
    subprocess.run([*compilers[language], str(source), "-o", str(program), *link], check=True)
    return [str(program)]


def main(arguments: list[str]) -> int:
    c, cpp, link = split(arguments)
    compilers = {"c": c, "cpp": cpp}
    blocks = [block for page in PAGES for block in BLOCK.findall((ROOT / page).read_text(encoding="utf-8"))]
    if {language for language, _ in blocks} != {"c", "cpp", "python"}:
        print(f"{PAGES} should hold a C, a C++ and a Python program, not {blocks}", file=sys.stderr)
        return 1
    # Some systems run no programs from /tmp.
    with tempfile.TemporaryDirectory(dir=TARGET) as folder:
        for language, text in blocks:
            tool = compilers.get(language, [sys.executable])[0]
            if shutil.which(tool) is None:
                print(f"SKIPPED: no {tool}; the first {language} program is not run", file=sys.stderr)
                if os.environ.get("CI"):
                    return 1
                continue
            source = Path(folder) / f"readme.{SUFFIX[language]}"
            source.write_text(text, encoding="utf-8")
            command = command_for(language, source, compilers, link)
            output = run_first_program(source.suffix, command, Path(folder))
            print(f"first program, {language}: {output.splitlines()[0]}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

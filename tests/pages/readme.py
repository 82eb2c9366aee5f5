#!/usr/bin/env python3
"""Runs the first programs of the manual, exactly as they are printed there.

    readme.py COMPILE_C... -- COMPILE_CPP... -- LINK...     the arguments before and after a file on a compiler's line

These are the programs of the README, and the one that follows `<!-- tested: cpp -->` in docs/languages/cpp.md.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from rig.paths import ROOT, TARGET
from terminal import readme_programs, run_first_program

BLOCK_OF_CPP = re.compile(r"<!-- tested: cpp -->\n```cpp\n(.*?)```", re.DOTALL)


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
    if language == "py":
        return [sys.executable, str(source)]
    program = source.with_suffix("")
    subprocess.run([*compilers[language], str(source), "-o", str(program), *link], check=True)
    return [str(program)]


def main(arguments: list[str]) -> int:
    c, cpp, link = split(arguments)
    compilers = {"c": c, "cpp": cpp}
    (in_cpp,) = BLOCK_OF_CPP.findall((ROOT / "docs/languages/cpp.md").read_text(encoding="utf-8"))
    programs = readme_programs() | {"hello.cpp": in_cpp}
    # Some systems run no programs from /tmp.
    with tempfile.TemporaryDirectory(dir=TARGET) as folder:
        for name, text in programs.items():
            language = name.rpartition(".")[2]
            tool = compilers.get(language, [sys.executable])[0]
            if shutil.which(tool) is None:
                print(f"SKIPPED: no {tool}; the first {language} program is not run", file=sys.stderr)
                if os.environ.get("CI"):
                    return 1
                continue
            source = Path(folder, Path(name).name)
            source.write_text(text, encoding="utf-8")
            command = command_for(language, source, compilers, link)
            output = run_first_program(source.suffix, command, Path(folder))
            print(f"first program, {name}: {output.splitlines()[0]}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

#!/usr/bin/env python3
"""Compiles the programs of the guides, and plays the terminal sessions that the pages show. Run `make built` first.

    programs.py [PAGE...]     by default, the README and all pages of the manual

`<!-- tested: program NAME.c -->` marks a program, and `<!-- played -->` a console block; `session.py` describes its lines.
`<!-- tested: excerpt of NAME.c -->` marks some lines of a program in examples/guides.
A program whose name begins with `examples/` must equal that file. So must a block after `<!-- tested: examples/NAME.c -->`,
which isn't played, because the file has a test of its own.
A scene consists of programs and the console blocks after them. Each scene has a pool and a folder of its own.
"""

import re
import sys
import tempfile
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from rig.compiling import compile_c, link_flags
from rig.paths import ROOT, TARGET
from session import Program, Session
from terminal import allow_ctrl_c

BLOCK = re.compile(r"<!-- (?:tested: (program|excerpt of) (\S+)|played) -->\n```\w+\n(.*?)```", re.DOTALL)
BLOCK_OF_C = re.compile(r"^([^\n]*)\n```c\n(.*?)```", re.DOTALL | re.MULTILINE)
SHOWN_FILE = re.compile(r"<!-- tested: (?:program )?(examples/\S+) -->\n```\w+\n(.*?)```", re.DOTALL)
DIALECTS = {".c": "-std=c23", ".cpp": "-std=c++23"}
# The output of the programs goes to a pipe, but they are written for a terminal.
LINE_BUFFERED = """#include <stdio.h>
__attribute__((constructor)) static void as_in_a_terminal(void) { setvbuf(stdout, NULL, _IOLBF, 0); }
"""


def pages_of(tree: Path) -> list[Path]:
    """The README and the manual of a checkout."""
    manual = sorted(tree.glob("docs/**/*.md"))
    assert len(manual) > 40, f"{tree} has only the pages {manual}"
    return [tree / "README.md", *manual]


def tree_of(page: Path) -> Path:
    return next(folder for folder in page.resolve().parents if (folder / "examples/guides").is_dir())


def build(folder: Path, name: str, text: str, flags: list[str], dialects: Mapping[str, str]) -> tuple[str, Program]:
    """Returns the program, and what a reader types to start it."""
    (source := folder / Path(name).name).write_text(text, encoding="utf-8")
    if source.suffix == ".py":
        command = [sys.executable, "-u", str(source)]
        return f"python3 {name}", Program(command, "KeyboardInterrupt" in text)
    program = compile_c(source, source.with_suffix(""), dialects[source.suffix], "-pedantic", *flags)
    return f"./{source.stem}", Program([str(program)], "SIGINT" in text)


def whole_program(page: Path, name: str, excerpt: str) -> str:
    """Fails unless the program has the lines of the excerpt, in the same order."""
    text = (tree_of(page) / "examples/guides" / name).read_text(encoding="utf-8")
    remaining = (line.strip() for line in text.splitlines())
    for line in map(str.strip, excerpt.splitlines()):
        if line not in ("", "/* ... */", "/* In main: */"):
            assert line in remaining, f"{name} lacks this line, or has it earlier: {line}"
    return text


def check(page: Path, flags: list[str], dialects: Mapping[str, str] = DIALECTS) -> int:
    """Returns the number of programs."""
    text = page.read_text(encoding="utf-8")
    for mark, block in BLOCK_OF_C.findall(text):
        assert "int main(" not in block or mark.startswith(("<!-- tested", "<!-- tutorial")), "a program has no mark"
    for name, block in SHOWN_FILE.findall(text):
        assert block == (tree_of(page) / name).read_text(encoding="utf-8"), f"the block differs from {name}"
    programs: dict[str, Program] = {}
    scenes = [""]
    # Some systems run no programs from /tmp.
    with tempfile.TemporaryDirectory(dir=TARGET) as folder:
        for kind, name, block in BLOCK.findall(text):
            if not name:
                scenes[-1] += block
                continue
            source = block if kind == "program" else whole_program(page, name, block)
            typed, program = build(Path(folder), name, source, flags, dialects)
            assert typed not in programs, f"two programs are named {name}"
            programs[typed] = program
            scenes.append("")
        started: set[str] = set()
        for scene in filter(None, scenes):
            with tempfile.TemporaryDirectory() as home:
                started |= Session(programs, Path(home)).play(scene)
    assert started == set(programs), f"no console block starts {set(programs) - started}"
    return len(programs)


def main(arguments: list[str]) -> int:
    pages = [Path(page) for page in arguments] or pages_of(ROOT)
    allow_ctrl_c()
    with tempfile.TemporaryDirectory(dir=TARGET) as folder, ThreadPoolExecutor(4) as threads:
        (buffering := Path(folder, "buffering.c")).write_text(LINE_BUFFERED, encoding="utf-8")
        flags = [str(buffering), *link_flags(Path(folder))]
        results = {page: threads.submit(check, page, flags) for page in pages}
        errors = [f"{page}: {error}" for page, result in results.items() if (error := result.exception())]
    if errors:
        print(*errors, sep="\n\n", file=sys.stderr)
        return 1
    count = sum(result.result() for result in results.values())
    print(f"programs of the guides: {count} run as their pages show")
    return 0 if count else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

#!/usr/bin/env python3
"""Does what the tutorials in docs/start say, with their own programs, on a loopback address of their own.

    tutorial.py COMPILE_C... -- LINK...     the arguments before and after a file on the compiler's command line

Each program is run beside one in the other language, so that both do both parts.
"""

import re
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from rig.paths import ROOT, TARGET
from rig.waiting import eventually
from terminal import PATIENCE, Terminal, new_host

BLOCK = re.compile(r"<!-- tutorial: (\w+) -->\n```\w+\n(.*?)```", re.DOTALL)
FILES = {"python": "tutorial.py", "c": "tutorial.c"}


def programs_of(tree: Path) -> dict[str, tuple[Path, str]]:
    """The page and the program of each language, in a checkout."""
    programs: dict[str, tuple[Path, str]] = {}
    for page in tree.glob("docs/**/tutorial*.md"):
        text = page.read_text(encoding="utf-8")
        assert "Hello, Alan" in text and "Welcome, Alan" in text, f"{page.name} doesn't show the replies"
        programs |= {language: (page, program) for language, program in BLOCK.findall(text)}
    assert set(programs) == set(FILES), f"the tutorials should be in {list(FILES)}, not {list(programs)}"
    return programs


def build(source: Path, text: str, compiler: list[list[str]]) -> list[str]:
    """The command that runs a program of the page."""
    source.write_text(text, encoding="utf-8")
    if source.suffix == ".py":
        return [sys.executable, "-u", str(source)]
    compile_c, link = compiler
    program = source.with_suffix("")
    subprocess.run([*compile_c, str(source), "-o", str(program), *link], check=True)
    return [str(program)]


def call_until(caller: Terminal, server: Terminal, reply: str, *, may_be_late: bool = False) -> None:
    """Types a name until `server` gives this reply. A test types sooner than a change can spread."""

    def has_replied() -> bool:
        caller.send("Alan")
        line = caller.says("(.* replies|error): .*")
        if not (may_be_late or line.endswith(reply)):
            sys.exit(f"a copy prints {line!r} instead of {reply!r}")
        return bool(re.fullmatch(rf"ada-{server.pid}-\w+ replies: {reply}", line))

    eventually(has_replied, f"{server} replies {reply!r}", PATIENCE, every=0.02)


def follow(first: list[str], second: list[str], stack: ExitStack) -> None:
    """The steps of the page."""
    folder, host = Path(stack.enter_context(tempfile.TemporaryDirectory())), new_host()

    def start(command: list[str]) -> Terminal:
        copy = stack.enter_context(Terminal(command, folder, host))
        copy.says("ready")
        return copy

    one, other = start(first), start(second)
    call_until(one, other, "Hello, Alan")
    call_until(other, one, "Hello, Alan")
    one.send("set Welcome")
    call_until(one, other, "Welcome, Alan", may_be_late=True)

    other.kill()
    call_until(one, one, "Welcome, Alan", may_be_late=True)
    other = start(second)
    call_until(other, other, "Welcome, Alan")

    other.finish()
    one.finish()
    other = start(second)
    call_until(other, other, "Welcome, Alan")
    other.finish()


def main(arguments: list[str]) -> None:
    split = arguments.index("--")
    compiler = [arguments[:split], arguments[split + 1 :]]
    programs = programs_of(ROOT)
    if sys.platform != "linux":
        print("SKIPPED: the tutorial; it needs more loopback addresses")
        return

    # Some systems run no programs from /tmp.
    with tempfile.TemporaryDirectory(dir=TARGET) as folder:
        commands = {name: build(Path(folder, FILES[name]), text, compiler) for name, (_, text) in programs.items()}
        for first, second in (("python", "c"), ("c", "python")):
            with ExitStack() as stack:
                follow(commands[first], commands[second], stack)
            print(f"tutorial, {first} and {second}: as the page says")


if __name__ == "__main__":
    main(sys.argv[1:])

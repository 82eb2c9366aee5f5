"""The code in the comments of gossip.hpp, and the manual's fragments in C++ and for other event loops."""

import re

import pytest
from rig.commands import run
from rig.compiling import compiler
from rig.paths import ROOT

pytestmark = pytest.mark.slow


def read(file: str) -> str:
    return (ROOT / file).read_text(encoding="utf-8")


def check_syntax(source: str, *flags: str) -> None:
    run(*compiler(".cpp"), "-std=c++17", "-fsyntax-only", *flags, f"-I{ROOT}/include", "-x", "c++", "-", stdin=source)


def test_the_example_in_the_header_compiles() -> None:
    section = read("include/gossip/gossip.hpp").split(" * Overview\n")[1].split(" * The function with")[0]
    example = "\n".join(re.findall(r"(?m)^ \*     (.*)", section))
    assert "node.start();" in example
    warnings = ["-Wall", "-Wextra", "-Wconversion", "-Wshadow", "-pedantic", "-Werror"]
    check_syntax(example.replace("int main()", "void serve(int);\nint main()"), *warnings)


def test_the_fragments_in_the_manual_compile() -> None:
    blocks = re.findall(r"(?s)```cpp\n(.*?)```", read("docs/languages/cpp.md") + read("docs/integrations/callbacks.md"))
    # tests/pages runs the program. The fragments for asio and gRPC are parts of other programs.
    scopes = [f"{{\n{block}}}\n" for block in blocks if not re.search("int main|async_wait|grpc::", block)]
    assert len(scopes) > 2
    headers = ["gossip/gossip.hpp", "iostream", "print", "ranges", "thread", "unordered_set"]
    check_syntax(
        "".join(f"#include <{header}>\n" for header in headers) + "using namespace std::chrono_literals;\n"
        f"void f(gossip::node &node, gossip::pool &pool, gossip::texts &seeds) {{\n{''.join(scopes)}}}\n",
        "-std=c++23",
    )


@pytest.mark.parametrize(
    ("page", "heading", "program"),
    [
        ("docs/languages/cpp.md", "With asio", "tests/loops/asio.cpp"),
        ("docs/integrations/event-loops.md", "**libuv**", "tests/loops/libuv.c"),
    ],
)
def test_a_recipe_for_an_event_loop_is_part_of_its_program(page: str, heading: str, program: str) -> None:
    _, *lines = read(page).split(heading, 1)[1].split("```")[1].splitlines()
    assert lines
    rest = read(program)
    for line in map(str.strip, lines):
        assert line in rest, f"{program} lacks this line, or has it earlier: {line}"
        rest = rest[rest.index(line) + len(line) :]

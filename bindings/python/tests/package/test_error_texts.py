"""The manual lists the package's errors and warnings, unless they name their own remedy."""

import ast
import re
from collections.abc import Iterator

from support import PACKAGE, ROOT

REPORTS = re.compile(r"(?!Attribute|Config)\w*Error|.*\b(unreached|warning|error|safely|call_exception_handler)")
"""Calls that raise or log a message. A `ConfigError` always states its rule."""

RUST_REPORTS = re.compile(r'(?:new_err\(|new\(\s*"\w+Error",|convert_item\(\w+,)\s*(?:format!\()?"([^"]+)"')


def literals(node: ast.AST) -> Iterator[str]:
    """The strings in a call, with `…` for the fields of f-strings."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(str(part.value) if isinstance(part, ast.Constant) else "…" for part in node.values)
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    else:
        for child in ast.iter_child_nodes(node):
            yield from literals(child)


def messages() -> set[str]:
    found: set[str] = set()
    for file in (PACKAGE / "src/gossip").rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_text())):
            is_report = isinstance(node, ast.Call) and REPORTS.fullmatch(ast.unparse(node.func))
            if is_report or (isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "text"):
                found.update(literals(node))
    for file in (PACKAGE / "rust/src").rglob("*.rs"):
        found.update(RUST_REPORTS.findall(re.sub(r"\\\n\s*", "", file.read_text())))
    return {message for message in found if " " in message.strip() and re.search("[a-z]{4}", message)}


def listed(heading: str) -> list[re.Pattern[str]]:
    """The quotes in the first column of a table, in which `…` stands for any text."""
    section = (ROOT / "docs/troubleshooting.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    quotes = re.findall(r'"(.+?)"', " ".join(re.findall(r"^\|(.+?)\|", section, re.MULTILINE)))
    return [re.compile(".+".join(map(re.escape, quote.split("…")))) for quote in quotes]


def test_the_manual_and_the_source_have_the_same_messages() -> None:
    known, own = messages(), listed("Python error messages")
    quotes = [*own, *listed("Error messages")]
    unexplained = {message for message in known if not re.search(r"\bmust\b|; \w", message)}

    assert len(known) > 100 and len(own) > 10
    assert [quote.pattern for quote in own if not any(map(quote.search, known))] == []
    assert [message for message in unexplained if not any(quote.search(message) for quote in quotes)] == []

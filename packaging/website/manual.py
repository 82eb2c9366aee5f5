"""Prepares the repository's pages and examples for Zensical. They keep their paths."""

import os
import re
import shutil
from collections.abc import Mapping
from pathlib import Path

from . import command, doxygen, pdoc, rustdoc
from .paths import ROOT

PAGES = ["README.md", "CHANGELOG.md", "SECURITY.md", "packaging/THIRD_PARTY.md", "docs/**/*.md", "examples/README.md"]
FILES = ["LICENSE-*", "docs/**/*.png"]
FENCED = re.compile(r"(^ *```.*?^ *```$)", re.DOTALL | re.MULTILINE)
LINK = re.compile(r"\[([^]\n]*)\]\(([\w./-]+)(#[\w-]*)?\)")
LINK_OR_CODE = re.compile(r"\[[^]]*\]\([^)]*\)|^#.*|`([^`\n]+)`", re.MULTILINE)


def matching(patterns: list[str]) -> set[Path]:
    found = {pattern: set(ROOT.glob(pattern)) for pattern in patterns}
    if unused := [pattern for pattern, files in found.items() if not files]:
        raise SystemExit(f"no file matches {unused}")
    return {file for files in found.values() for file in files}


def navigation() -> list[dict[str, object]]:
    """Each heading of the manual's index becomes a tab, with the pages that begin its rows."""
    home = [
        {"Overview": "README.md"},
        {"All pages": "docs/README.md"},
        {"Changelog": "CHANGELOG.md"},
        {"Security policy": "SECURITY.md"},
    ]
    sections: list[dict[str, object]] = [{"Home": home}]
    for part in (ROOT / "docs/README.md").read_text("utf-8").split("\n## ")[1:]:
        rows = re.findall(r"(?m)^\| \[([^]]+)\]\(([\w./-]+)\)", part)
        if rows:
            sections.append({part.splitlines()[0]: [{title: os.path.normpath(f"docs/{to}")} for title, to in rows]})
    references = [
        {"C and C++": f"{doxygen.FOLDER}/index.html"},
        {"Python": f"{pdoc.FOLDER}/gossip.html"},
        {"Rust": f"{rustdoc.FOLDER}/gossip_core/index.html"},
        {"The command": command.PAGE},
    ]
    return [*sections, {"API": references}]


def with_deeper_lists(text: str) -> str:
    """Python-Markdown needs four spaces before the rest of a list item, where GitHub needs only the width of its mark."""
    lines, missing = [], 0
    for line in text.splitlines(keepends=True):
        if mark := re.match(r"- |\d\. ", line):
            missing = 4 - len(mark[0])
        elif line.startswith(" "):
            line = " " * missing + line
        elif line.strip():
            missing = 0
        lines.append(line)
    return "".join(lines)


def with_titled_terminals(block: str) -> str:
    """Turns each comment of a console block into the title of a new block. Pygments would take its `#` for root's prompt."""
    if not block.startswith("```console\n"):
        return block
    first, *rest = re.split(r"(?m)^# (.*)\n", block.removeprefix("```console\n").removesuffix("```"))
    titles = ["", *(' title="{}"'.format(title.replace('"', "'")) for title in rest[::2])]
    parts = zip(titles, [first, *rest[1::2]], strict=True)
    return "\n\n".join(f"```console{title}\n{lines.strip()}\n```" for title, lines in parts if title or lines.strip())


def copy_example(source: Path, site: Path) -> None:
    """Makes a page that shows the file, or all files of the folder."""
    name = source.relative_to(ROOT)
    # The search would otherwise find each function in a dozen programs.
    text = f"---\nsearch: {{exclude: true}}\n---\n\n# {name}\n"
    for file in [source] if source.is_file() else sorted(path for path in source.iterdir() if path.is_file()):
        heading = "" if file == source else f"\n## {file.name}\n"
        text += f"{heading}\n````{file.suffix[1:]}\n{file.read_text('utf-8')}````\n"
    (site / name).parent.mkdir(parents=True, exist_ok=True)
    (site / f"{name}.md").write_text(text, "utf-8")


def copy(site: Path, locations: Mapping[str, str]) -> None:
    """`locations` has the URL of each name of C and C++ in the reference."""
    pages, files = matching(PAGES), matching(FILES)

    def convert(page: Path, prose: str) -> str:
        def redirect(link: re.Match[str]) -> str:
            target = Path(os.path.normpath(page.parent / link[2]))
            if target in pages | files or not target.exists():
                return link[0]
            if not target.is_relative_to(ROOT / "examples"):
                # The pages for contributors aren't a part of the site.
                return link[1]
            copy_example(target, site)
            return f"[{link[1]}]({link[2].rstrip('/')}.md)"

        def link_to_reference(code: re.Match[str]) -> str:
            if not (location := locations.get((code[1] or "").partition("(")[0])):
                return code[0]
            return f"[{code[0]}]({os.path.relpath(ROOT / location, page.parent)})"

        return LINK_OR_CODE.sub(link_to_reference, LINK.sub(redirect, prose))

    for page in pages:
        parts = FENCED.split(with_deeper_lists(page.read_text("utf-8")))
        parts[::2] = [convert(page, prose) for prose in parts[::2]]
        parts[1::2] = map(with_titled_terminals, parts[1::2])
        (copied := site / page.relative_to(ROOT)).parent.mkdir(parents=True, exist_ok=True)
        copied.write_text("".join(parts), "utf-8")
    for file in files:
        shutil.copy(file, site / file.relative_to(ROOT))

"""The reference for C and C++.

The headers are written for people who read them in an editor. Doxygen gets a copy that has its markup.
"""

import re
import subprocess
from pathlib import Path
from xml.etree import ElementTree

from .paths import ROOT
from .search import Item

FOLDER = "reference/c"
BANNER = re.compile(r"^// =+\n// (.*)\n// =+\n", re.MULTILINE)
COMMENT = re.compile(r"(?:^ *///.*\n)+", re.MULTILINE)
# These begin the parts of a function's contract.
CONTRACT = re.compile(r"(?<=[ /])(Memory|Threads|Blocks|Status|Errors):(?= |$)", re.MULTILINE)
FRONT = """/** @mainpage
 * - @ref overview_c, and its functions by group in the list on the left
 * - @ref overview_cpp, and its <a href="annotated.html">classes</a>. Most programs begin with gossip::connected_pool.
 * - <a href="../../index.html">The manual</a>
 */
"""


def with_overview(header: str, page: str, title: str) -> str:
    """Turns the header's first comment into a page."""
    comment, _, code = header.partition("\n */\n")
    text = re.sub(r"(?m)^ \* ?", "", comment.partition("/*\n")[2])
    return f"/** @page {page} {title}\n@verbatim\n{text}\n@endverbatim\n*/\n{code}"


def with_groups(header: str) -> str:
    front, *parts = BANNER.split(header)
    for title, code in zip(parts[::2], parts[1::2], strict=True):
        if title == "Functions by group":
            continue
        name = re.sub(r"\W+", "_", title.lower())
        front += f"/// @defgroup {name} {title}\n/// @{{\n\n{code}\n/// @}}\n\n"
    return front


def with_markup(header: str, functions: set[str]) -> str:
    """Links the functions of C that a comment names, and gives each part of a contract its own paragraph."""

    def link(name: re.Match[str]) -> str:
        bare = name[0].strip("`")
        return f"::{bare}" if bare in functions else name[0]

    def mark_up(comment: re.Match[str]) -> str:
        text = re.sub(r"`[^`]*`|\bgossip_\w+", link, comment[0])
        return CONTRACT.sub(r"\n///\n/// **\1:**", text)

    return COMMENT.sub(mark_up, header)


def copy_headers(folder: Path) -> None:
    source = ROOT / "include/gossip"
    header = (source / "gossip.h").read_text("utf-8")
    functions = set(re.findall(r"GOSSIP_API[^(#]*\b(gossip_\w+)\(", header))
    header = with_overview(with_groups(with_markup(header, functions)), "overview_c", "Conventions of C")
    (folder / "gossip.h").write_text(FRONT + header, "utf-8")
    for file in source.glob("*.hpp"):
        text = with_markup(file.read_text("utf-8"), functions)
        # Programs never name the inline namespace.
        text = re.sub(
            r"(?m)^(inline namespace GOSSIP_HPP_NAMESPACE \{|\} // namespace GOSSIP_HPP_NAMESPACE)$", "", text
        )
        if file.name == "gossip.hpp":
            text = with_overview(text, "overview_cpp", "Conventions of C++")
        (folder / file.name).write_text(text, "utf-8")


def items_in(tags: Path) -> list[Item]:
    items = []
    for compound in ElementTree.parse(tags).iter("compound"):
        kind, name = compound.get("kind"), compound.findtext("name", "")
        if kind not in ("group", "namespace", "class", "struct"):
            continue
        language = "C++" if name.startswith("gossip::") or kind == "namespace" else "C"
        prefix = "" if kind == "group" else f"{name}::"
        if kind in ("class", "struct"):
            items.append(Item(language, name, f"{FOLDER}/{compound.findtext('filename')}"))
        for member in compound.iter("member"):
            location = f"{FOLDER}/{member.findtext('anchorfile')}#{member.findtext('anchor')}"
            items.append(Item(language, prefix + member.findtext("name", ""), location))
    return items


def build(work: Path, site: Path) -> list[Item]:
    (headers := work / "headers").mkdir()
    copy_headers(headers)
    tags = work / "tags.xml"
    settings = Path(__file__).with_name("Doxyfile").read_text("utf-8")
    settings += f'INPUT = "{headers}"\nHTML_OUTPUT = "{site / FOLDER}"\nGENERATE_TAGFILE = "{tags}"\n'
    subprocess.run(["doxygen", "-"], input=settings, text=True, cwd=work, check=True)
    # For a private nested class, Doxygen 1.9.4 links to a list that it leaves out.
    for page in (site / FOLDER).glob("class*.html"):
        if 'name="nested-classes"' not in (text := page.read_text("utf-8")):
            page.write_text(text.replace('<a href="#nested-classes">Classes</a> &#124;', ""), "utf-8")
    return items_in(tags)

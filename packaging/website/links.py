"""Finds the broken links of the finished site. Zensical checks only the pages that it has written itself."""

import html
import os
import re
from pathlib import Path
from urllib.parse import unquote

from . import rustdoc

LINK = re.compile(r'<(?:a|img|link|script)\b[^>]*?\b(?:href|src)="([^"]*)"')
ANCHOR = re.compile(r'\b(?:id|name)="([^"]*)"')
SCRIPT_TEXT = re.compile(r"(?<=<script>).*?(?=</script>)", re.DOTALL)


def broken(site: Path) -> list[str]:
    """One line for each link to a file or an anchor that the site lacks."""
    # The page for errors has absolute links, because a server shows it at any path.
    pages = {str(page): page.read_text("utf-8") for page in site.rglob("*.html") if page.name != "404.html"}
    anchors = {page: {unquote(html.unescape(name)) for name in ANCHOR.findall(text)} for page, text in pages.items()}
    found = []
    for page, text in pages.items():
        # rustdoc checks the links that we have written. It adds dead ones itself, from the comments of other crates.
        if Path(page).is_relative_to(site / rustdoc.FOLDER):
            continue
        for link in set(LINK.findall(SCRIPT_TEXT.sub("", text))):
            if re.match(r"[a-z]+:", link):
                continue
            path, _, anchor = html.unescape(link).partition("#")
            path = unquote(path.partition("?")[0])
            target = os.path.normpath(os.path.join(os.path.dirname(page), path)) if path else page
            lacks_anchor = anchor and target in anchors and unquote(anchor) not in anchors[target]
            if lacks_anchor or not os.path.exists(target):
                found.append(f"{os.path.relpath(page, site)}: {link} is broken")
    return sorted(found)

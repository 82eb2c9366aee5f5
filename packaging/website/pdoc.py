"""The reference for Python."""

import re
import subprocess
import sys
from pathlib import Path

from .search import Item

FOLDER = "reference/python"
MODULES = ["gossip", "gossip.aio", "gossip.testing", "gossip.contrib", r"!gossip\.contrib\._"]


def build(site: Path) -> list[Item]:
    out = site / FOLDER
    templates = Path(__file__).with_name("pdoc_templates")
    options = ["--no-show-source", f"--template-directory={templates}", f"--output-directory={out}"]
    # pdoc doesn't resolve lazy imports.
    program = "from gossip import *; from pdoc.__main__ import cli; cli()"
    subprocess.run([sys.executable, "-c", program, *options, *MODULES], check=True)
    items = []
    for page in sorted(out.rglob("*.html")):
        path = page.relative_to(out)
        module = ".".join(path.with_suffix("").parts)
        # pdoc links to private base classes, which it doesn't show.
        text = re.sub(r'<a href="#_[\w.]+">(.*?)</a>', r"\1", page.read_text("utf-8"))
        page.write_text(text, "utf-8")
        for name in re.findall(r'class="headerlink" href="#([\w.]+)"', text):
            items.append(Item("Python", f"{module}.{name}", f"{FOLDER}/{path}#{name}"))
    return items

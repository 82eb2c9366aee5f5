"""Builds the site into the folder OUT, and fails if a link is broken: python -m website OUT

build.sh prepares the tools, and starts this.
"""

import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from . import command, doxygen, links, manual, pdoc, rustdoc, search


def run_zensical(pages: Path, out: Path) -> None:
    """Zensical reads and writes only below the folder of its settings."""
    work = pages.parent
    shutil.copy(Path(__file__).with_name("site.css"), pages)
    shutil.copy(Path(__file__).with_name("settings.yml"), work)
    settings = {"INHERIT": "settings.yml", "docs_dir": pages.name, "site_dir": "site", "nav": manual.navigation()}
    # JSON is a subset of YAML.
    (file := work / "mkdocs.yml").write_text(json.dumps(settings), "utf-8")
    if subprocess.call([sys.executable, "-m", "zensical", "build", "--strict", "--config-file", file], cwd=work):
        sys.exit("Zensical has failed")
    shutil.move(work / "site", out)


def main(out: Path) -> None:
    shutil.rmtree(out, ignore_errors=True)
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        pages = work / "pages"
        (pages / "reference").mkdir(parents=True)
        in_c = doxygen.build(work, pages)
        others = [*pdoc.build(pages), *rustdoc.build(pages)]
        command.build(pages)
        manual.copy(pages, {item.name: item.location for item in in_c})
        run_zensical(pages, out)
    search.add(out, [*in_c, *others])
    if broken := links.broken(out):
        sys.exit("\n".join(broken))
    print(
        f"To read the site, run this and open http://localhost:8000\n    python3 -m http.server -b 127.0.0.1 -d {out}"
    )


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())

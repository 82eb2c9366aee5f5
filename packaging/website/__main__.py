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


def run_mkdocs(work: Path, pages: Path, out: Path) -> None:
    shutil.copy(Path(__file__).with_name("site.css"), pages)
    settings = {
        "INHERIT": str(Path(__file__).with_name("mkdocs.yml")),
        "docs_dir": str(pages),
        "site_dir": str(out),
        "nav": manual.navigation(),
    }
    # JSON is a subset of YAML.
    (file := work / "mkdocs.yml").write_text(json.dumps(settings), "utf-8")
    if subprocess.call([sys.executable, "-m", "mkdocs", "build", "--strict", "--config-file", file]):
        sys.exit("MkDocs has failed")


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
        run_mkdocs(work, pages, out)
    search.add(out, [*in_c, *others])
    if broken := links.broken(out):
        sys.exit("\n".join(broken))
    print(
        f"To read the site, run this and open http://localhost:8000\n    python3 -m http.server -b 127.0.0.1 -d {out}"
    )


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())

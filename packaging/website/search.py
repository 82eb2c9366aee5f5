"""Lets the site's search also find the items of the references, and work in pages that are opened as files."""

import html
import json
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

WORKER_FROM_TEXT = """if (location.protocol === "file:") {
    window.Worker = class extends Worker {
        constructor() {
            super(URL.createObjectURL(new Blob([%s], {type: "text/javascript"})));
        }
    };
}
"""


@dataclass(frozen=True)
class Item:
    """A function, type or constant of a reference. Its `location` is a URL relative to the site."""

    language: str
    name: str
    location: str


def add(site: Path, items: Iterable[Item]) -> None:
    file = site / "search.json"
    index = json.loads(file.read_text("utf-8"))
    for item in dict.fromkeys(items):
        entry = {
            "location": item.location,
            "level": 2,
            "title": html.escape(item.name),
            "text": "",
            "path": ["API", item.language],
            "tags": [],
        }
        index["items"].append(entry)
    file.write_text(text := json.dumps(index), "utf-8")
    make_usable_in_files(site, text)


def make_usable_in_files(site: Path, index: str) -> None:
    """A page that is opened as a file can neither fetch another file nor start a worker from one. It can load scripts."""
    (site / "search.js").write_text(f"var __index = {index}", "utf-8")
    [worker] = site.glob("assets/javascripts/workers/search.*.js")
    (site / "search-in-files.js").write_text(WORKER_FROM_TEXT % json.dumps(worker.read_text("utf-8")), "utf-8")

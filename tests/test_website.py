"""The site's check of links finds the broken ones, and only those."""

import sys
from pathlib import Path

import pytest
from rig.paths import ROOT

sys.path.append(str(ROOT / "packaging"))

from website import links


@pytest.mark.parametrize(
    ("link", "is_broken"),
    [
        ("../guide.html", False),
        ("../guide.html#start", False),
        ("../guide.html?search=map", False),
        ("../picture.png", False),
        ("#here", False),
        ("https://example.org/gone.html", False),
        ("guide.html", True),
        ("../guide.html#here", True),
        ("#start", True),
    ],
)
def test_a_link(tmp_path: Path, link: str, is_broken: bool) -> None:
    (tmp_path / "reference").mkdir()
    (tmp_path / "picture.png").touch()
    (tmp_path / "guide.html").write_text('<h2 id="start">Start</h2>')
    (tmp_path / "reference/c.html").write_text(f'<a id="here"></a><a class="link" href="{link}">a link</a>')

    assert links.broken(tmp_path) == ([f"reference/c.html: {link} is broken"] if is_broken else [])

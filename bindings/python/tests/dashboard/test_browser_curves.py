"""The dashboard's curves, in a browser."""

from typing import Any

import pytest
from cli import Served

from .test_browser import browser, served, watch

__all__ = ["browser", "served", "watch"]

pytestmark = pytest.mark.slow


def test_the_first_rate_has_a_curve(served: Served, watch: Any) -> None:
    page = watch(served).page
    draw = """async () => {
        const { Curve } = await import(new URL("numbers.js", document.querySelector("script[src]").src));
        const curve = new Curve(document.createElement("div"), "", "");
        curve.take(0, 0);
        curve.take(1000, 5);
        return [curve.value.textContent, curve.line.getAttribute("d")];
    }"""

    assert page.evaluate(draw) == ["5.0/s", "M0.00 2.00L59.00 2.00"]


def test_the_first_sample_of_the_agent_gives_a_rate(served: Served) -> None:
    def rows_after_one_sample() -> tuple[int, int]:
        served.view.show_pool(served.node.pool(1))
        view = served.view.pool(1)
        view.sample_traffic()
        return len(view.history), len(view.publication_history)

    assert served.call(rows_after_one_sample) == (2, 2)

"""The dashboard's curves, in a browser."""

from typing import Any

import pytest
from cli import AgentProcess

from .test_browser import browser, served, start, watch

__all__ = ["browser", "served", "start", "watch"]

pytestmark = pytest.mark.slow


def test_the_first_rate_has_a_curve(served: AgentProcess, watch: Any) -> None:
    page = watch(served).page
    draw = """async () => {
        const { Curve } = await import(new URL("numbers.js", document.querySelector("script[src]").src));
        const curve = new Curve(document.createElement("div"), "", "");
        curve.take(0, 0);
        curve.take(1000, 5);
        return [curve.value.textContent, curve.line.getAttribute("d")];
    }"""

    assert page.evaluate(draw) == ["5.0/s", "M0.00 2.00L59.00 2.00"]

"""The dashboard's row for publish/subscribe, in a browser."""

from typing import Any

import pytest
from support import eventually

from .agents import control, encoded, order, pool_of
from .front import Front
from .test_browser import TOO_WIDE, browser, front, served, start, two_pools, watch
from .wire import Stream, command

__all__ = ["browser", "front", "served", "start", "two_pools", "watch"]

pytestmark = pytest.mark.slow


def test_the_row_appears_with_the_first_subscription(two_pools: Front, watch: Any) -> None:
    watched, a = watch(two_pools), two_pools.agent
    page, row = watched.page, watched.page.locator("#publications")
    assert row.is_hidden()

    subscribe = command("subscribe", pool=1, subject="room")
    with Stream(control(a), subscribe) as first, Stream(control(a), subscribe) as second:
        assert first.next_event()["event"] == second.next_event()["event"] == "subscribed"

        def shows_rates() -> bool:
            order(a, "publish", pool=1, subject="room", data=encoded(b"hello"))
            assert first.next_event()["event"] == second.next_event()["event"] == "publication"
            return not {"–", "0.0/s"} & set(page.locator("#publication-rates b").all_text_contents())

        eventually(shows_rates)
        assert row.is_visible() and page.locator("#publication-gauges b").all_inner_texts()[:2] == ["2", "1"]
        assert page.locator("#publication-losses b").all_inner_texts() == ["0", "0", "0"]
        watched.has(0, "#publication-losses .some")

        # The agent remembers the rates for a page that is opened later.
        page.reload()
        row.wait_for()
        assert "L" in page.locator("#publication-rates path.line").first.get_attribute("d")

    page.get_by_role("tab", name="pool 2").click()
    assert row.is_hidden()


def test_drops_and_losses_stand_out(front: Front, watch: Any) -> None:
    watched = watch(front)
    front.mute()
    stats = pool_of(front.agent)["stats"]
    losses = {"publications_unsent": 3, "publications_unread": 5, "publications_lost_events": 7}
    assert losses.keys() <= stats.keys()

    front.publish("numbers", pools={"1": {"stats": {**stats, **losses}}}, port={})

    watched.has(3, "#publication-losses .some")
    assert watched.page.locator("#publication-losses b").all_inner_texts() == ["3", "5", "7"]
    watched.picture("publications")
    watched.page.set_viewport_size({"width": 360, "height": 740})
    assert watched.page.evaluate(TOO_WIDE) == []

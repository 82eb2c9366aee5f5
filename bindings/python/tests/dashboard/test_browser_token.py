"""The page gets its read token from the URL, and says so when it lacks the right one."""

from typing import Any

import pytest
from cli import FAST_POOL
from connect.hosts import new_address

from .test_browser import browser as browser
from .test_browser import read_token as read_token
from .test_browser import start as start
from .test_browser import watch as watch

pytestmark = pytest.mark.slow

LIVE = "#link[data-state=live]"


def test_the_token_leaves_the_address_and_serves_every_page(start: Any, watch: Any, read_token: list[str]) -> None:
    watched = watch(start("a", *read_token, pool=f"{FAST_POOL},map_size=1MiB"), "?filter=a")
    page = watched.page
    assert page.url == f"{watched.origin}?filter=a" and watched.context.cookies() == []

    page.reload()
    page.locator(LIVE).wait_for()
    page.locator("#rows .name").click()
    page.locator("#why", has_text="conclusion").wait_for()
    page.keyboard.press("Escape")
    for name in ("metrics", "members.json"):
        assert page.request.get(page.get_by_role("link", name=name).evaluate("link => link.href")).status == 200
    page.get_by_role("link", name="Shared map").click()
    page.get_by_text("the map is empty").wait_for()
    # An outdated link doesn't take the token from the browser.
    other = watched.context.new_page()
    other.goto(f"{watched.origin}?token=outdated")
    other.locator(LIVE).wait_for()


def test_a_page_without_the_token_says_how_to_get_it(start: Any, browser: Any) -> None:
    a = start("a")
    with browser.new_context() as context:
        page = context.new_page()
        for name in ("map.html", ""):
            page.goto(a.ready["dashboard"] + name)
            page.get_by_role("alert").get_by_text("Run gossip dashboard").wait_for()
        assert "answer" not in page.locator("body").inner_text()

        context.new_page().goto(a.url)

        page.locator(LIVE).wait_for()


def test_an_open_page_asks_for_the_new_url_after_a_restart(start: Any, watch: Any) -> None:
    a = start("a", bind=new_address())
    watched = watch(a)
    page = watched.page
    assert a.stop() == 0

    again = start("again", bind=a.address)

    page.get_by_role("alert").get_by_text(
        "no longer accepts this page's token, so the page needs the new URL"
    ).wait_for()
    page.goto(again.url)
    watched.row("again", "alive")
    watched.forgive("net::ERR_", "401")

"""The page gets its read token from the URL, and says so when it lacks the right one."""

from contextlib import closing
from typing import Any

import pytest
from cli import FAST_POOL
from connect.hosts import new_address
from support import eventually

from .agents import READ_TOKEN
from .front import Front
from .test_browser import WAIT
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


@pytest.mark.parametrize("path", ["", "map.html"])
def test_a_wrong_password_is_asked_for_again_and_a_cancelled_one_is_not(start: Any, browser: Any, path: str) -> None:
    a = start("a", pool=f"{FAST_POOL},map_size=1MiB", GOSSIP_READ_TOKEN=READ_TOKEN)
    # What the user types at each prompt. `None` is the button "Cancel".
    passwords = ["a wrong password", None, READ_TOKEN]
    with closing(Front(a)) as front, browser.new_context(reduced_motion="reduce") as context:
        context.set_default_timeout(WAIT)
        page = context.new_page()
        page.clock.install()
        tools = context.new_cdp_session(page)

        def prompted(event: dict[str, Any]) -> None:
            password = passwords.pop(0) if passwords else None
            given = {"response": "ProvideCredentials", "username": "anyone", "password": password}
            answer = given if password else {"response": "CancelAuth"}
            tools.send("Fetch.continueWithAuth", {"requestId": event["requestId"], "authChallengeResponse": answer})

        tools.on("Fetch.authRequired", prompted)
        tools.on("Fetch.requestPaused", lambda it: tools.send("Fetch.continueRequest", {"requestId": it["requestId"]}))
        patterns = [{"urlPattern": f"*/{route}*"} for route in ("doctor", "map.json")]
        tools.send("Fetch.enable", {"handleAuthRequests": True, "patterns": patterns})

        page.goto(front.origin + path)

        page.get_by_role("alert").get_by_text("This page needs the agent's current token").wait_for()
        assert passwords == [READ_TOKEN] and page.locator("tbody tr").count() == 0
        assert "answer" not in page.locator("body").inner_text()
        before = len(front.requested)

        def has_waited() -> bool:
            """The main page keeps trying its stream, which has no prompt. The map's page stops."""
            page.clock.fast_forward(20_000)
            return bool(path) or front.requested[before:].count("/events") >= 3

        eventually(has_waited)
        page.evaluate("fetch('healthz')")
        assert passwords == [READ_TOKEN] and not {"/doctor", "/map.json"} & set(front.requested[before:])

        page.reload()

        (page.get_by_text("the map is empty") if path else page.locator(LIVE)).wait_for()
        assert passwords == []
        tools.detach()

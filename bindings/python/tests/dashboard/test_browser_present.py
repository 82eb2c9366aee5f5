"""The page never shows an old state as the present one, and never loses the focus."""

import re
import signal
from contextlib import closing
from typing import Any

import pytest
from cli import FAST_POOL, AgentProcess
from conftest import MakeNode
from connect.hosts import new_address
from support import eventually

from .agents import OPEN, PATIENT, TOKEN, join, order, pool_of
from .front import Front
from .test_browser import TOO_WIDE, Watched, crowd
from .test_browser import browser as browser
from .test_browser import front as front
from .test_browser import served as served
from .test_browser import start as start
from .test_browser import watch as watch
from .test_browser_usable import FOCUS, PHONE, show_topics

pytestmark = pytest.mark.slow

WORKS = "everything that can be tried from here works"
TIME = r"\d\d:\d\d"

IS_IN_VIEW = """element => {
  const { left, top, right, bottom } = element.getBoundingClientRect();
  const isOnTop = element.contains(document.elementFromPoint((left + right) / 2, (top + bottom) / 2));
  return top >= 0 && bottom <= innerHeight / 4 && isOnTop;
}"""

# The browser takes the focus from a hidden or disabled element when it draws the next frame.
KEEPS_FOCUS = """async () => {
  for (const _ of [1, 2]) await new Promise(requestAnimationFrame);
  const focused = document.activeElement;
  return focused !== document.body && focused.checkVisibility() && !focused.disabled;
}"""


def crashable(start: Any, a: AgentProcess, name: str = "beta") -> AgentProcess:
    """Starts a member, and waits until `a` would notice its crash at once."""
    member: AgentProcess = start(name, "--seed", a.address, pool=PATIENT)
    eventually(lambda: pool_of(a)["stats"]["watches"])
    return member


def open_details(watched: Watched, name: str = "beta") -> Any:
    watched.row(name, "alive").get_by_role("button").click()
    dialog = watched.page.get_by_role("dialog")
    dialog.get_by_text("conclusion: ").wait_for()
    return dialog


def diagnose(dialog: Any) -> None:
    dialog.locator("#token").fill(TOKEN)
    dialog.get_by_role("button", name="Diagnose").press("Enter")


def fact(dialog: Any, name: str) -> Any:
    return dialog.locator(f'[data-fact="{name}"]')


def test_a_diagnosis_has_its_time_and_goes_when_the_member_dies(start: Any, watch: Any) -> None:
    a = start("a", pool=PATIENT, GOSSIP_TOKEN=TOKEN)
    beta = crashable(start, a)
    watched = watch(a)
    dialog = open_details(watched)
    diagnose(dialog)
    dialog.get_by_text(WORKS).wait_for()
    result = dialog.locator("#found").inner_text()
    watched.picture("diagnosis")

    beta.stop(signal.SIGKILL)

    fact(dialog, "state").get_by_text("dead").wait_for()
    assert WORKS not in dialog.inner_text()
    assert re.search(f"Checked at .*{TIME}", result)


def test_a_diagnosis_that_arrives_after_the_death_is_not_shown(start: Any, watch: Any) -> None:
    a = start("a", pool=PATIENT, GOSSIP_TOKEN=TOKEN)
    beta = crashable(start, a)
    watched = watch(a)
    page, dialog = watched.page, open_details(watched)
    held: list[Any] = []
    page.route("**/doctor*", lambda route: held.append((route, route.fetch())))
    diagnose(dialog)
    eventually(lambda: page.evaluate("true") and held)
    beta.stop(signal.SIGKILL)
    fact(dialog, "state").get_by_text("dead").wait_for()

    [(route, response)] = held
    assert response.json()["healthy"]
    with page.expect_request_finished(lambda request: request.method == "POST"):
        route.fulfill(response=response)

    dialog.get_by_role("button", name="Diagnose", disabled=False).wait_for()
    # A later response has been shown, so the page has also read the diagnosis.
    why = dialog.locator("#why", has_text="declared dead")
    why.filter(has_not_text=why.inner_text().partition("\n")[0]).wait_for()
    assert WORKS not in dialog.inner_text()


def test_a_member_that_was_lost_while_the_agent_was_down_has_no_invented_values(start: Any, watch: Any) -> None:
    witness = start("witness", pool=PATIENT)
    beta = crashable(start, witness)
    options = [*OPEN, "--seed", witness.address]
    a = start("a", *options, pool=PATIENT, bind=new_address())
    watched = watch(a)
    page, dialog = watched.page, open_details(watched)
    assert a.stop() == 0
    beta.stop(signal.SIGKILL)
    witness.event("fail", name="beta")

    start("a", *options, pool=PATIENT, bind=a.address)

    page.locator("#lost", has_text="beta").wait_for()
    fact(dialog, "state").get_by_text("dead").wait_for()
    for name in ("metadata", "incarnation", "protocol"):
        assert fact(dialog, name).inner_text() == "not known"
    assert fact(dialog, "address").inner_text() == beta.address
    assert "was lost before this node started" in dialog.locator("#why").inner_text()
    dialog.get_by_text(f"gossip doctor {beta.address} ").wait_for()
    watched.picture("lost")
    page.keyboard.press("Escape")
    page.get_by_role("button", name="dead 1").click()
    watched.has(1, "#rows tr")
    watched.row("beta", "dead")
    watched.forgive("net::ERR_", "404")


def test_a_selection_keeps_the_explanation_only_while_the_state_lasts(start: Any, watch: Any) -> None:
    a = start("a", pool=PATIENT)
    beta = crashable(start, a)
    watched = watch(a)
    page, dialog = watched.page, open_details(watched)
    why = dialog.locator("#why")
    why.dblclick(position={"x": 10, "y": 8})
    for _ in range(2):
        with page.expect_response("**/explain*"):
            page.clock.fast_forward(3100)
    assert page.evaluate("getSelection().toString()").strip() == "beta"

    beta.stop(signal.SIGKILL)

    fact(dialog, "state").get_by_text("dead").wait_for()
    assert "has been alive" not in why.inner_text()
    why.get_by_text("was declared dead").wait_for()
    assert re.search(f"as of .*{TIME}", dialog.inner_text())


def test_without_an_answer_the_node_is_not_called_healthy(served: AgentProcess, watch: Any) -> None:
    watched = watch(served)
    page = watched.page
    page.locator("#tiles").get_by_text("healthy").wait_for()

    assert served.stop() == 0

    page.get_by_role("alert").get_by_text("has not answered").wait_for()
    page.locator("#tiles").get_by_text("no answer").wait_for()
    assert "healthy" not in page.locator("#tiles").inner_text()
    # These would be counted from a moment that has passed.
    assert "ago" not in page.locator("#rows").inner_text() and "· up " not in page.locator("#about").inner_text()
    watched.picture("stale")
    watched.forgive("net::ERR_")


@pytest.mark.parametrize(("path", "notice"), [("", "has not answered"), ("map.html", "This page shows the entries of")])
def test_the_notice_of_a_silent_agent_stays_in_view_on_a_phone(start: Any, watch: Any, path: str, notice: str) -> None:
    a = start("a", *OPEN, pool=f"{FAST_POOL},map_size=1MiB")
    order(a, "load", entries=[{"key": str(number), "data": ""} for number in range(20)])
    watched = watch(a)
    page = watched.page
    page.set_viewport_size(PHONE)
    page.goto(watched.origin + path)
    page.locator("#rows tr, #entries tr").first.wait_for()
    page.evaluate("scrollTo(0, document.body.scrollHeight)")

    assert a.stop() == 0

    page.locator("body.stale").wait_for()
    assert page.evaluate("scrollY") > PHONE["height"] / 2
    assert page.get_by_role("alert").get_by_text(notice).evaluate(IS_IN_VIEW)
    assert page.evaluate(TOO_WIDE) == []
    watched.picture(f"phone-stale{path and '-map'}", full_page=False)
    watched.forgive("net::ERR_")


def test_a_forgotten_member_has_not_left(front: Front, watch: Any) -> None:
    member = crowd(front, 3, {})["members"][-1]
    watched = watch(front)
    page = watched.page
    front.publish("fail", 1, **{**member, "state": "dead"})
    watched.row(member["name"], "dead")

    front.publish("leave", 1, **{**member, "state": "left", "forgotten": True})

    assert watched.row(member["name"], "left").locator(".state").inner_text() == "forgotten"
    assert page.locator("#events .kind").all_inner_texts()[:2] == ["forgotten", "dead"]
    assert page.locator("#announcer").text_content() == f"{member['name']} forgotten"


def test_old_topics_are_not_shown_as_present(front: Front, watch: Any) -> None:
    member = crowd(front, 3, {})["members"][-1]
    show_topics(front, "a", member["name"])
    watched = watch(front)
    page = watched.page
    watched.has(2, "#topic-rows tr")

    front.publish("fail", 1, **{**member, "state": "dead"})
    watched.has(1, "#topic-rows tr")

    page.route("**/topics.json*", lambda route: route.fulfill(status=503, body="closed"))
    page.get_by_text(re.compile(f"Cannot refresh the topics: closed. These figures are of .*{TIME}")).wait_for()
    watched.forgive("503")


def test_the_focus_stays_in_the_dialog_while_its_buttons_change(start: Any, watch: Any, make_node: MakeNode) -> None:
    a = start("a", *OPEN, pool=PATIENT, GOSSIP_TOKEN=TOKEN)
    join(make_node("beta"), a, suspicion_mult=1000)
    with closing(Front(a)) as front:
        watched = watch(front)
        page, dialog = watched.page, open_details(watched)
        diagnose(dialog)
        assert page.evaluate(KEEPS_FOCUS)
        dialog.get_by_text(WORKS).wait_for()
        assert page.evaluate(FOCUS) == "examine"

        # A new tab makes the page reconnect. The agent then doesn't list the member, so the button is hidden.
        front.edit_snapshot = lambda told: told["pools"][0].update(members=[])
        watched.context.new_page().goto(watched.origin)
        page.bring_to_front()

        dialog.get_by_text("does not list this member").wait_for()
        assert page.evaluate(KEEPS_FOCUS) and dialog.evaluate("dialog => dialog.contains(document.activeElement)")
        assert WORKS not in dialog.text_content()
        watched.forgive()


@pytest.mark.parametrize("button", ["Next", "Show values"])
def test_the_focus_stays_on_the_map_page_while_its_buttons_change(start: Any, watch: Any, button: str) -> None:
    a = start("a", pool=f"{FAST_POOL},map_size=1MiB", GOSSIP_TOKEN=TOKEN)
    order(a, "load", entries=[{"key": str(number), "data": "aGk="} for number in range(101)])
    page = watch(a).page
    page.get_by_role("link", name="Shared map").click()
    page.get_by_label("Token").fill(TOKEN)

    page.get_by_role("button", name=button).press("Enter")

    page.get_by_text("101 to 101 of 101" if button == "Next" else "hi", exact=True).first.wait_for()
    assert page.evaluate(KEEPS_FOCUS)
    if button == "Next":
        assert page.evaluate(FOCUS) == "next" and page.get_by_role("button", name="Next").is_disabled()


def test_the_pages_of_a_demo_advise_no_option_of_the_agent(start: Any, watch: Any, make_node: MakeNode) -> None:
    a = start("a", *OPEN, pool=f"{PATIENT},map_size=1MiB")
    join(make_node("beta"), a, map_size=1 << 20, suspicion_mult=1000)
    with closing(Front(a)) as front:
        access = {"with_token": False, "demo": True}
        front.pages["/doctor"] = {"allowed": False, **access}
        front.pages["/map.json"] = {"pool": 1, "total": 0, "complete": True, "values": False, "entries": [], **access}
        watched = watch(front)
        page = watched.page
        assert "--" not in open_details(watched).inner_text()
        page.goto(f"{watched.origin}map.html")
        page.get_by_text("the map is empty").wait_for()
        assert "Values are hidden" in page.inner_text("body") and "--token-file" not in page.inner_text("body")
        watched.forgive()

"""The page can be used with a keyboard while rows change, and on a phone."""

from typing import Any

import gossip
import pytest
from cli import FAST_POOL, AgentProcess
from conftest import MakeNode
from support import pool_config

from .front import Front
from .test_browser import browser as browser
from .test_browser import crowd
from .test_browser import front as front
from .test_browser import served as served
from .test_browser import start as start
from .test_browser import two_pools as two_pools
from .test_browser import watch as watch

pytestmark = pytest.mark.slow

PHONE = {"width": 390, "height": 700}
FOCUS = "document.activeElement.id || document.activeElement.textContent"

# The text of each element that is cut off, or that needs scrolling to the side.
UNREADABLE = """elements => elements.filter((element) => {
  const isCut = element.scrollHeight > element.clientHeight + 1 || element.scrollWidth > element.clientWidth + 1;
  return isCut || element.getBoundingClientRect().right > document.documentElement.clientWidth;
}).map((element) => element.textContent)"""


def topic(member: str) -> dict[str, Any]:
    counts = dict.fromkeys(("replied", "failed", "late", "not_taken", "unfinished"), 123456)
    figures = {**counts, "rate": 2057.6, "mean_ms": 12.5, "longest_ms": 1500}
    reason = "most of its requests have failed in the last minute"
    return {
        "member": member,
        "topic": "resize-" * 12,
        "state": "failing",
        "troubled": True,
        "reason": reason,
        **figures,
    }


def show_topics(front: Front, *members: str) -> None:
    front.pages["/topics.json"] = {"topics": [topic(member) for member in members]}


def test_the_focus_stays_on_a_member_whose_row_moves(front: Front, watch: Any) -> None:
    member = crowd(front, 6, {})["members"][-1]
    watched = watch(front, "?filter=10.0.0")
    page, name = watched.page, member["name"]
    watched.row(name, "alive").get_by_role("button").focus()

    def change(event: str, **facts: Any) -> None:
        front.publish(event, 1, **{**member, **facts})

    for event, state, place in (("fail", "dead", 0), ("join", "alive", -1)):
        change(event, state=state)
        watched.row(name, state)
        assert page.locator("#rows .name").all_inner_texts()[place] == page.evaluate(FOCUS) == name
    change("update", endpoint="192.0.2.1:7946")
    watched.has(4, "#rows tr")
    assert page.evaluate(FOCUS) == "members"


def test_the_focus_stays_on_a_topic_whose_row_moves(front: Front, watch: Any) -> None:
    show_topics(front, "ben", "cleo", "dora")
    page = watch(front).page
    page.locator("#topic-rows").get_by_role("button", name="dora").focus()

    show_topics(front, "dora", "cleo", "ben")

    page.locator("#topic-rows tr:first-child[data-member=dora]").wait_for()
    assert page.evaluate(FOCUS) == "dora"
    assert page.locator("#topic-rows .name").all_inner_texts() == ["dora", "cleo", "ben"]


def test_the_focus_stays_on_a_pool_when_the_page_reconnects(two_pools: Front, watch: Any) -> None:
    watched = watch(two_pools.agent)
    watched.page.locator("#tab-1").evaluate("tab => { tab.focus(); tab.dataset.old = true; }")

    # Each new tab makes the others reconnect.
    watched.context.new_page().goto(watched.origin)

    watched.has(0, "#tab-1[data-old]")
    assert watched.page.evaluate(FOCUS) == "tab-1"


def test_a_phone_shows_the_figures_of_topics_and_no_banner_covers_the_filter(front: Front, watch: Any) -> None:
    show_topics(front, "web-1-4711-0a1b2c", "w" * 100)
    front.numbers = {"isolated": True, "not_ready": "min_hosts needs 1 more", "hosts_missing": ["10.0.0.2"]}
    watched = watch(front)
    page = watched.page
    page.set_viewport_size(PHONE)
    watched.has(2, "#topic-rows tr")
    watched.picture("phone-topics")

    assert page.locator("#topic-rows td").evaluate_all(UNREADABLE) == []
    page.locator("#filter").evaluate(
        "input => { document.body.style.paddingBottom = '100vh'; input.scrollIntoView(); }"
    )
    box = page.locator("#filter").bounding_box()
    assert page.evaluate("box => document.elementFromPoint(box.x + 50, box.y + 25).id", box) == "filter"


def test_a_phone_shows_long_values_of_the_map(start: Any, watch: Any, make_node: MakeNode) -> None:
    b = make_node("web-2")
    pool: gossip.Pool = b.register_pool(pool_config(map_size=1 << 20, suspicion_mult=1000))
    pool.map.update({"flags/" + "k" * 60: b"plan=free;" * 24 + b"the end", "banner": b"hello"})
    options = ["--seed", "{}:{}".format(*b.address)]
    watched = watch(start("a", *options, pool=f"{FAST_POOL},map_size=1MiB,suspicion_mult=1000", GOSSIP_TOKEN="t" * 16))
    page = watched.page
    page.set_viewport_size(PHONE)
    page.get_by_role("link", name="Shared map").click()
    page.get_by_label("Token").fill("t" * 16)
    page.keyboard.press("Enter")
    page.get_by_text("the end").wait_for()
    watched.picture("phone-map")

    assert page.locator("#entries td, #entries .meta span").evaluate_all(UNREADABLE) == []


@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_the_times_of_events_have_a_colour_whose_contrast_is_tested(
    served: AgentProcess, watch: Any, scheme: str
) -> None:
    page = watch(served, color_scheme=scheme).page
    colour = "element => getComputedStyle(element).color"

    assert page.locator("#events time").first.evaluate(colour) == page.locator("#about").evaluate(colour)

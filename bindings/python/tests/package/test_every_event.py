"""Python has a class and a hook for every event of the core, and a hook for every question."""

from typing import get_args

import gossip
from gossip import _core, aio
from gossip._values.events import KINDS, Dropped, Kept, Overflow, event
from support import ROOT

PAGES = [ROOT / "docs/guides/events.md", ROOT / "docs/integrations/callbacks.md"]


def test_every_event_has_an_exported_class() -> None:
    samples = _core.Simulation.sample_events()
    for hook, fields, _ in samples:
        kind = type(event((hook, 1, fields, None)))
        assert kind.__name__ in gossip.__all__
        assert getattr(gossip, kind.__name__) is kind
    assert {hook for hook, _, _ in samples} == set(KINDS)


def test_every_event_and_question_has_a_hook_and_a_row_in_the_manual() -> None:
    hooks = [hook for hook, _, _ in _core.Simulation.sample_events()] + _core.Simulation.sample_questions()
    manual = "".join(page.read_text(encoding="utf-8") for page in PAGES)
    for hook in hooks:
        assert hook in vars(gossip.Delegate)
        assert hook in vars(aio.Delegate)
        assert f"| `{hook}` |" in manual


def test_the_types_say_which_events_a_full_subscription_drops() -> None:
    samples = [(KINDS[hook][0], is_dropped) for hook, _, is_dropped in _core.Simulation.sample_events()]
    assert {kind for kind, is_dropped in samples if is_dropped} == set(get_args(Dropped))
    assert {kind for kind, is_dropped in samples if not is_dropped} == {*get_args(Kept), Overflow}

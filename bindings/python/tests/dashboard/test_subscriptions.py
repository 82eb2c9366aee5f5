"""The routes `/control/publish` and `/control/subscribe`, with clients that are stuck, too many or mistaken."""

from contextlib import ExitStack

import pytest
from cli import AgentProcess, StartAgent
from support import DEADLINE, eventually

from .agents import OPEN, TOKEN, bearer, control, encoded, order, pool_of
from .wire import Stream, ask, command

SUBSCRIPTIONS = 16


@pytest.fixture
def served(agent: StartAgent) -> AgentProcess:
    return agent("a", *OPEN, GOSSIP_TOKEN=TOKEN)


def subscribed(agent: AgentProcess, subject: str) -> Stream:
    stream = Stream(agent.endpoint, command("subscribe", bearer(TOKEN), subject=subject))
    assert stream.next_event()["event"] == "subscribed"
    return stream


def counter(agent: AgentProcess, name: str) -> int:
    return int(pool_of(agent)["stats"][name])


def flood(agent: AgentProcess, subject: str, mebibytes: int) -> None:
    """Publishes until a subscriber that doesn't read has lost publications."""
    data = encoded(bytes(1 << 20))
    for _ in range(mebibytes):
        order(agent, "publish", subject=subject, data=data, timeout=DEADLINE)
    eventually(lambda: counter(agent, "publications_lost_events"))


def test_a_client_that_goes_frees_its_place(served: AgentProcess) -> None:
    with ExitStack() as stack:
        for _ in range(SUBSCRIPTIONS):
            stack.enter_context(subscribed(served, "quiet"))
        refusal = ask(control(served), command("subscribe", subject="quiet"))
        assert refusal.status == 503 and b"16 clients have already subscribed" in refusal.body

    eventually(lambda: counter(served, "subscriptions") == 0)
    with subscribed(served, "room") as stream:
        order(served, "publish", subject="room", data="aGk=")
        assert stream.next_event()["data_base64"] == "aGk="


@pytest.mark.slow
def test_a_stuck_client_that_goes_ends_its_subscription(served: AgentProcess) -> None:
    with subscribed(served, "room"):
        flood(served, "room", 24)

    eventually(lambda: counter(served, "subscriptions") == 0)


def test_wrong_fields_are_refused_and_use_up_no_place(served: AgentProcess) -> None:
    subjects = [None, 1, "", "a\0b", "\udcff", "x" * 256]
    requests = [command(name, subject=each, data="") for name in ("publish", "subscribe") for each in subjects]
    for request in requests * 4:
        answer = ask(control(served), request)
        assert answer.status == 409 and b"subject" in answer.body, (request, answer)

    assert b"prefix must be true or false" in ask(control(served), command("subscribe", subject="a", prefix="yes")).body
    assert b"data is not base64" in ask(control(served), command("publish", subject="a", data="!")).body
    assert counter(served, "subscriptions") == counter(served, "publications_sent") == 0
    subscribed(served, "room").close()

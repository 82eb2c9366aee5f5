"""What the page asks about one member: why it is in its state, and the doctor."""

import json
import select
import socket
from typing import Any
from urllib.parse import quote

from cli import FAST_POOL, AgentProcess, StartAgent
from conftest import MakeNode
from support import eventually

from .agents import OPEN, PATIENT, READ_TOKEN, TOKEN, basic, bearer, control, join, pool_of
from .agents import shared as shared
from .wire import Answer, ask, get, request

OWN_PAGE = "Origin: http://localhost"


def explain(agent: AgentProcess, name: str, pool: str = "1") -> Answer:
    return get(agent.endpoint, f"/explain?pool={pool}&to={quote(name, safe='')}")


def examine(agent: AgentProcess, body: Any, *fields: str) -> Answer:
    return ask(agent.endpoint, request("POST", "/doctor", *fields, body=json.dumps(body).encode()))


def test_why_a_member_failed_is_known_after_the_pool_has_forgotten_it(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent("a", *OPEN, pool=f"{FAST_POOL},gossip_to_the_dead_time=0.2")
    name = "b & c/+\u202e<b>"
    other = make_node(name)
    join(other, a)
    told = explain(a, name).json()
    assert (told["pool"], told["name"]) == (1, name) and "has been alive for" in told["text"]

    other.shutdown()

    a.event("fail", name=name)
    eventually(lambda: pool_of(a)["stats"]["members_dead"] == 0)
    assert "declared dead by this node" in explain(a, name).json()["text"]


def test_an_unknown_member_or_pool_is_said(shared: AgentProcess) -> None:
    assert explain(shared, "nobody")[::2] == (404, b"no member is named nobody\n")
    assert explain(shared, "a", "2")[::2] == (404, b"there is no pool 2; there are 1\n")
    assert explain(shared, "a", "one").status == explain(shared, "a", "").status == 400


def test_an_error_may_name_what_is_no_text(shared: AgentProcess) -> None:
    answer = ask(control(shared), request("POST", "/doctor", body=json.dumps({"pool": 1, "to": "\udcff"}).encode()))
    assert answer.status == 404 and b"no member is named \\udcff" in answer.body


def test_the_doctor_is_for_who_has_the_token_and_asks_from_the_page(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent("a", *OPEN, pool=PATIENT, GOSSIP_TOKEN=TOKEN)
    join(make_node("b"), a, suspicion_mult=1000)
    asked = {"pool": 1, "to": "b"}
    for origin in ([], ["Origin: http://other.example"], ["Origin: null"]):
        assert examine(a, asked, basic(TOKEN), *origin).status == 401
    assert examine(a, asked).status == 401
    for fields in ([basic(TOKEN), OWN_PAGE], [bearer(TOKEN)]):
        found = examine(a, asked, *fields).json()
        assert (found["pool"], found["member"]["name"]) == (1, "b")
    # Only members are examined, and no other address.
    with socket.create_server(("127.0.0.1", 0)) as other:
        assert examine(a, {"pool": 1, "to": "{}:{}".format(*other.getsockname())}, bearer(TOKEN)).status == 404
        assert select.select([other], [], [], 0)[0] == []
    for wrong in ({"pool": True, "to": "b"}, {"pool": 1}):
        assert examine(a, wrong, bearer(TOKEN)).status == 400

    assert get(a.endpoint, "/doctor").json() == {"allowed": False, "with_token": True, "control": control(a)}
    for field in (basic(TOKEN), bearer(TOKEN)):
        assert get(a.endpoint, "/doctor", field).json() == {"allowed": True, "with_token": True, "control": control(a)}


def test_a_token_for_reading_does_not_run_the_doctor(agent: StartAgent) -> None:
    a = agent("a", "--control", "off", GOSSIP_TOKEN=TOKEN, GOSSIP_READ_TOKEN=READ_TOKEN)
    asked = {"pool": 1, "to": "a"}
    assert examine(a, asked, basic(READ_TOKEN), OWN_PAGE).status == 401
    assert examine(a, asked, bearer(READ_TOKEN)).status == 403
    assert get(a.endpoint, "/doctor", basic(READ_TOKEN)).json() == {"allowed": False, "with_token": True}


def test_without_a_token_no_page_runs_the_doctor(shared: AgentProcess) -> None:
    assert examine(shared, {"pool": 1, "to": "a"}, OWN_PAGE).status == 403
    assert get(shared.endpoint, "/doctor").json() == {"allowed": False, "with_token": False, "control": control(shared)}

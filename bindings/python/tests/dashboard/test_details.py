"""What the page asks about one member: why it is in its state, and the doctor."""

import base64
import json
from collections.abc import Iterator
from typing import Any
from urllib.parse import quote

import gossip
import pytest
from cli import Served, ask, get, serving
from conftest import MakeNode
from gossip_agent.dashboard import Access
from support import DEADLINE, eventually, pool_config

TOKEN = "a-token-of-some-length"


@pytest.fixture
def served(node: gossip.Gossip) -> Iterator[Served]:
    with serving(node) as served:
        served.call(lambda: served.view.register_pool(pool_config(gossip_to_the_dead_time=0.2)))
        yield served


def explain(served: Served, name: str, pool: str = "1") -> tuple[int, Any]:
    query = quote(name.encode("utf-8", "surrogateescape"), safe="")
    code, _, body = get(served.address, f"/explain?pool={pool}&to={query}")
    return code, json.loads(body) if code == 200 else body


def test_why_a_member_failed_is_known_after_the_pool_has_forgotten_it(served: Served, make_node: MakeNode) -> None:
    name = "b & c/+\u202e<b>"
    other = make_node(name)
    other.register_pool(pool_config()).join([served.address], timeout=DEADLINE)
    eventually(lambda: name in served.node.pool(1))
    code, told = explain(served, name)
    assert (code, told["pool"], told["name"]) == (200, 1, name) and "has been alive for" in told["text"]

    other.shutdown()

    eventually(lambda: served.call(lambda: name in served.view.pool(1).gone))
    eventually(lambda: served.node.pool(1).stats().members_dead == 0)
    code, told = explain(served, name)
    assert code == 200 and "declared dead by this node" in told["text"]


def test_an_unknown_member_or_pool_is_said(served: Served) -> None:
    assert explain(served, "nobody") == (404, b"no member is named nobody\n")
    assert explain(served, "a", "2") == (404, b"there is no pool 2; there are 1\n")
    assert explain(served, "a", "one")[0] == explain(served, "a", "")[0] == 400


def examine(served: Served, body: Any, *fields: str) -> int:
    text = json.dumps(body).encode()
    host = "{}:{}".format(*served.address)
    lines = ["POST /doctor HTTP/1.1", f"Host: {host}", f"Content-Length: {len(text)}", *fields]
    return int(ask(served.address, "\r\n".join([*lines, "", ""]).replace("HOST", host).encode() + text).split()[1])


def test_the_doctor_is_for_who_has_the_token_and_asks_from_the_page(node: gossip.Gossip) -> None:
    basic = "Authorization: Basic " + base64.b64encode(f"x:{TOKEN}".encode()).decode()
    bearer = f"Authorization: Bearer {TOKEN}"
    with serving(node, Access("open", TOKEN)) as served:
        served.call(lambda: served.view.register_pool(pool_config()))
        eventually(lambda: "a" in node.pool(1))
        asked = {"pool": 1, "to": "a"}
        assert examine(served, asked) == 401
        assert examine(served, asked, basic) == 401
        assert examine(served, asked, basic, "Origin: http://other.example") == 401
        assert examine(served, asked, basic, "Origin: null") == 401
        assert served.commands == []
        assert examine(served, asked, basic, "Origin: http://HOST") == 200
        assert examine(served, asked, bearer) == 200
        assert served.commands == [("doctor", asked)] * 2
        # Only members are examined, and no other address.
        assert examine(served, {"pool": 1, "to": "127.0.0.1:1"}, bearer) == 404
        assert examine(served, {"pool": True, "to": "a"}, bearer) == examine(served, {"pool": 1}, bearer) == 400
        assert len(served.commands) == 2

        def may(*fields: str) -> Any:
            return json.loads(get(served.address, "/doctor", *fields)[2])

        assert may() == {"allowed": False, "with_token": True}
        assert may(basic) == may(bearer) == {"allowed": True, "with_token": True}


def test_a_token_for_reading_does_not_run_the_doctor(node: gossip.Gossip) -> None:
    token = "another-one-for-reading"
    basic = "Authorization: Basic " + base64.b64encode(f"x:{token}".encode()).decode()
    with serving(node, Access("token", TOKEN, read_token=token)) as served:
        served.call(lambda: served.view.register_pool(pool_config()))
        asked = {"pool": 1, "to": "a"}
        assert examine(served, asked, basic, "Origin: http://HOST") == 401
        assert examine(served, asked, f"Authorization: Bearer {token}") == 403
        assert served.commands == []
        code, _, body = get(served.address, "/doctor", basic)
        assert (code, json.loads(body)) == (200, {"allowed": False, "with_token": True})


def test_without_a_token_no_page_runs_the_doctor(served: Served) -> None:
    assert examine(served, {"pool": 1, "to": "a"}, "Origin: http://HOST") == 403
    assert json.loads(get(served.address, "/doctor")[2]) == {"allowed": False, "with_token": False}

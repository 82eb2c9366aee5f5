"""The agent's HTTP: what it answers to which clients, hostile ones included."""

import base64
import json
from pathlib import Path

import pytest
from cli import FAST_POOL, AgentProcess, StartAgent, key_file
from conftest import MakeNode
from support import DEADLINE, eventually, pool_config

from .agents import OPEN, PATIENT, control, join, pool_of, snapshot
from .agents import served as served
from .agents import shared as shared
from .wire import Stream, ask, get, is_refused, request


@pytest.mark.parametrize("path", ["/", "/dashboard.css", "/dashboard.js", "/cluster.js", "/numbers.js", "/icon.svg"])
def test_pages_come_with_headers_that_shut_others_out(shared: AgentProcess, path: str) -> None:
    code, headers, body = get(shared.endpoint, path)

    assert code == 200 and body
    policy = headers["content-security-policy"]
    assert "default-src 'none'" in policy and "unsafe" not in policy and "frame-ancestors 'none'" in policy
    assert headers["x-content-type-options"] == "nosniff"
    assert "access-control-allow-origin" not in headers
    assert b"http://" not in body.replace(b"http://www.w3.org/2000/svg", b"") and b"https://" not in body
    told = get(shared.endpoint, path, method="HEAD")
    assert told == (200, {**headers, "date": told.headers["date"]}, b"")


def test_members_metrics_and_health(shared: AgentProcess) -> None:
    code, headers, body = get(shared.endpoint, "/members.json")
    assert (code, headers["content-type"], headers["cache-control"]) == (200, "application/json", "no-store")
    told = json.loads(body)
    assert told["node"] == {"name": "a", "addresses": [shared.address], "advertise": shared.address}
    [pool] = told["pools"]
    assert (pool["id"], pool["self"], pool["encrypted"], pool["health_score"]) == (1, "a", False, 0)
    assert [(member["name"], member["state"]) for member in pool["members"]] == [("a", "alive")]
    assert pool["stats"]["members_alive"] == 1 and "connections_accepted" in told["port"]
    assert pool["isolated"] is False

    code, headers, body = get(shared.endpoint, "/metrics")
    assert (code, headers["content-type"]) == (200, "text/plain; version=0.0.4; charset=utf-8")
    assert body.startswith(b"# HELP ") and b"\ngossip_agent_followers 0\n" in body and body.endswith(b"\n")
    assert get(shared.endpoint, "/healthz?verbose=1")[::2] == (200, b"ok\n")


@pytest.mark.parametrize(
    ("data", "codes"),
    [
        (request("GET", "/nothing"), [404]),
        (request("GET", "/../../etc/passwd"), [404]),
        (request("GET", "/%2e%2e/%2e%2e/etc/passwd"), [404]),
        (request("GET", "/app.py"), [404]),
        (request("POST", "/", body=b""), [405]),
        (request("DELETE", "/members.json"), [405]),
        (request("GET", "/control/leave"), [405]),
        (request("GET", "/", "Content-Length: 99999999"), [413]),
        (request("GET", "/" + "a" * 20000), [414, 431]),
        (request("GET", "/", "Cookie: " + "a" * 20000), [431]),
        # The answer reaches a client that is still sending.
        (b"GET /" + b"a" * 1_000_000, [414, 431]),
    ],
    ids=lambda value: str(value)[:40],
)
def test_what_cannot_be_answered_gets_its_status(shared: AgentProcess, data: bytes, codes: list[int]) -> None:
    answer = ask(shared.endpoint, data)

    assert answer.status in codes, answer
    assert answer.status != 405 or answer.headers["allow"]
    assert get(shared.endpoint, "/healthz").status == 200


@pytest.mark.parametrize(
    "data",
    [
        b"hello there\r\n\r\n",
        b"GET  / HTTP/1.1\r\nHost: x\r\n\r\n",
        b"GET / HTTP/1.1\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: x\r\nHost: y\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: x\r\nbad header: x\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: x\r\n folded: x\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: x\r\nNull: \0\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
        b"GET / HTTP/2.0\r\nHost: x\r\n\r\n",
    ],
)
def test_a_malformed_request_is_refused(shared: AgentProcess, data: bytes) -> None:
    assert is_refused(shared.endpoint, data)
    assert get(shared.endpoint, "/healthz").status == 200


@pytest.mark.parametrize("body", [b"{", b"[]", b'"x"', b"\xff", b"[" * 60000], ids=lambda body: str(body[:3]))
def test_a_command_that_is_no_json_object_is_refused(shared: AgentProcess, body: bytes) -> None:
    assert ask(control(shared), request("POST", "/control/leave", body=body)).status == 400
    assert get(shared.endpoint, "/readyz").status == 200


def test_events_begin_with_a_snapshot_and_tell_what_happens(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent("a", *OPEN, pool=PATIENT)
    with Stream(a.endpoint) as stream:
        assert stream.wait_for("snapshot")["node"]["name"] == "a"
        other = make_node("b")
        pool = other.register_pool(pool_config(meta=b"role=web", suspicion_mult=1000))
        pool.join([a.endpoint], timeout=DEADLINE)
        joined = stream.wait_for("join", lambda event: event["name"] == "b")
        assert (joined["pool"], joined["state"], joined["meta"]) == (1, "alive", "role=web")
        assert joined["endpoint"] == "{}:{}".format(*other.address)
        assert stream.wait_for("ping")["rtt_ms"] > 0
        pool.send(a.endpoint, b"a secret \xff\x1b[31m" + b"x" * 400, reliable=True, timeout=DEADLINE)
        message = stream.wait_for("message")
        assert message["sender"] == "b" and message["size"] == 415
        assert message["text"].startswith("a secret \\xff\x1b[31m")
        assert "1" in stream.wait_for("numbers")["pools"]
        pool.update_node(b"role=db")
        assert stream.wait_for("update")["meta"] == "role=db"
        other.leave(DEADLINE)
        assert stream.wait_for("leave")["state"] == "left"
    told = snapshot(a)
    assert [member["name"] for member in told["pools"][0]["gone"]] == ["b"]
    assert [event["event"] for event in told["events"] if event["event"] != "log"][-1] == "leave"


def test_a_crash_is_told_as_suspicion_and_failure(agent: StartAgent, make_node: MakeNode) -> None:
    # The agent polls for suspicions, so one must last for a while.
    a = agent("a", *OPEN, pool=f"{FAST_POOL},suspicion_mult=15,crash_detection=false")
    with Stream(a.endpoint) as stream:
        stream.wait_for("snapshot")
        other = make_node("b")
        join(other, a)
        stream.wait_for("join", lambda event: event["name"] == "b")
        other.shutdown()
        assert stream.wait_for("suspect")["name"] == "b"
        assert stream.wait_for("fail")["state"] == "dead"


def test_the_first_sample_of_the_agent_gives_a_rate(served: AgentProcess) -> None:
    pool = eventually(lambda: told if (told := pool_of(served))["history"] else None)

    for history in (pool["history"], pool["publication_history"]):
        assert len(history) == len(pool["history"]) >= 2 and history[0][1:] == [0, 0]
        # The first row is from the pool's start, which is before the first sample and before the node's own join.
        assert history[0][0] <= pool["members"][0]["since"] and history[0][0] < history[1][0]


def test_a_pool_with_a_key_is_called_encrypted_only_once_it_encrypts(
    agent: StartAgent, make_node: MakeNode, tmp_path: Path
) -> None:
    key = bytes(16)
    lax = "gossip_verify_incoming=false,gossip_verify_outgoing=false,remote_migration=always"
    a = agent("a", "--key-file", key_file(tmp_path, key), pool=f"{PATIENT},{lax}")
    pool = join(make_node("b"), a, keys=[key], gossip_verify_incoming=False, gossip_verify_outgoing=False)
    assert not pool_of(a)["encrypted"]

    pool.migrate(encryption=key, until="speak", timeout=DEADLINE)

    eventually(lambda: pool_of(a)["encrypted"])


def test_names_and_metadata_that_are_no_text_come_through(served: AgentProcess, make_node: MakeNode) -> None:
    name = "</script>\x1b\u202e"
    join(make_node(name), served, meta=b"\xfe\x00<b>")

    body = get(served.endpoint, "/members.json").body

    assert body.isascii()
    member = next(one for one in json.loads(body)["pools"][0]["members"] if one["name"] == name)
    assert member["meta"] == "\\xfe\x00<b>" and base64.b64decode(member["meta_base64"]) == b"\xfe\x00<b>"

"""The type of each field in the JSON of the agent and its commands. Scripts rely on them, so fields may only be added.

`json_keys.txt` has a line for each kind of object, with its fields in their order.
"""

import json
import os
import signal
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime
from http.client import HTTPConnection
from pathlib import Path
from types import NoneType
from typing import Any

import gossip
import pytest
from cli import FAST_POOL, KEYS, AgentProcess, StartAgent, fingerprint, get, key_file, run, start_command
from conftest import MakeNode
from connect.hosts import Host, new_address
from connect.hosts import host as host
from rig.process import Process
from support import DEADLINE, eventually, reserved_port

from . import fakes
from .effects import pool_of

# A shape is a type, a tuple of alternatives, a list with the shape of its items, or a dict with those of its fields.
# The field "*" stands for all fields. A list with several shapes has exactly these items.
Shape = Any

ORDERS = set(Path(__file__).with_name("json_keys.txt").read_text().splitlines())

TIME = datetime
TEXT_OR_NULL, INT_OR_NULL, FLOAT_OR_NULL = (str, NoneType), (int, NoneType), (float, NoneType)
COUNTERS = {"*": int}

RECORD = {
    **dict.fromkeys(("name", "endpoint", "state", "meta", "meta_base64"), str),
    "incarnation": int,
    "protocol": [int],
}
GONE = {**RECORD, "since": TIME}
LIVE = {**RECORD, "since": (TIME, NoneType), "rtt_ms": FLOAT_OR_NULL, "udp_blocked": bool, "tcp_blocked": bool}
NUMBERS = {
    "hosts_missing": [str],
    "lost": [GONE],
    "encrypted": bool,
    "health_score": int,
    "isolated": bool,
    "others_ended": bool,
    "first_contact": TEXT_OR_NULL,
    "not_ready": TEXT_OR_NULL,
    "udp_blocked": [str],
    "tcp_blocked": [str],
    "declared_dead": int,
    "stats": COUNTERS,
}

STAMP = {"time": TIME, "event": str}
IN_POOL = {**STAMP, "pool": int}
FACTS = {**STAMP, "name": str, "address": str, "pools": [int], "dashboard": TEXT_OR_NULL, "control": TEXT_OR_NULL}
EVENTS: dict[str, Shape] = {
    "ready": {**FACTS, "serving": bool},
    "serving": FACTS,
    **dict.fromkeys(("join", "update", "restart", "suspect", "refuted"), IN_POOL | LIVE),
    **dict.fromkeys(("fail", "leave"), IN_POOL | GONE),
    "conflict": {**IN_POOL, "name": str, "endpoint": str, "other": str},
    **dict.fromkeys(("isolated", "declared_dead"), IN_POOL),
    "healed": {**IN_POOL, "returned": int, "missing": int},
    "migrated": {**IN_POOL, "kind": str, "step": str, "by": str},
    "message": {**IN_POOL, "sender": TEXT_OR_NULL, "source": str, "reliable": bool, "size": int, "text": str},
    "log": {**STAMP, "level": str, "text": str},
    "reloaded": {**STAMP, "pools": [int]},
    "leaving": {**STAMP, "name": str},
    "ping": {**IN_POOL, "name": str, "rtt_ms": float, "smooth_ms": float},
    "numbers": {**STAMP, "pools": {"*": NUMBERS}, "port": COUNTERS},
    "subscribed": {**IN_POOL, "subject": str, "prefix": bool},
    "publications_lost": IN_POOL,
    "publication": {
        **IN_POOL,
        **dict.fromkeys(("subject", "sender", "data_base64", "text"), str),
        "headers": {"*": str},
        "size": int,
    },
}

POOL = {
    **NUMBERS,
    "id": int,
    "framing": str,
    "label": str,
    "map_size": int,
    "self": str,
    "members": [LIVE],
    "gone": [GONE],
    "history": [[TIME, int, int]],
    "publication_history": [[TIME, int, int]],
}
SNAPSHOT = {
    "time": TIME,
    "version": str,
    "started": TIME,
    "node": {"name": str, "addresses": [str], "advertise": str},
    "pools": [POOL],
    "port": COUNTERS,
    "followers": int,
    "told": int,
    "events": [dict],
    "earlier": [dict],
}

SILENCE = {
    **dict.fromkeys(("ago", "patience"), float),
    **dict.fromkeys(("asked", "nacked"), [str]),
    **dict.fromkeys(("tcp", "end"), str),
    **dict.fromkeys(("tcp_error", "relayed_by"), TEXT_OR_NULL),
    "late": FLOAT_OR_NULL,
}
EXPLANATION = {
    **dict.fromkeys(("pool", "more_accusers", "refutations", "health_score"), int),
    **dict.fromkeys(("is_self", "is_isolated", "calls_fail"), bool),
    **dict.fromkeys(("heard", "acked", "rtt", "dead_in", "refuted"), FLOAT_OR_NULL),
    **dict.fromkeys(("path", "observer", "text"), str),
    "member": RECORD,
    "since": float,
    "silence": (SILENCE, NoneType),
    "accusers": [str],
    "buried_by": TEXT_OR_NULL,
}
DIAGNOSIS = {
    "pool": int,
    "name": TEXT_OR_NULL,
    "address": str,
    "member": (RECORD, NoneType),
    "took": float,
    "checks": [{"kind": str, "result": str, "took": FLOAT_OR_NULL, "errno": INT_OR_NULL, "detail": str}],
    "findings": {"*": str},
    "text": str,
    "warnings": [str],
    "healthy": bool,
}
TOPIC = {
    **dict.fromkeys(("member", "state"), str),
    **dict.fromkeys(("topic", "reason"), TEXT_OR_NULL),
    **dict.fromkeys(("replied", "failed", "not_taken", "late", "unfinished", "overdue"), INT_OR_NULL),
    **dict.fromkeys(("rate", "mean_ms", "longest_ms", "seconds"), FLOAT_OR_NULL),
    "troubled": bool,
}
ENTRY = {
    "key": str,
    "writer": str,
    "own": bool,
    "written": TIME,
    "expires": (TIME, NoneType),
    "size": int,
    "text": TEXT_OR_NULL,
    "shortened": bool,
}
WHOLE_ENTRY = {**ENTRY, "version": int, "pool": int, "value_base64": TEXT_OR_NULL}
RING = {"pool": int, "keys": [{"fingerprint": str, "bits": int, "primary": bool}]}
ROTATION = {
    **RING,
    **dict.fromkeys(("new", "text"), str),
    **dict.fromkeys(("file", "to_do"), TEXT_OR_NULL),
    **dict.fromkeys(("skipped", "hosts_missing"), [str]),
    "seeds_unresolved": int,
}


def mismatches(value: Any, shape: Shape, path: str = "") -> Iterator[str]:
    if isinstance(shape, tuple):
        found = [list(mismatches(value, each, path)) for each in shape]
        if all(found):
            yield from found[0]
    elif isinstance(shape, dict) and isinstance(value, dict):
        if "*" not in shape and (order := " ".join(value)) not in ORDERS:
            yield f"{path} has fields, or an order of fields, that json_keys.txt lacks: {order}"
        for name, inner in (dict.fromkeys(value, shape["*"]) if "*" in shape else shape).items():
            if name in value:
                yield from mismatches(value[name], inner, f"{path}.{name}")
            else:
                yield f"{path}.{name} is missing"
    elif isinstance(shape, list) and isinstance(value, list):
        for item, inner in zip(value, shape * len(value) if len(shape) == 1 else shape, strict=True):
            yield from mismatches(item, inner, f"{path}[]")
    elif not (is_time(value) if shape is TIME else type(value) is shape):
        yield f"{path} is {value!r}, must be {shape}"


def is_time(value: object) -> bool:
    try:
        return isinstance(value, str) and datetime.fromisoformat(value).tzinfo == UTC
    except ValueError:
        return False


def check(value: Any, shape: Shape) -> None:
    assert not list(mismatches(value, shape)), value


def check_events(events: list[dict[str, Any]]) -> None:
    for event in events:
        check(event, EVENTS[event["event"]])


def check_snapshot(agent: AgentProcess) -> None:
    snapshot = page(agent, "/members.json")
    check(snapshot, SNAPSHOT)
    check_events(snapshot["events"] + snapshot["earlier"])


def check_command(agent: AgentProcess, shape: Shape, *words: str, input: str | None = None) -> None:
    done = agent.tell(*words, "--json", input=input)
    assert done.stdout, done
    check(objects(done.stdout), [shape])


def objects(lines: str | bytes) -> list[dict[str, Any]]:
    assert lines.isascii()
    return [json.loads(line) for line in lines.splitlines()]


def page(agent: AgentProcess, path: str) -> Any:
    [value] = objects(agent.get(path)[2])
    return value


def dead_rows(agent: AgentProcess) -> list[dict[str, Any]]:
    return objects(agent.tell("members", "--json", "--state", "dead").stdout)


def follow(agent: AgentProcess, *words: str) -> Process:
    return start_command(agent.folder, *words, "--json", "--agent", agent.ready["control"])


def reject(_: object) -> bytes:
    raise gossip.Rejected("not today")


def test_a_member_that_died_before_the_agent_started_has_a_time(agent: StartAgent) -> None:
    first = agent("a", pool="1,preset=local")
    with closing(agent("b", "--seed", first.address, pool="1,preset=local")):
        first.event("join", name="b")
    first.event("fail", name="b")
    late = agent("c", "--seed", first.address, pool="1,preset=local")
    eventually(lambda: dead_rows(late))

    for each in (first, late):
        check(dead_rows(each), [{"pool": int, **GONE}])
        check_snapshot(each)
    # A script must see the time since the death grow.
    [row] = dead_rows(late)
    eventually(lambda: page(late, "/members.json")["time"] > row["since"])
    assert dead_rows(late) == [row] and row["since"] >= page(late, "/members.json")["started"]
    check_events(first.seen)


@pytest.mark.slow
def test_the_members_of_an_application(host: Host) -> None:
    here = os.environ["GOSSIP_BIND"]
    with gossip.connect("shop") as shop:
        # Workers would forget the crash of another worker, so its port is outside their range.
        host.set(GOSSIP_SEEDS=here, GOSSIP_BIND=new_address().partition(":")[0] + ":0")
        program = host.script("with pool: signal.pause()")
        shop.wait_for(2, timeout=DEADLINE)
        eventually(lambda: shop.stats().counters["watches"])
        program.process.kill()
        eventually(lambda: shop.stats().counters["members_lost"] == 1)

        done = run(Path.cwd(), "members", "--app", "shop", "--json", "--state", "all", GOSSIP_BIND=here)

    check(objects(done.stdout), [{"pool": int, **LIVE}, {"pool": int, **GONE}])


@pytest.mark.slow
def test_commands_and_routes(agent: StartAgent, node: gossip.Gossip, tmp_path: Path) -> None:
    # `ping` waits at most `probe_timeout`, and a rotation always does.
    settings = "1,preset=lan,map_size=1MiB,probe_timeout=4s,probe_interval=8s"
    a = agent("agent", "--key-file", key_file(tmp_path, KEYS[0]), pool=settings)
    pool = node.register_pool(gossip.PoolConfig.lan(1, keys=KEYS[:1], map_size=1 << 20, suspicion_mult=60))
    messages = pool.messages()
    pool.serve("echo", lambda request: request.data)
    pool.serve("broken", reject)
    pool.map.own["web"] = b"up"
    sized = {"pool": int, "bytes": int}

    check_command(a, {"pool": int, "joined": [str], "failed": {"*": str}}, "join", pool.local_node.endpoint)
    check_command(a, {"pool": int, **LIVE}, "members")
    check_command(a, {**sized, "to": str}, "send", "a", "hello")
    check_command(a, {**sized, "to": str, "delivery": str}, "send", "a", "hello", "--reliable")
    messages.close()
    check_command(a, {**sized, "members": int}, "broadcast", "hello")
    check_command(a, sized, "meta", "role=web")
    check_command(a, {"pool": int, "to": str, "rtt_ms": float}, "ping", "a")
    check_command(a, EXPLANATION, "explain", "a")
    check_command(a, DIAGNOSIS, "doctor", "a")
    check(page(a, "/explain?pool=1&to=a"), {"time": TIME, "pool": int, "name": str, "text": str})
    check(page(a, "/doctor"), {"allowed": bool, "with_token": bool, "control": str})

    result = {"pool": int, "to": str, "topic": str, "result": str}
    timed, refused = {**result, "took_ms": float}, {"error": str, "reason": str}
    check_command(a, {**timed, "reply_base64": str}, "request", "a", "echo", "hello")
    check_command(a, timed | refused, "request", "a", "broken", "hello")
    check_command(a, timed | refused, "request", "a", "unknown", "hello")
    check_command(a, {**timed, "reply_base64": str}, "call", "echo", "hello")
    check_command(a, {**timed, **refused, "to": NoneType}, "call", "unknown", "hello", "--timeout", "0.1")
    check_command(a, {**result, "reply_base64": str}, "call", "echo", "hello", "--all")
    check_command(a, {"pool": int, **TOPIC}, "topics")
    check(page(a, "/topics.json"), {"time": TIME, "pool": int, "members": int, "topics": [TOPIC]})

    eventually(lambda: page(a, "/map.json?pool=1")["complete"])
    keyed, dump = {"pool": int, "key": str, "complete": bool}, str(tmp_path / "dump")
    head = {"pool": int, "total": int, "complete": bool, "values": bool}
    check_command(a, {**keyed, "bytes": int, "ttl": NoneType}, "map", "--set", "flag", "on")
    check_command(a, {**keyed, "bytes": int, "ttl": float}, "map", "--set", "banner", "sale", "--ttl", "1h")
    check_command(a, {**keyed, "data": str}, "map", "--get", "flag")
    check_command(a, {**WHOLE_ENTRY, "number": int, "count": int}, "map")
    check_command(a, {**WHOLE_ENTRY, "number": int, "count": int}, "map", "--dump")
    a.tell("map", "--dump", "--file", dump).check_returncode()
    check_command(a, keyed, "map", "--delete", "flag")
    check_command(a, {"pool": int, "loaded": int, "expired": int, "own": int, "complete": bool}, "map", "--load", dump)
    check(page(a, "/map.json?pool=1"), {**head, "entries": [ENTRY], "with_token": bool, "control": str})
    lines = objects(a.get("/map.jsonl?pool=1")[2])
    check(lines, [{**head, "count": int}, WHOLE_ENTRY, WHOLE_ENTRY, WHOLE_ENTRY])

    with follow(a, "subscribe", "news") as subscriber, follow(a, "watch", "--all") as watcher:
        eventually(lambda: "subscribed" in subscriber.log())
        check_command(a, {**sized, "subject": str}, "publish", "news", "hello", "--header", "by=ada")
        check_command(a, {**sized, "subject": str, "lines": int}, "publish", "news", "--lines", input="hello\n")
        check(json.loads(subscriber.line()), EVENTS["publication"])
        events = map(json.loads, iter(watcher.line, None))
        check(next(each for each in events if each["event"] == "numbers"), EVENTS["numbers"])

    (tmp_path / "new").mkdir()
    new = key_file(tmp_path / "new", KEYS[1])
    check_command(a, RING, "keys", "list")
    check_command(a, {**RING, "to_do": TEXT_OR_NULL}, "keys", "install", new)
    check_command(a, ROTATION, "keys", "rotate", new)

    a.process.send_signal(signal.SIGHUP)
    a.event("reloaded")
    pool.send(pool.member("agent"), b"hello", reliable=True, timeout=DEADLINE)
    a.event("message")
    pool.update_node(b"role=db", timeout=DEADLINE)
    a.event("update", name="a")
    check_command(a, {"pool": int, "to": str}, "forget", "a")
    pool.leave(timeout=DEADLINE)
    a.event("leave", name="a")
    check_command(a, {"pool": int, **GONE}, "members", "--state", "left")
    check_snapshot(a)
    check_command(a, {"leaving": bool}, "leave")
    a.event("leaving")
    check_events(a.seen)


def test_routes_whose_json_no_command_prints(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a", "--key-file", key_file(tmp_path, *KEYS[:2]), pool="1,map_size=1MiB")
    sizes = dict.fromkeys(("pool", "map_size", "live", "deletions", "needed", "reclaimed", "free"), int)
    entry = {"key": "k", "data": "b24=", "expires": None}

    check(a.command("load", entries=[entry]), {"pool": int, "loaded": int, "expired": int, "complete": bool})
    check(a.command("room", entries=[{"key": "l", "size": 2, "expires": None}]), {**sizes, "complete": bool})
    check(
        a.command("publish", subject="s", data="", more=[""]), {"pool": int, "subject": str, "bytes": int, "count": int}
    )
    check(
        a.command("call", topic="t", data="", all=True), {"pool": int, "topic": str, "results": list, "took_ms": float}
    )
    check(json.loads(get(a.ready["control"], "/doctor", method="POST", body='{"pool":1,"to":"a"}')[2]), DIAGNOSIS)


def test_commands_for_one_agent(agent: StartAgent, tmp_path: Path) -> None:
    a = agent("a", "--key-file", key_file(tmp_path, *KEYS[:2]), pool="1,map_size=1MiB")
    forgotten = {"pool": int, "to": NoneType, "without": [str], "has_reached_all": bool, "still_waits": TEXT_OR_NULL}

    check_command(a, {"url": str, "token": str}, "dashboard")
    check_command(a, {**RING, "to_do": NoneType}, "keys", "use", fingerprint(KEYS[1]))
    check_command(a, {**RING, "to_do": NoneType}, "keys", "remove", fingerprint(KEYS[0]))
    check_command(a, forgotten, "forget", "--accept-loss")
    with follow(a, "watch", "--all") as watcher:
        check(json.loads(watcher.line()), {"event": str, **SNAPSHOT})


def test_the_fake_agent_of_other_tests_has_the_real_fields() -> None:
    def fields(value: dict[str, Any]) -> set[str]:
        return {*value, *(f"pool.{name}" for name in value["pools"][0])}

    assert fields(fakes.snapshot()) >= fields(SNAPSHOT)
    assert (fakes.member("a").keys(), fakes.member("a", "dead").keys()) == (LIVE.keys(), GONE.keys())


@pytest.mark.slow
def test_events_that_need_a_troubled_network(agent: StartAgent) -> None:
    a = agent("a", GOSSIP_TOKEN="t" * 16)
    watcher = follow(a, "watch", "--all")
    watcher.line()
    connection = HTTPConnection(*a.endpoint, timeout=DEADLINE)
    connection.request("POST", "/control/subscribe", '{"subject":"s"}', {"Authorization": f"Bearer {'t' * 16}"})

    with closing(connection), connection.getresponse() as response:
        subscription = (json.loads(line) for line in response if line.strip())
        check(next(subscription), EVENTS["subscribed"])
        b = agent("b", "--seed", a.address)
        watcher.says('.*"event":"ping".*')
        b.command("publish", subject="s", data="")
        # The command adds the text.
        check(next(subscription), {name: shape for name, shape in EVENTS["publication"].items() if name != "text"})

        b.process.freeze()
        a.event("isolated")
        b.process.resume()
        a.event("healed")
        a.process.freeze()
        eventually(lambda: "a" in [each["name"] for each in pool_of(b)["gone"]])
        a.process.resume()
        watcher.says('.*"event":"declared_dead".*')
        b.close()
        check(next(subscription), EVENTS["publications_lost"])

    _, *events = objects(watcher.output().rpartition("\n")[0])
    assert {"isolated", "declared_dead", "ping", "healed"} <= {each["event"] for each in events}
    # Unlike the agent, `watch` puts the kind before the time.
    assert all(list(each)[:2] == ["event", "time"] for each in events)
    check_events([{"time": each["time"], **each} for each in events])


def test_events_of_a_restart_and_of_a_name_that_is_in_use(agent: StartAgent, make_node: MakeNode) -> None:
    a = agent("a", pool="1,suspicion_mult=1000,crash_detection=false")
    settings = gossip.PoolConfig.lan(1, seeds=[a.address], suspicion_mult=1000, crash_detection=False)

    with reserved_port() as port:
        for kind in ("join", "restart"):
            with closing(gossip.Gossip(gossip.Config(name="b", bind_addr="127.0.0.1", bind_port=port))) as node:
                node.start().register_pool(settings).wait_for(2, timeout=DEADLINE)
                a.event(kind, name="b")
                if kind == "restart":
                    make_node("b").register_pool(settings)
                    a.event("conflict", name="b")
                node.shutdown()

    check_events(a.seen)


def test_events_of_a_member_that_stalls_and_of_an_agent_that_waits(agent: StartAgent) -> None:
    patient = f"{FAST_POOL},suspicion_mult=1000"
    a = agent("a", pool=f"{patient},min_members=2")
    b = agent("b", "--seed", a.address, pool=patient)
    a.event("serving")

    b.process.freeze()
    a.event("suspect", name="b")
    b.process.resume()
    a.event("refuted", name="b")

    check_events(a.seen)

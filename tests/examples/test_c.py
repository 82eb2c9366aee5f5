"""The examples in C. tests/pages runs the programs of the manual."""

import json
import socket
from typing import Any

import gossip
import pytest
from copies import Host, ask, built, connect, reserved_port, rest_of_line, stop
from rig.commands import run
from rig.process import Process
from rig.waiting import DEADLINE, eventually


def loopback_node(name: str) -> gossip.Gossip:
    return gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0))


def two_chatters(example: str) -> tuple[Process, Process, str]:
    """Returns both when they know each other, and the address of the first."""
    ada = Process(built(example), "ada", "0")
    addr = rest_of_line(ada, "* ada is here, at ")
    bob = Process(built(example), "bob", "0", addr)
    bob.says(r"\* ada is here.*")
    ada.says(r"\* bob is here.*")
    return ada, bob, addr


def test_the_registry_example_works() -> None:
    ada = Process(built("c/map.c"), "ada", "http://ada")
    seed = rest_of_line(ada, "seed: ")
    ada.says("web: ada=http://ada")
    bob = Process(built("c/map.c"), "bob", "http://bob", seed)
    for copy in (ada, bob):
        copy.says("web: ada=http://ada bob=http://bob")
    ada.finish()
    bob.says("web: bob=http://bob")
    bob.finish()


def test_the_first_example_runs() -> None:
    assert "ada" in run(built("c/own_node.c"), "ada", "0")


def test_the_first_call_gets_its_reply() -> None:
    assert Host().start(built("c/call.c"), "ada").finish().startswith("hello from ada-")


def test_a_publisher_that_leaves_at_once_reaches_the_subscriber() -> None:
    host = Host()
    ada = host.start(built("c/publish.c"), "ada")
    ada.says("subscribed.*")

    host.start(built("c/publish.c"), "bob", "room:42", "hello").finish()

    assert ada.says("bob-.*").endswith(" in room:42: hello")


def test_the_sharded_cache_stores_each_key_at_its_owner() -> None:
    ada = Process(built("c/sharded_cache.c"), "ada")
    addr = rest_of_line(ada, "at ")
    with connect(addr) as client, client.makefile() as responses:

        def cache(request: str) -> str:
            client.sendall(f"{request}\r\n".encode())
            return responses.readline().rstrip()

        keys = [f"key-{number}" for number in range(20)]
        assert {cache(f"SET {key} old") for key in keys} == {"ada OK"}
        assert cache("GET").startswith("ada ERROR")

        bob = Process(built("c/sharded_cache.c"), "bob", addr)
        moved = eventually(lambda: next((key for key in keys if cache(f"SET {key} two words") == "bob OK"), None))
        assert cache(f"GET {moved}") == "bob VALUE two words"
        assert any(cache(f"GET {key}").startswith("ada VALUE") for key in keys)

        stop(bob)
        assert cache(f"GET {moved}") == "ada MISS"
        stop(ada)


def test_a_cluster_changes_key_and_label_without_losing_a_message() -> None:
    output = run(built("c/key_rotation.c"))
    assert (output.count("none lost"), output.count("3 of 3")) == (2, 6), output


@pytest.mark.parametrize("example", ["c/rejoin.c", pytest.param("cpp/rejoin.cpp", marks=pytest.mark.slow)])
def test_the_rejoin_example_reconnects_and_explains_a_failure(example: str) -> None:
    with reserved_port() as port_of_ada, reserved_port() as port_of_ben:
        seeds = f"127.0.0.1:{port_of_ada},127.0.0.1:{port_of_ben}"
        ben = Process(built(example), "ben", port_of_ben, seeds)
        ben.says("! isolated.*")
        ada = Process(built(example), "ada", port_of_ada, seeds)
        ben.says(r"\+ ada.*")
        ben.says(r"\* healed: 0 are back, 0 are missing.*")
        ada.says(r"\+ ben.*")

        ada.kill()
        for beginning in ("- ada dead", "conclusion: ", "not_listening: "):
            rest_of_line(ben, beginning)

        ada = Process(built(example), "ada", port_of_ada, seeds)
        ben.says(r"\+ ada.*")
        ben.says(r"\* healed: 1 are back, 0 are missing.*")
        ada.finish()
        ben.says("- ada left.*")
        ben.finish()


def test_forked_workers_connect() -> None:
    Host().start(built("c/prefork.c"), "ada").finish(status=0)


def test_the_epoll_example_greets_members_and_leaves_under_load() -> None:
    host = Host()
    ada = host.start(built("c/epoll.c"), "ada")
    name, addr = ada.says("ada-.*").split(" joined at ")
    ada.says("ready")
    bob = host.start(built("c/epoll.c"), "bob")
    # One greeting is bob's own.
    bob.says("message: hello")
    bob.says("message: hello")
    stop(bob)
    ada.says("bob-.*")
    assert ada.says("bob-.*").endswith(" is gone: left")

    # The program blocks on its output, and gets a new message for each line that is read. So its queue is never empty.
    with loopback_node("load") as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, label="example"))
        pool.join([addr], timeout=DEADLINE)
        for _ in range(200):
            pool.send_reliable(name, b"x" * 10_000, timeout=DEADLINE)
        ada.terminate()
        for _ in range(2000):
            ada.says("message: x+")
            try:
                pool.send_reliable(name, b"x" * 10_000, timeout=DEADLINE)
            except gossip.GossipError:
                break
            if len(pool) == 1:
                break
        else:
            pytest.fail("it has ignored SIGTERM")
        ada.kill()


def test_the_chat_prints_every_line_once() -> None:
    ada, bob, _ = two_chatters("c/chat.c")
    # Copies of the first line would come before the second, and be found instead of it.
    for text in ("hello, ada", "and again", "and a third time"):
        bob.send(text)
        assert ada.says("bob .*").endswith(text)
    ada.send("hello, bob")
    assert bob.says("ada .*").endswith("hello, bob")
    ada.finish()
    bob.finish()


def test_the_chat_forwards_a_binary_message_once() -> None:
    """Other programs of the cluster may send any bytes."""
    _, bob, addr = two_chatters("c/chat.c")
    with loopback_node("odd") as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, framing="bare", allow_unencrypted=True))
        pool.join([addr], timeout=DEADLINE)
        bob.says(r"\* odd is here.*")

        pool.broadcast(b"odd\0 1 text", timeout=DEADLINE)
        bob.says("odd.*")

        # Copies would come between these.
        for text in ("odd 2 text", "odd 3 text", "odd 4 text"):
            pool.broadcast(text.encode(), timeout=DEADLINE)
            assert bob.says("odd.*") == text


def test_the_demo_node_runs_commands_and_prints_json() -> None:
    name = 'ada "the first"'
    ada = Process(built("demo/demo_node.c"), name)

    def event(kind: str, command: str = "") -> Any:
        if command:
            ada.send(command)
        return json.loads(ada.says(f'{{"event":"{kind}".*'))

    addr = event("ready")["addr"]
    member = event("members", "members")["members"][0]
    assert (member["name"], member["addr"], member["state"]) == (name, addr, "alive")
    assert f"{name} echoes: hello there" in event("mux", f"mux {addr} hello there")["reply"]
    assert f"hello from {name} (C)" in event("http", f"http {addr}")["reply"]
    assert f"{name} got: one" in event("datagram", f"datagram {addr} one")["reply"]
    assert event("call", "call key").items() >= {"member": name, "reply": f"{name} (C)"}.items()
    assert event("servers", "servers")["names"] == [name]
    ada.send("quit")
    assert ada.wait() == 0


def test_the_event_loop_chats_serves_and_answers_in_one_thread() -> None:
    ada, bob, addr = two_chatters("c/event_loop.c")
    bob.send("hello, ada\nand again")
    # Broadcasts can arrive in any order.
    assert {ada.says("bob: .*"), ada.says("bob: .*")} == {"bob: hello, ada", "bob: and again"}
    ada.send("hello, bob")
    bob.says("ada: hello, bob")
    bob.send("/tell ada only for you")
    ada.says("bob: only for you")
    bob.says(r"\* delivered.*")
    bob.send("/who ada")
    assert [bob.says("ada.*"), bob.says("bob.*")] == ["ada", "bob"]
    bob.send("/doctor ada")
    bob.says(r"\* diagnosis.*")

    # These two bytes are the id of its listener.
    assert ask(addr, "\x01\x01") == "ada\nbob\n"
    with connect(addr, socket.SOCK_DGRAM) as client:
        client.send(b"four")
        assert client.recv(100) == b"ada got 4 bytes"

    stop(bob)
    ada.says(r"\* bob is gone: left.*")
    ada.finish()

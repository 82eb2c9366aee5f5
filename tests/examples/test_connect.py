"""Runs several copies of each `examples/c/connect_*.c`, as their first lines describe."""

from copies import Host, built, stop
from rig.process import Process


def joined(copy: Process, name: str) -> str:
    """The whole name in the next line about the join of `name`."""
    return copy.says(f"joined: {name}-.*").split()[1]


def test_members_are_listed_with_their_metadata_until_they_leave_or_crash() -> None:
    host, program = Host(), built("c/connect_members.c")
    ada = host.start(program, "ada", "web")
    alone = f"members: {joined(ada, 'ada')} (web)"
    assert ada.line() == alone

    bob = host.start(program, "bob", "cache")
    bob_name = joined(ada, "bob")
    assert ada.line() == bob.says("members:.*") == f"{alone} {bob_name} (cache)"

    stop(bob)
    assert ada.says("left: .*") == f"left: {bob_name}"
    assert ada.line() == alone

    cy = host.start(program, "cy", "cache")
    cy_name = joined(ada, "cy")
    cy.kill()
    assert ada.says("dead: .*") == f"dead: {cy_name}"
    stop(ada)


def test_entries_are_written_read_listed_followed_and_deleted() -> None:
    host, program = Host(), built("c/connect_map.c")
    ada = host.start(program, "ada", "follow")
    assert ada.line() == "entries: 0"

    assert host.start(program, "bob", "put", "colour", "red").finish() == ""
    assert ada.line() == "colour = red"
    assert host.start(program, "bob", "get", "colour").finish() == "red\n"

    cy = host.start(program, "cy", "follow")
    assert [cy.line(), cy.line()] == ["entries: 1", "colour = red"]

    assert host.start(program, "bob", "delete", "colour").finish() == ""
    assert ada.line() == cy.line() == "colour is gone"
    assert host.start(program, "bob", "get", "colour").finish() == "colour is not set\n"
    stop(cy)
    stop(ada)


def test_the_only_copy_reports_that_its_write_may_be_lost() -> None:
    assert Host().start(built("c/connect_map.c"), "ada", "put", "colour", "red").finish().endswith("may be lost\n")


def test_a_call_gets_the_reply_or_the_rejection_of_another_copy() -> None:
    host, program = Host(), built("c/connect_calls.c")
    ada = host.start(program, "ada", "serve")
    ada.says("serving.*")

    assert host.start(program, "bob", "call", "hello").finish().startswith("HELLO from ada-")

    rejected = host.start(program, "bob", "call", "x" * 101)
    rejected.finish(status=1)
    assert "the text is too long" in rejected.log()
    stop(ada)


def test_a_subscriber_gets_only_the_subjects_with_its_prefix() -> None:
    host, program = Host(), built("c/connect_pubsub.c")
    ada = host.start(program, "ada", "subscribe", "room:")
    ada.says("subscribed.*")

    host.start(program, "bob", "publish", "hall", "not for ada").finish()
    host.start(program, "bob", "publish", "room:42", "hello").finish()

    assert ada.line().startswith("room:42: hello from bob-")
    stop(ada)

"""Errors and warnings say which member and topic they are about."""

import asyncio

import gossip
import pytest
from gossip import aio
from support import DEADLINE, config, eventually, pool_config


def reject(request: gossip.Message) -> bytes:
    raise gossip.Rejected("sold out")


def test_blocking_calls_name_the_member_that_was_tried_last(node: gossip.Gossip) -> None:
    pool = node.register_pool(pool_config())
    pool.serve("or\nders", reject)

    with pytest.raises(gossip.RequestError, match=r'^topic "or\\nders" at a: request failed: sold out$') as caught:
        pool.request(node.address, "or\nders", b"", timeout=DEADLINE)
    assert caught.value.text == "sold out"
    for members, subject in [(["gone", "a"], " at a"), (["gone"], " at gone"), ([], "")]:
        with pytest.raises(gossip.NotTakenError, match=f'^topic "other"{subject}: '):
            pool.request_first(members, "other", b"", timeout=DEADLINE)
    stats = pool.stats()
    assert (stats.requests_failed, stats.requests_not_taken, stats.served_failed) == (1, 3, 1)


def test_coroutines_name_it_too() -> None:
    async def call() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config())
            with pytest.raises(gossip.NotTakenError, match='^topic "orders" at a: '):
                await pool.request("a", "orders", b"", timeout=DEADLINE)

    asyncio.run(call())


def test_a_subscription_that_drops_acknowledged_messages_warns(
    node: gossip.Gossip, caplog: pytest.LogCaptureFixture
) -> None:
    pool = node.register_pool(pool_config())

    with pool.messages(maxsize=1), pool.messages():
        for _ in range(3):
            pool.send_reliable("a", b"", timeout=DEADLINE)

    eventually(lambda: caplog.text.count("a full subscription drops acknowledged messages") == 1)

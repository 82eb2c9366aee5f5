"""Broadcasts that will not arrive any more are told."""

import socket
from collections.abc import Callable

import gossip
from conftest import MakeNode
from gossip import BroadcastsLost, aio
from loops import Main, until
from support import DEADLINE, Recorder, config, eventually, pool_config


def lose(address: tuple[str, int], received: Callable[[], int]) -> None:
    """Sends two broadcasts of one member, and between them so many are missing that no member stores them all."""
    with socket.socket(type=socket.SOCK_DGRAM) as stranger:
        for count, sequence in enumerate((1, 100_000)):
            head = b"\xfe\x01\x08\xf7rly\x01" + bytes(8) + (7).to_bytes(8, "big")
            stranger.sendto(head + sequence.to_bytes(8, "big") + b"\x01b\x00hello", address)
            eventually(lambda count=count: received() > count)  # type: ignore[misc]


class Told(Recorder):
    """Remembers that broadcasts are lost, too."""

    def notify_broadcasts_lost(self) -> None:
        self._note("notify_broadcasts_lost")


def test_a_delegate_and_a_subscription_hear_of_it(make_node: MakeNode) -> None:
    node, told = make_node("a"), Told()
    pool = node.register_pool(pool_config(allow_unencrypted=True), told)
    events = pool.events(BroadcastsLost)

    lose(node.address, lambda: pool.stats().counters["relay_received"])

    assert told.wait_for("notify_broadcasts_lost") == ()
    assert events.get(timeout=DEADLINE) == BroadcastsLost(pool_id=1)


def test_coroutines_hear_of_it(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        class Delegate(aio.Delegate):
            calls = 0

            async def notify_broadcasts_lost(self) -> None:
                self.calls += 1

        told = Delegate()
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config(allow_unencrypted=True), told)
            events = pool.events(gossip.BroadcastsLost)
            lose(node.address, lambda: pool.stats().counters["relay_received"])

            assert await events.get() == BroadcastsLost(pool_id=1)
            await until(lambda: told.calls == 1)

    run(main)

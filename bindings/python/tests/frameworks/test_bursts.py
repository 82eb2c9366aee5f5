"""A burst that Redis delivers with its defaults arrives."""

import asyncio
import json

from support import DEADLINE, need

from frameworks.deployment import Deployment
from frameworks.deployment import deployment as deployment

# 30 MB, which is just below Redis's limit for a subscriber.
COUNT, SIZE = 300, 100_000


def test_a_burst_waits_for_a_server_that_is_busy(deployment: Deployment) -> None:
    contrib = need("gossip.contrib.socketio")
    manager = contrib.AsyncGossipManager(**deployment.settings)
    server = need("socketio").AsyncServer(client_manager=manager, async_mode="asgi")
    script = contrib.GossipManager(write_only=True, **deployment.settings)

    async def main() -> None:
        sent: asyncio.Queue[str] = asyncio.Queue()
        server.eio.send_packet = lambda transport, packet: sent.put(packet.data)
        await manager.connect("transport", "/")
        try:
            # These calls block the server's loop, so it reads nothing until the burst has ended.
            for number in range(COUNT):
                script.emit("said", (number, "x" * SIZE))
            script.close()
            for number in range(COUNT):
                assert json.loads((await asyncio.wait_for(sent.get(), DEADLINE))[1:])[:2] == ["said", number]
        finally:
            await manager.close()

    asyncio.run(main())

"""The API for `asyncio`. It has the same names as `gossip`, and methods that wait are coroutines.

    async with aio.Gossip(gossip.Config(name="a")) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1))
        async with asyncio.timeout(10):
            await pool.join(["10.0.0.1"])
        async with await aio.start_server(serve, node.listen(0x0101)) as server:
            await server.serve_forever()

A node belongs to one event loop, and no network thread calls into that loop. You can cancel every coroutine.
The pool of `connect` works on any loop. Import values, configurations and errors from `gossip`.
"""

from .._base.lazy import finish_imports as _finish_imports
from ._connect import ConnectedPool, connect
from ._delegate import Delegate
from ._dial import dial, open_connection
from ._node import Gossip
from ._pool import Pool
from ._queues import AnyListener, Listener, Packets
from ._request_server import RequestServer
from ._server import Handler, Server, create_server, start_server
from ._subscription import Subscription

__all__ = [
    "AnyListener",
    "ConnectedPool",
    "Delegate",
    "Gossip",
    "Handler",
    "Listener",
    "Packets",
    "Pool",
    "RequestServer",
    "Server",
    "Subscription",
    "connect",
    "create_server",
    "dial",
    "open_connection",
    "start_server",
]

# A node may be open already.
_finish_imports()

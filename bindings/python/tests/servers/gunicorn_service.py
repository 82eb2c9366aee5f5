"""A service of gunicorn's workers on the gossip port, run by a test: `gunicorn_service.py SEED [--brief]`.

A brief one closes its listener as soon as it has a member `end`.
"""

import sys
import threading

import gossip
from gossip.contrib import gunicorn
from support import config, pool_config

from servers.test_servers import wsgi

with gossip.Gossip(config("web")) as node:
    # Who sees this node may connect at once.
    listener = node.listen_tcp()
    pool = node.register_pool(pool_config())
    pool.join([sys.argv[1]], timeout=20)
    print("http://{}:{}".format(*node.address), flush=True)
    if "--brief" in sys.argv:

        def end() -> None:
            pool.wait_for(lambda pool: "end" in pool)
            listener.close()

        threading.Thread(target=end, daemon=True).start()
    gunicorn.run(wsgi, listener, workers=2, loglevel="warning", control_socket_disable=True)

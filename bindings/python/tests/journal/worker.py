"""A worker with a map file: `worker.py SETTINGS`, where the settings are JSON.

It prints a line when it is ready, and then the result of each Python expression on its standard input.
"""

import json
import os
import signal
import sys
import time
from collections.abc import Callable

import gossip


def die() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def seconds_of(action: Callable[[], object]) -> float:
    begun = time.monotonic()
    action()
    return time.monotonic() - begun


def error_of(action: Callable[[], object]) -> str | None:
    try:
        action()
    except (gossip.GossipError, OSError) as error:
        return f"{type(error).__name__}: {error}"
    return None


with gossip.connect("shop", leave_timeout=60, **json.loads(sys.argv[1])) as pool:
    print("null", flush=True)
    for line in sys.stdin:
        print(json.dumps(eval(line), default=repr), flush=True)

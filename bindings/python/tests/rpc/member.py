"""A member for test_load.py: `member.py NAME JOURNAL`. It appends each request and message to the journal."""

import os
import sys

import gossip

OLD_KEY = bytes(32)
CONFIG = gossip.PoolConfig.lan(1, keys=[OLD_KEY], probe_interval=0, gossip_interval=0.05)
"""Without probes, neither a freeze nor a slow machine gets a member declared dead."""


class Journal(gossip.Delegate):
    """Writes without a buffer, so that a kill loses nothing."""

    def __init__(self, path: str) -> None:
        self.file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)

    def notify_msg(self, message: gossip.Message) -> None:
        self.answer(message)

    def answer(self, request: gossip.Message) -> bytes:
        label = request.data.rstrip(b".")
        os.write(self.file, label + b"\n")
        return label


if __name__ == "__main__":
    journal = Journal(sys.argv[2])
    with gossip.Gossip(gossip.Config(name=sys.argv[1], bind_addr="127.0.0.1", bind_port=0)) as node:
        with node.register_pool(CONFIG, journal).serve("t", journal.answer):
            print("at {}:{}".format(*node.address), flush=True)
            sys.stdin.read()

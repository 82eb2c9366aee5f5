"""A member for test_mixed_pool.py: pool_member.py NAME MAP_FILE SEED...

Each line of its input is a list in JSON: a method of `Commands`, and its arguments. It prints each result as a line of
JSON, and leaves at the end of its input. It may use only the interface of the last release.
"""

import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import gossip

TIMEOUT = 60
TOPIC = "echo"


class Load:
    """Publishes and stores about 100 numbers a second, and checks the order of all members' numbers."""

    def __init__(self, pool: gossip.Pool, subject: str) -> None:
        self._pool, self._subject, self._stopping = pool, subject, threading.Event()
        self._latest: dict[str, int] = {}
        events = pool.subscribe("load:", prefix=True)
        threads = ThreadPoolExecutor(2)
        self._reading = threads.submit(self._read, events)
        self._writing = threads.submit(self._write)

    def _read(self, events: gossip.Subscription[gossip.Publication | gossip.PublicationsLost]) -> None:
        for event in events:
            assert isinstance(event, gossip.Publication), event
            number = int(event.data)
            assert self._latest.get(event.subject) in (None, number - 1), event
            self._latest[event.subject] = number

    def _write(self) -> int:
        number = 0
        while not self._stopping.wait(0.01):
            number += 1
            self._pool.publish(f"unwanted:{number}", b"", timeout=TIMEOUT)
            self._pool.publish(self._subject, b"%d" % number, timeout=TIMEOUT)
            self._pool.map[f"{self._subject}/{number}"] = b""
        return number

    def latest(self, subject: str) -> int:
        assert not self._reading.done(), self._reading.exception()
        return self._latest.get(subject, 0)

    def stop(self) -> int:
        self._stopping.set()
        self.latest(self._subject)
        return self._writing.result(TIMEOUT)


class Commands:
    _load: Load

    def __init__(self, name: str, node: gossip.Gossip, pool: gossip.Pool) -> None:
        self._name, self._node, self._pool = name, node, pool
        pool.serve(TOPIC, self._echo)
        self._news = pool.subscribe("news:", prefix=True)
        self._broadcasts = pool.events(gossip.Message, gossip.BroadcastsLost)
        self._received: list[str] = []

    def _echo(self, request: gossip.Message) -> bytes:
        return f"{self._name} to {request.headers['from']}: ".encode() + request.data

    def library(self) -> str:
        return gossip.__file__

    def address(self) -> str:
        return f"127.0.0.1:{self._node.address[1]}"

    def servers(self) -> list[str]:
        return sorted(member.name for member in self._pool.servers(TOPIC))

    def request(self, member: str, text: str) -> str:
        return self._pool.request(member, TOPIC, text.encode(), timeout=TIMEOUT, headers={"from": self._name}).decode()

    def call(self, keys: list[str]) -> list[str]:
        """Returns the server that has replied for each key."""
        headers = {"from": self._name}
        return [self._pool.call(TOPIC, b"", key=key, timeout=TIMEOUT, headers=headers).member.name for key in keys]

    def publish(self, texts: list[str]) -> None:
        # A command between them keeps these publications apart, which makes the members send hints.
        for _ in range(8):
            self._pool.publish("unwanted", b"", timeout=TIMEOUT)
            self._pool.stats()
        for text in texts:
            self._pool.publish(f"news:{self._name}", text.encode(), timeout=TIMEOUT, headers={"from": self._name})

    def receive(self, count: int) -> dict[str, list[str]]:
        """Returns the next publications, by their publisher."""
        texts: dict[str, list[str]] = {}
        for _ in range(count):
            event = self._news.get(TIMEOUT)
            assert isinstance(event, gossip.Publication), event
            assert (event.subject, event.headers["from"]) == (f"news:{event.sender}", event.sender), event
            texts.setdefault(event.sender, []).append(event.data.decode())
        return texts

    def broadcast(self, texts: list[str], name: str = "") -> None:
        for text in texts:
            self._pool.broadcast(text.encode(), name=name, timeout=TIMEOUT)

    def broadcasts(self) -> list[str]:
        """Returns all that have arrived, sorted, with one "lost" if losses were reported."""
        for event in self._broadcasts.drain():
            if isinstance(event, gossip.Message):
                self._received.append(event.data.decode())
            elif "lost" not in self._received:
                self._received.append("lost")
        return sorted(self._received)

    def put(self, key: str, text: str) -> None:
        self._pool.map[key] = text.encode()

    def delete(self, key: str) -> None:
        del self._pool.map[key]

    def entries(self) -> dict[str, str]:
        return {key: value.decode() for key, value in self._pool.map.items() if not key.startswith("load:")}

    def start_load(self, subject: str) -> None:
        self._load = Load(self._pool, subject)

    def stop_load(self) -> int:
        """Returns the last number."""
        return self._load.stop()

    def has_received(self, subject: str, number: int) -> bool:
        return self._load.latest(subject) >= number

    def stored(self, subject: str) -> int:
        return len(self._pool.map.entries(f"{subject}/"))


def main(name: str, map_file: str, *seeds: str) -> None:
    config = gossip.PoolConfig.lan(1, seeds=seeds, keys=[b"0123456789abcdef"], map_size=16 << 20, map_file=map_file)
    with gossip.Gossip(gossip.Config(name=name, bind_addr="127.0.0.1", bind_port=0)) as node:
        pool = node.register_pool(config)
        if seeds:
            assert pool.wait_ready(TIMEOUT) is gossip.Readiness.JOINED
        commands = Commands(name, node, pool)
        # With PYTHONUNBUFFERED, `sys.stdout` would drop the rest of a long line if a pause interrupts the write.
        with open(sys.stdout.fileno(), "w", closefd=False) as results:
            for line in sys.stdin:
                method, *arguments = json.loads(line)
                print(json.dumps(getattr(commands, method)(*arguments)), file=results, flush=True)
        pool.leave(TIMEOUT)


if __name__ == "__main__":
    main(*sys.argv[1:])

"""The requests of the service's clients, and the polls of the workers' states."""

import itertools
from random import Random

from .servers import Cluster, Worker
from .timeline import now

# The seconds between two polls of a worker.
POLL = 3
REQUESTS_PER_SECOND = 4
# A key is written again only after the longest freeze, so the times in its values are in the order of the writes.
KEYS = 70


class Traffic:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._rng = Random(-cluster.deployment.seed)
        self._keys = itertools.cycle(f"key{number:02}" for number in range(KEYS))
        self._numbers = itertools.count(1)
        self._polled: dict[Worker, float] = {}

    def put(self, worker: Worker) -> None:
        worker.tell("put", next(self._keys))

    def tick(self, seconds: float) -> None:
        serving = self._cluster.serving
        for worker in serving:
            if now() > self._polled.setdefault(worker, now()) + POLL:
                self._polled[worker] = now()
                worker.tell("state")
        if serving and self._rng.random() < REQUESTS_PER_SECOND * seconds:
            command = self._rng.choice(["put", "put", "delete", "call", "call", "publish"])
            argument = next(self._keys) if command in ("put", "delete") else next(self._numbers)
            self._rng.choice(serving).tell(command, argument)

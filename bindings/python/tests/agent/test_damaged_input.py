"""The agent reads damaged requests, configurations and key files without an accident."""

import logging
import random
from pathlib import Path

import pytest
from hostile import targets


@pytest.mark.slow
@pytest.mark.parametrize("name", ["http", "config", "keys"])
def test_whatever_the_agent_reads_it_has_an_answer(tmp_path: Path, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # The targets add a handler that raises, which later tests must not find.
    monkeypatch.setattr(logging.getLogger("gossip.agent"), "handlers", [])
    test, samples = targets(tmp_path)[name]
    rng = random.Random(1)
    for number in range(300):
        data = bytearray(samples[number % len(samples)])
        for _ in range(number % 4):
            at = rng.randrange(len(data))
            piece = rng.choice([b"", bytes([rng.randrange(256)]), rng.choice(samples)[at : at + 9]])
            data[at : at + rng.randrange(4)] = piece
        test(bytes(data))

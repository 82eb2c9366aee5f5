"""Values travel between processes as pickles."""

import pickle

import gossip
import pytest


@pytest.mark.parametrize(
    "value",
    [
        gossip.Config(),
        gossip.PoolConfig.wan(7, seeds=["db:1"], keys=[bytes(16)]),
        gossip.Healed(pool_id=1, returned=2, missing=3),
    ],
)
def test_a_record_survives_a_pickle(value: object) -> None:
    assert pickle.loads(pickle.dumps(value)) == value

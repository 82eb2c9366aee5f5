"""Pickles outlive an upgrade, in task queues and caches."""

import copy
import dataclasses
import pickle
from typing import Any

import gossip
import pytest
from gossip._pickles import ORDER
from gossip._record import record


def loaded(cls: type, values: list[Any]) -> Any:
    """Reads a pickle that holds these values without their names."""

    class Stored:
        def __reduce__(self) -> tuple[Any, ...]:
            return object.__new__, (cls,), values

    return pickle.loads(pickle.dumps(Stored()))


@pytest.mark.parametrize("absent", [[], ["crash_detection"], ["crash_detection", "map_size"]])
def test_a_configuration_with_fewer_settings_gets_their_defaults(absent: list[str]) -> None:
    config = gossip.PoolConfig.wan(7, seeds=["db:1"], keys=[bytes(16)], suspicion_mult=9, metric_labels=["a=b"])

    assert (
        loaded(gossip.PoolConfig, [getattr(config, n) for n in ORDER["PoolConfig"].split() if n not in absent])
        == config
    )


def test_a_state_without_its_sender() -> None:
    state = loaded(gossip.RemoteState, [1, b"data", True])

    assert dataclasses.astuple(state) == (1, b"data", True, None, None)


@pytest.mark.parametrize("values", [[1], [1, 2, 3, 4, 5], [1, 2, 3, 4, {"unknown": 1}, 6]])
def test_an_unknown_layout_is_refused(values: list[Any]) -> None:
    with pytest.raises(pickle.UnpicklingError, match="QueueStats"):
        loaded(gossip.QueueStats, values)


def test_a_field_in_the_middle_shifts_nothing() -> None:
    @record()
    class Healed:
        pool_id: int
        added: str = "default"
        returned: int
        missing: int

    before = gossip.Healed(pool_id=1, returned=2, missing=3)
    after = Healed(pool_id=1, added="new", returned=2, missing=3)

    upgraded = object.__new__(Healed)
    upgraded.__setstate__(before.__getstate__())  # type: ignore[attr-defined]
    assert upgraded == dataclasses.replace(after, added="default")
    assert loaded(gossip.Healed, after.__getstate__()) == before  # type: ignore[arg-type]
    assert copy.copy(after) == after


def test_a_new_field_without_a_default_is_not_made_up() -> None:
    @record()
    class Isolated:
        added: int
        pool_id: int

    with pytest.raises(pickle.UnpicklingError, match="added"):
        object.__new__(Isolated).__setstate__([1])  # type: ignore[attr-defined]

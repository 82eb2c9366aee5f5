"""A record's methods are compiled at their first use, and Ctrl-C may arrive meanwhile."""

from collections.abc import Callable
from unittest.mock import patch

import pytest
from gossip._base.record import record


def compare(value: object) -> bool:
    return value == object()


@pytest.mark.parametrize("operator", [repr, hash, compare])
def test_ctrl_c_is_not_lost(operator: Callable[[object], object]) -> None:
    @record()
    class Value:
        number: int

    # The compiled module creates values without `__init__` too.
    value = object.__new__(Value)
    with patch("dataclasses.dataclass", side_effect=KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
        operator(value)

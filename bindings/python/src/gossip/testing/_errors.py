"""How simulations fail, and how a failure is repeated."""

import os

from .. import _core
from ..errors import GossipError

__all__ = ["SimulationError", "UnreachedError", "ViolationError", "repeat", "seeds"]


class SimulationError(GossipError, AssertionError):
    """A simulation has failed. The message says how to repeat it."""

    seed: int
    """The seed of the simulation."""
    at: float
    """The virtual time of the failure, in seconds."""
    what: str
    """A description of the failure."""

    def __init__(self, seed: int, at: float, what: str) -> None:
        super().__init__(seed, at, what)
        self.seed = seed
        self.at = at
        self.what = what
        self._repeat = repeat(seed)

    def __str__(self) -> str:
        return f"seed {self.seed}, at {self.at:.6f} s: {self.what}\nrepeat with: {self._repeat}"


class UnreachedError(SimulationError, TimeoutError):
    """A condition didn't become true within the limit."""


class ViolationError(SimulationError):
    """The protocol has violated an invariant. This is a bug in the library; please report it.

    You can still inspect the simulation, but not continue it.
    """


_ERRORS = ("SimulationError", "UnreachedError", "ViolationError")
globals().update(_core.register_errors({name: globals()[name] for name in _ERRORS}))


def repeat(seed: int) -> str:
    """Returns the pytest command, or the code, that repeats this seed."""
    test = os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]
    if not test:
        return f"gossip.testing.Simulation(seed={seed})"
    return f"GOSSIP_SEED={seed} python -m pytest '{test}'"


def seeds(count: int = 1) -> range:
    """Returns `count` fixed seeds for a test.

    `GOSSIP_SEED=n` in the environment selects only that seed, and `GOSSIP_SIM_SEEDS=n` all seeds below `n`.

        @pytest.mark.parametrize("seed", gossip.testing.seeds(5))
        def test_my_service(seed): ...
    """
    if (one := _number("GOSSIP_SEED")) is not None:
        return range(one, one + 1)
    if (many := _number("GOSSIP_SIM_SEEDS")) is not None:
        return range(many)
    return range(count)


def _number(variable: str) -> int | None:
    text = os.environ.get(variable)
    if text is None:
        return None
    if not (text.strip().isascii() and text.strip().isdigit()):
        raise ValueError(f"{variable} is {text!r}, must be a whole number")
    return int(text)

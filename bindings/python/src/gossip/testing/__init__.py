"""Tools for testing programs that use gossip.

`Simulation` runs the real protocol code in virtual time, with the faults that you choose. The same seed gives the same
run. `cluster` starts real nodes on loopback, and `isolated` gives `connect` an empty pool.

    with gossip.testing.Simulation(seed=1) as sim:
        nodes = sim.spawn(5)
        sim.join_all()
        sim.run_until(sim.converged, limit=10)
        nodes[3].crash()
        sim.run_until(lambda: sim.all_see(nodes[3], gossip.MemberState.DEAD), limit=60)
"""

from .._base.lazy import finish_imports as _finish_imports
from ._cluster import FAST, cluster
from ._errors import SimulationError, UnreachedError, ViolationError, seeds
from ._isolated import isolated
from ._leaks import LeakError
from ._node import Node
from ._simulation import Cut, Simulation
from ._task import Task, Timer
from ._values import Bounds, Bursts, Detection, Heard, Quality, Report, Tail, Traffic

__all__ = [
    "FAST",
    "Bounds",
    "Bursts",
    "Cut",
    "Detection",
    "Heard",
    "LeakError",
    "Node",
    "Quality",
    "Report",
    "Simulation",
    "SimulationError",
    "Tail",
    "Task",
    "Timer",
    "Traffic",
    "UnreachedError",
    "ViolationError",
    "cluster",
    "isolated",
    "seeds",
]

# The compiled part can raise `ViolationError` only after `_errors` has registered it.
_finish_imports()

"""The values of simulations: frozen, comparable."""

import dataclasses
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Self, final

from .._values.address import Seconds, seconds
from .._values.events import Event

__all__ = ["Bounds", "Bursts", "Detection", "Heard", "Quality", "Report", "Tail", "Traffic", "nanos"]

LONGEST = 1e9
"""The longest duration in a simulation, in seconds."""


@final
@dataclass(frozen=True, slots=True)
class Tail:
    """A latency with a long tail: most packets take little more than `least`, and a few much more."""

    least: Seconds
    """The shortest latency, in seconds."""
    mean: Seconds
    """The mean of the additional latency, which is exponentially distributed, in seconds."""


@final
@dataclass(frozen=True, slots=True, kw_only=True)
class Bursts:
    """Bursts of packet loss (the Gilbert-Elliott model)."""

    begin: float
    """The probability, for each packet, that a burst starts."""
    end: float
    """The probability, for each packet, that it ends. The inverse is the mean length of a burst."""
    loss: float = 1.0
    """Share of packets lost during it."""

    def __post_init__(self) -> None:
        _shares(self, "begin", "end", "loss")


@final
@dataclass(frozen=True, slots=True, kw_only=True)
class Quality:
    """The quality of a link, in one direction. The default is a quiet local network."""

    latency: Seconds | tuple[Seconds, Seconds] | Tail = (0.0002, 0.001)
    """The one-way delay in seconds: a constant, a range or a `Tail`. A varying delay also reorders packets."""
    loss: float = 0.0
    """The share of packets that are lost independently, from 0 to 1. TCP retransmits them."""
    bursts: Bursts | None = None
    """Periods of heavy loss."""
    duplication: float = 0.0
    """Share of datagrams that arrive twice."""
    corruption: float = 0.0
    """Share of datagrams of which one bit is flipped on the way."""

    def __post_init__(self) -> None:
        _shares(self, "loss", "duplication", "corruption")
        self._row()

    @classmethod
    def lan(cls, **changes: Any) -> Self:
        """A quiet local network: 0.2 to 1 ms, nothing lost."""
        return cls(**changes)

    @classmethod
    def wan(cls, **changes: Any) -> Self:
        """A wide-area network: 40 ms and a tail of 10 ms on average, 0.1 % lost."""
        return cls(**{"latency": Tail(0.04, 0.01), "loss": 0.001, **changes})

    def replace(self, **changes: Any) -> Self:
        """A copy with some fields changed."""
        return dataclasses.replace(self, **changes)

    def _row(self) -> tuple[Any, ...]:
        """Converts the values for the core."""
        latency: tuple[float, float | None, float | None]
        match self.latency:
            case Tail(least=least, mean=mean):
                latency = _time(least), None, _time(mean)
            case (least, most):
                latency = _time(least), _time(most), None
                if _time(least) > _time(most):
                    raise ValueError(f"latency is from {least} to {most} s, but the lower bound must come first")
            case fixed:
                latency = _time(fixed), None, None
        bursts = self.bursts and (self.bursts.begin, self.bursts.end, self.bursts.loss)
        return latency, float(self.loss), bursts, float(self.duplication), float(self.corruption)


@final
@dataclass(frozen=True, slots=True)
class Traffic:
    """Counters of sent traffic."""

    datagrams: int
    """Datagrams sent."""
    datagram_bytes: int
    """Their bytes, prefixes included."""
    dropped: int
    """Datagrams lost to partitions or packet loss."""
    doubled: int
    """Datagrams that arrived twice."""
    corrupted: int
    """Datagrams that were damaged on the way."""
    unroutable: int
    """Datagrams sent to an address without a node."""
    streams: int
    """TCP connections opened."""
    stream_bytes: int
    """Bytes written to TCP connections, by either end."""


@final
@dataclass(frozen=True, slots=True)
class Detection:
    """A crash, and when it was detected."""

    node: str
    """The name of the node that crashed."""
    at: float
    """The virtual time, in seconds."""
    after: tuple[float, ...]
    """Seconds from the crash until each other node declared it dead, shortest first."""


@final
@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """A summary of a run. Runs with the same seed and scenario have equal reports."""

    seed: int
    """The seed of the simulation."""
    nodes: int
    """Nodes spawned."""
    elapsed: float
    """Virtual time that has passed, in seconds."""
    uptime: float
    """Time that nodes were up, summed over all of them, in seconds."""
    events: int
    """Events that happened: arrivals, timers, answers."""
    fingerprint: int
    """A hash over all events, their times and bytes: the trace of the run as one number."""
    detections: Sequence[Detection]
    """Each crash and its detection times, in order."""
    suspicions: int
    """How often a node suspected another that was running and not paused."""
    false_alarms: int
    """How often a node declared another dead that was running and not paused."""
    traffic: Traffic
    """The traffic of all nodes."""


@final
@dataclass(frozen=True, slots=True, kw_only=True)
class Bounds:
    """Time limits, computed from the configuration and the number of nodes, in seconds."""

    suspicion_min: float
    """The shortest time that a suspect has to refute."""
    suspicion_max: float
    """The longest such time, which applies if no member confirms the suspicion."""
    spread: float
    """Until a broadcast has arrived at all reachable members."""
    detection: float
    """Until all members have detected a crash, in an otherwise healthy network."""
    agreement: float
    """Until all member lists agree, after the last fault has ended."""


@final
@dataclass(frozen=True, slots=True)
class Heard:
    """An event of a node, recorded whether or not its application listens."""

    at: float
    """The virtual time, in seconds."""
    node: str
    """The name of the node."""
    event: Event
    """The event."""


def nanos(value: Seconds, name: str) -> int:
    """A duration in whole nanoseconds. Only 0 becomes 0, or a loop that waits for a deadline might never end."""
    wait = seconds(value, name)
    if wait > LONGEST:
        raise ValueError(f"{name} is {value}, must be at most {LONGEST:.0f} seconds")
    return max(1, round(wait * 1e9)) if wait else 0


def _time(value: Seconds) -> float:
    return nanos(value, "latency") / 1e9


def _shares(of: Any, *names: str) -> None:
    for name in names:
        value = getattr(of, name)
        if isinstance(value, bool) or not isinstance(value, int | float):
            raise TypeError(f"{name} must be a share from 0 to 1, not {type(value).__name__}")
        if not 0 <= value <= 1:
            raise ValueError(f"{name} is {value}, must be a share from 0 to 1")

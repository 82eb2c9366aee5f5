"""The rows of the table. They share their random numbers, so a new row belongs at the end of its sequence."""

import heapq
import random
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from .play import Call, Load, Repeated

FOREVER = 1e5
RANDOM_LOADS = 40

Rows = Iterator[tuple[str, Load]]
Drawn = float | Callable[[], float]


def poisson(
    rng: random.Random,
    rate: float,
    work: Drawn,
    begin: float = 0,
    end: float = 40,
    *,
    caller: Drawn = 0,
    timeout: Drawn = 1.0,
    counts: bool = True,
) -> list[Call]:
    """Requests at random times, `rate` in a second."""

    def draw(value: Drawn) -> float:
        return value() if callable(value) else value

    calls, at = [], begin
    while (at := at + rng.expovariate(rate)) < end:
        calls.append(Call(at, draw(work), int(draw(caller)), draw(timeout), counts))
    return calls


def bursts(works: list[float], period: float, begin: float = 0, end: float = 30) -> list[Call]:
    return [Call(begin + n * period, work) for n in range(int((end - begin) / period)) for work in works]


def uncounted(calls: list[Call], caller: int, timeout: float = 1.0) -> list[Call]:
    return [call._replace(caller=caller, timeout=timeout, counts=False) for call in calls]


def counted_from(at: float, calls: list[Call]) -> list[Call]:
    return [call._replace(counts=call.at >= at) for call in calls]


def healthy(rng: random.Random) -> Rows:
    """Work that fits, also beside requests that are too slow by themselves."""
    flow = partial(poisson, rng)

    def retried(work: float, caller: int) -> list[Repeated]:
        return [Repeated(Call(0, work, caller, counts=False), 0.02, 40)]

    yield "healthy: long polls", Load(flow(20, 0.97, end=15))
    yield "healthy: bursts", Load(bursts([0.02] * 45, 1, end=10), workers=1)
    yield "healthy: cold cache", Load(bursts([0.2] * 4 + [0.001] * 20, 2), workers=1)
    yield "healthy: pauses", Load(flow(60, 0.05, end=10), workers=16, stalls=[(n, n + 0.6) for n in range(1, 10, 2)])
    # A caller with six late handlers may be capped.
    for caller, who, kind in (1, "other caller", "healthy"), (0, "same caller", "trouble"):
        yield f"healthy: retried 1.5 s query, {who}", Load(flow(2, 0.005, 12), 32, repeated=retried(1.5, caller))
        quick = bursts([0.05] * 20, 4, 12, 40)
        yield f"healthy: retried 4 s query, {who}, bursts", Load(quick, repeated=retried(4, caller))
        late = [Call(0, 31, caller, timeout=30, counts=False)]
        yield f"healthy: 3 late of 30 s, {who}", Load(late * 3 + flow(40, 0.1, 35, 50))
        yield f"{kind}: 30 late of 30 s, {who}", Load(late * 30 + flow(40, 0.1, 35, 50))
        yield f"{kind}: retried endless query, {who}", Load(flow(2, 0.005, 12), repeated=retried(FOREVER, caller))
        batches = uncounted(bursts([3] * 10, 1.01, end=40), caller)
        yield f"{kind}: retried 10 slow queries, {who}", Load(batches + flow(5, 0.05, 5))
    tail = flow(20, lambda: rng.lognormvariate(-1.5, 1.5))
    yield "healthy: heavy tail", Load([call._replace(counts=call.work < 0.98) for call in tail])
    mixed = flow(20, 0.4, timeout=lambda: rng.uniform(0.02, 1))
    yield "healthy: mixed timeouts", Load([call._replace(counts=call.timeout > 0.42) for call in mixed])
    impatient = uncounted(flow(10, 0.001, end=20), caller=1, timeout=0.1)
    yield "healthy: bursts beside impatient", Load(bursts([0.02] * 40, 1, end=20) + impatient, workers=1)


def after_trouble(rng: random.Random) -> Rows:
    """Work that fits, after an outage or an overload."""
    flow = partial(poisson, rng)
    for name, load in [
        ("steady", Load(flow(50, 0.1, end=20))),
        ("long polls", Load(flow(20, 0.9, end=20))),
        ("bursts", Load(flow(10, 0.1, end=20) + bursts([0.1] * 50, 2, end=20), gives_up=True)),
        ("bursts, 1 task", Load(flow(10, 0.01, end=20) + bursts([0.01] * 65, 1, end=20), workers=1)),
        ("dense bursts, 8 tasks", Load(bursts([0.1] * 56, 0.75, end=20), workers=8)),
        ("steady, 32 tasks", Load(flow(50, 0.3, end=20), workers=32)),
    ]:
        load.stalls = [(1, 4)]
        early = [call for call in load.calls if call.at < 12]
        yield f"trouble: outage, {name}", replace(load, calls=counted_from(4, early))
        yield f"healthy: 8 s after outage, {name}", replace(load, calls=counted_from(12, load.calls))
    yield "trouble: outage, handlers lost", Load(flow(50, FOREVER, 0, 3, counts=False) + flow(50, 0.1, 3, 11))
    yield "trouble: two outages, long polls", Load(counted_from(9, flow(20, 0.9)), stalls=[(1, 3), (7, 9)])
    for kind in "visible", "hidden":
        calls = flow(40, 0.05, end=15, counts=False) + bursts([0.05] * 17, 2, 17, 55)
        yield f"trouble: long {kind} overload, then bursts", Load(calls, workers=1, is_hidden=kind == "hidden")


def overloads(rng: random.Random, is_hidden: bool) -> Rows:
    """More work than fits."""
    flow, load = partial(poisson, rng), partial(Load, workers=1, is_hidden=is_hidden)
    for factor in 1.4, 2, 10:
        yield f"{factor}x", load(flow(20 * factor, 0.05, end=60))
    waves = [call for n in range(0, 60, 10) for call in flow(60, 0.05, n, n + 3) + flow(8, 0.05, n + 3, n + 10)]
    yield "waves", load(waves)
    yield "1.4x of 1 x 0.15 s", load(flow(9.3, 0.15, end=60))
    yield "3x of 1 x 0.4 s", load(flow(7.5, 0.4, end=60))
    yield "3x of 8 x 0.8 s", load(flow(30, 0.8), workers=8)
    yield "2x of 16 x 0.25 s", load(flow(128, 0.25, end=25), workers=16)
    yield "3x varying", load(flow(60, lambda: rng.expovariate(5)), workers=4)
    yield "handlers slow down", load(flow(30, 0.02, end=5, counts=False) + flow(30, 0.6, 5), workers=8)
    yield "3x mixed timeouts", load(flow(60, 0.05, timeout=lambda: rng.uniform(0.2, 2)))
    yield "3x of 20 callers", load(flow(60, 0.05, caller=lambda: rng.randrange(20)))
    yield "2x, half are cached", load(flow(40, 0.05) + flow(40, 0))
    yield "quiet beside flood", load(flow(60, 0.05, counts=False) + flow(3, 0.05, 6, caller=1))
    yield "2x failover", load(flow(40, 0.05), fails_over=True)
    stuck = partial(load, workers=2, fails_over=True)
    yield "stuck owner", stuck(flow(20, FOREVER, end=30))
    yield "stuck owner, serial", stuck([], repeated=[Repeated(Call(0, FOREVER), 0.1, 30)])
    yield "stuck owner, rare", stuck(bursts([FOREVER], 1.7, end=60))
    impatient = uncounted(bursts([0.001] * 4, 0.5, end=40), caller=1, timeout=0.1)
    yield "3x beside impatient", load(bursts([0.05], 1 / 60, end=40) + impatient)
    if is_hidden:
        yield "3x, time left", load(flow(60, 0.05), gives_up=True)
        yield "waves, time left", load(waves, gives_up=True)
        yield "3x, 32 tasks", load(flow(60, 0.05), tasks=32)
        late = [Call(0, 3.1, timeout=30, counts=False)] * 20
        yield "3x after late ones of 30 s", load(late + flow(60, 0.05, 63, 93))


def generated(rng: random.Random, kind: str) -> Load:
    """Draws requests. Keeps those that first-in-first-out service answers in time, and the slow ones."""
    workers = rng.choice([4, 16, 32, None, None] if kind == "with slow ones" else [1, 2, 8, None])
    load = Load([], workers, is_hidden=workers is not None and rng.choice([False, False, True]))
    drawn: list[Call] = []
    begin, counted, end = 0.0, 0, 8 if kind == "fits" else 18
    if kind == "after trouble":
        load.stalls, begin, counted = [(0, 3)], 3, 11
        count = rng.choice([5, 20, 80])
        load.calls = [Call(rng.uniform(0, 3), 1e-4, rng.randrange(2), counts=False) for _ in range(count)]
    if kind == "with slow ones":
        caller, work, count = rng.randrange(3), rng.uniform(1.1, 4), rng.choice([1, 1, 2, 3])
        begin, period = rng.uniform(0, 8), rng.uniform(1, 3)
        drawn += uncounted(bursts([work] * count, period, end=end), caller)
    for caller in range(rng.randint(1, 2)):
        mean, spread = rng.choice([0.01, 0.05, 0.2, 0.5, 0.9]), rng.choice([0, 0, 1])
        size, at, is_regular = rng.choice([1, 1, 10, 40]), begin, rng.random() < 0.5
        gap, timeout = size / rng.uniform(2, 25), rng.choice([1, 1, 1, 0.5, 3])
        while (at := at + (gap if is_regular else rng.expovariate(1 / gap))) < end:
            drawn += [Call(at, mean * rng.lognormvariate(0, spread), caller, timeout) for _ in range(size)]

    free_from, last = [load.after_stall(0) + 0.02] * (workers or len(drawn)), Call(-1, 0)
    for call in sorted(drawn, key=lambda call: call.at):
        start = max(call.at, free_from[0])
        # The network could swap close requests of two callers.
        is_in_order = call.caller == last.caller or call.at > last.at + 0.01
        if is_in_order and start + (call.work if call.counts else 0) < call.at + 0.93 * call.timeout:
            heapq.heapreplace(free_from, start + call.work)
            last = call._replace(counts=call.counts and call.at >= counted)
            load.calls.append(last)
    return load


def rows() -> dict[str, list[Load]]:
    """The loads of each row. Its name begins with its section."""
    rng = random.Random(1)
    table = {name: [load] for name, load in (*healthy(rng), *after_trouble(rng))}
    for kind in "fits", "with slow ones", "after trouble":
        table[f"healthy: random, {kind}"] = [generated(random.Random(f"{kind}{n}"), kind) for n in range(RANDOM_LOADS)]
    for kind in "visible", "hidden":
        table |= {f"{kind}: {name}": [load] for name, load in overloads(random.Random(2), kind == "hidden")}
    return table

"""The table of all members' topics. The members are asked only while a client waits for it."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from statistics import median_low
from typing import Any

from gossip import Member, NotTakenError, Pool, Refusal

from ..binding import seconds, topic_reports
from .formats import now

__all__ = ["Survey", "table"]

Report = dict[str, Any]
Row = dict[str, Any]

STATES = ("stuck", "failing", "late", "overloaded", "calls_fail", "slow", "ok", "unknown")
"""The order of the rows, among the troubled ones and among the others."""
COUNTS = ("replied", "failed", "not_taken", "late")
FIGURES = ("rate", *COUNTS, "unfinished", "overdue", "mean_ms", "longest_ms", "seconds")
REASONS = {
    "stuck": "its handler or event loop hangs",
    "failing": "its handler fails",
    "late": "it replies after callers time out",
    "overloaded": "it sheds or declines requests",
}
UNSUPPORTED = "a Go node"
SLOW_FACTOR, SLOW_MS, SLOW_REPLIES = 5, 50, 3
"""A topic is slow if it needs this many times as long as on the median member, this much longer, in as many replies."""
CALLERS = 3
"""How many callers a reason names."""

BATCH = 256
"""How many members are asked at a time."""
MEMBERS_PER_SECOND = 100
"""The pause between two surveys keeps the requests to this rate, however many clients there are."""
PAUSE_LONGEST = 10.0
TIMEOUTS = 2.0, 10.0
"""The bounds of the time that a member has for its answer."""
BATCHES_WITHIN = 20.0
"""Seconds after which no further batch begins, so that the client gets a response before its timeout."""
UNSUPPORTED_FOR = 60.0
"""Seconds until a member that can't answer is asked again."""


class Survey:
    """Asks the members of one pool. Clients that wait at the same time share the answers."""

    def __init__(self, pool: Pool) -> None:
        self._pool = pool
        self._running: asyncio.Task[dict[str, Any]] | None = None
        self._pause_ends = 0.0
        self._unsupported: dict[tuple[str, int], float] = {}
        """When to ask again, by name and incarnation."""

    async def get(self) -> dict[str, Any]:
        """The result of the running survey, or of a new one."""
        if self._running is None or self._running.done():
            self._running = asyncio.create_task(self._run())
            # All clients may be gone when it fails, and asyncio would log the error.
            self._running.add_done_callback(lambda task: task.cancelled() or task.exception())
        return await asyncio.shield(self._running)

    async def _run(self) -> dict[str, Any]:
        await asyncio.sleep(self._pause_ends - time.monotonic())
        # A silent member must not occupy the threads that commands need.
        thread = ThreadPoolExecutor(1, "gossip-topics")
        asking = thread.submit(self._ask_all)
        thread.shutdown(wait=False)
        answers = await asyncio.wrap_future(asking)
        self._pause_ends = time.monotonic() + min(len(answers) / MEMBERS_PER_SECOND, PAUSE_LONGEST)
        return {"time": now(), "pool": self._pool.id, "members": len(answers), "topics": table(answers)}

    def _ask_all(self) -> dict[str, Report | str]:
        begun, members = time.monotonic(), self._pool.members()
        self._unsupported = {key: until for key, until in self._unsupported.items() if begun < until}
        answers: dict[str, Report | str] = {
            member.name: UNSUPPORTED for member in members if (member.name, member.incarnation) in self._unsupported
        }
        others = [member for member in members if member.name not in answers]
        for start in range(0, len(others), BATCH):
            batch = others[start : start + BATCH]
            if time.monotonic() < begun + BATCHES_WITHIN:
                answers |= self._ask(batch)
            else:
                answers |= {member.name: "there was no time left to ask it" for member in batch}
        return answers

    def _ask(self, members: list[Member]) -> dict[str, Report | str]:
        timeout = min(max(4 * seconds(self._pool.config.probe_timeout), TIMEOUTS[0]), TIMEOUTS[1])
        answers: dict[str, Report | str] = {}
        for member, answer in zip(members, topic_reports(self._pool, members, timeout), strict=True):
            match answer:
                case NotTakenError(reason=Refusal.UNSUPPORTED | Refusal.UNKNOWN_TOPIC):
                    self._unsupported[member.name, member.incarnation] = time.monotonic() + UNSUPPORTED_FOR
                    answers[member.name] = UNSUPPORTED
                case TimeoutError() | NotTakenError(reason=Refusal.EXPIRED):
                    answers[member.name] = f"no answer within {timeout:g} s"
                case BaseException():
                    answers[member.name] = str(answer)
                case _:
                    answers[member.name] = answer
        return answers


def table(answers: Mapping[str, Report | str]) -> list[Row]:
    """The rows, troubled ones first. An answer is a member's report, or the reason why there is none."""
    rows: list[Row] = []
    complaints: defaultdict[tuple[str, str], dict[str, Report]] = defaultdict(dict)
    for member, answer in answers.items():
        if isinstance(answer, str):
            rows.append(_row(member, None, "unknown", answer))
            continue
        rows += (_served(member, topic) for topic in answer["topics"])
        for calls in answer["failing"]:
            complaints[calls["member"], calls["topic"]][member] = calls
    # A handler that fails at once would make the healthy ones look slow.
    _mark_slow([row for row in rows if row["state"] == "ok" and row["replied"] >= SLOW_REPLIES])
    explained = {(row["member"], row["topic"]) for row in rows if row["troubled"] and row["state"] != "slow"}
    for (member, topic), by in complaints.items():
        if explained.isdisjoint([(member, topic), (member, None)]):
            rows.append(_complaint(member, topic, by))
    return sorted(
        rows, key=lambda row: (not row["troubled"], STATES.index(row["state"]), row["topic"] or "", row["member"])
    )


def _row(member: str, topic: str | None, state: str, reason: str | None) -> Row:
    troubled = state != "ok" and reason != UNSUPPORTED
    row = {"member": member, "topic": topic, "state": state, "troubled": troubled, "reason": reason}
    return row | dict.fromkeys(FIGURES)


def _served(member: str, topic: Report) -> Row:
    state = topic["trouble"] or "ok"
    total = sum(topic[name] for name in COUNTS)
    overdue = f"{topic['overdue']} still running after their timeout" if topic["overdue"] else None
    was_handled = total > topic["not_taken"]
    return {
        **_row(member, topic["topic"], state, REASONS.get(state, overdue)),
        **{name: topic[name] for name in (*COUNTS, "unfinished", "overdue")},
        "rate": round(total / max(topic["period"], 1), 3),
        "mean_ms": round(topic["mean"] * 1000, 3) if was_handled else None,
        "longest_ms": round(topic["longest"] * 1000, 3) if was_handled else None,
        "seconds": round(topic["period"], 3),
    }


def _mark_slow(rows: list[Row]) -> None:
    means = defaultdict(list)
    for row in rows:
        means[row["topic"]].append(row["mean_ms"])
    medians = {topic: median_low(values) for topic, values in means.items()}
    for row in rows:
        usual = medians[row["topic"]]
        if row["mean_ms"] >= max(usual * SLOW_FACTOR, usual + SLOW_MS):
            row.update(state="slow", troubled=True, reason=f"other members need {usual:.1f} ms")


def _complaint(member: str, topic: str, by: Mapping[str, Report]) -> Row:
    """The row of calls that keep failing, although their receiver reports no such trouble."""
    callers = sorted(by)
    total = sum(calls[name] for calls in by.values() for name in COUNTS)
    failures = total - sum(calls["replied"] for calls in by.values())
    more = f" and {len(callers) - CALLERS} more" if len(callers) > CALLERS else ""
    reason = f"{failures} of {total} calls from {', '.join(callers[:CALLERS])}{more} did not succeed"
    return _row(member, topic or None, "calls_fail", reason)

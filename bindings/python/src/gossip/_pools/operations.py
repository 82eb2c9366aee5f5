"""The calls that wait. The blocking, asyncio and simulated pools differ only in how they run what is prepared here.

Each function checks the arguments of one call, and knows how to read its result.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from .._core import Operation
from .._values.address import Endpoint, Peer, Seconds, Target, as_bytes, name_of, optional_seconds, seconds
from .._values.migration import MigrationKind, MigrationProgress, MigrationReport, Step, progress_of
from .._values.results import RequestResult, results_of
from .._values.types import Buffer, Delivery, JoinResult, Member, Readiness, Reply, host_port
from ..errors import MigrationError
from .arguments import check_topic, seed_of, seeds_of
from .base_pool import BasePool
from .owners import key_bytes
lazy from .._values import diagnosis

type Prepared[T] = tuple[Operation, float | None, Callable[[Any], T]]
"""The operation, its timeout in seconds, and the function that turns the core's result into the call's."""

type Headers = Mapping[str, str] | None

BEFORE_READINESS = ("all_metrics", "doctor", "host_metrics", "join", "ping", "wait_ready")
"""The calls that begin at once in a pool of `connect`. The others first wait until it is ready."""


def join(seeds: Iterable[Endpoint | Member], timeout: Seconds | None) -> Prepared[JoinResult]:
    return Operation.join(seeds_of(seeds)), optional_seconds(timeout), JoinResult._from_core


def wait_ready(timeout: Seconds | None) -> Prepared[Readiness]:
    return Operation.wait_ready(), optional_seconds(timeout), Readiness


def leave(timeout: Seconds | None) -> Prepared[None]:
    return Operation.leave(), optional_seconds(timeout), _nothing


def update_node(meta: Buffer, timeout: Seconds | None) -> Prepared[None]:
    return Operation.update_node(meta), optional_seconds(timeout), _nothing


def broadcast(message: Buffer, name: str | Buffer, timeout: Seconds | None) -> Prepared[None]:
    return Operation.broadcast(as_bytes(name, "broadcast name"), message), optional_seconds(timeout), _nothing


def send_best_effort(to: Peer, message: Buffer) -> Prepared[None]:
    return Operation.send_best_effort(to, message), None, _nothing


def send_reliable(to: Peer, message: Buffer, timeout: Seconds | None) -> Prepared[Delivery]:
    return Operation.send_reliable(to, message), optional_seconds(timeout), _delivery


def request(
    pool: BasePool, member: Target, topic: str, data: Buffer, timeout: Seconds | None, headers: Headers
) -> Prepared[bytes]:
    wait = pool._tcp_timeout if timeout is None else seconds(timeout)
    return Operation.request(pool._callee(member), check_topic(topic), data, headers), wait, bytes


def request_first(
    pool: BasePool, members: Iterable[object], topic: str, data: Buffer, timeout: Seconds | None, headers: Headers
) -> Prepared[Reply]:
    wait = pool._tcp_timeout if timeout is None else seconds(timeout)
    return Operation.request_first(pool._callees(members), check_topic(topic), data, headers), wait, Reply._from_core


def call(
    pool: BasePool, topic: str, data: Buffer, key: str | Buffer | None, timeout: Seconds | None, headers: Headers
) -> Prepared[Reply]:
    wait = pool._tcp_timeout if timeout is None else seconds(timeout)
    operation = Operation.call(check_topic(topic), None if key is None else key_bytes(key), data, headers)
    return operation, wait, Reply._from_core


def request_all(
    pool: BasePool,
    topic: str,
    data: Buffer,
    members: Iterable[object] | None,
    timeout: Seconds | None,
    headers: Headers,
) -> Prepared[list[RequestResult]]:
    wait = pool._tcp_timeout if timeout is None else seconds(timeout)
    asked = None if members is None else pool._callees(members)
    return Operation.request_all(asked, check_topic(topic), data, headers), wait, results_of


def look_up(text: str, timeout: Seconds | None) -> Prepared[Peer]:
    return Operation.look_up(text), optional_seconds(timeout), _peer


def ping(to: Peer, timeout: Seconds | None) -> Prepared[float]:
    return Operation.ping(to), optional_seconds(timeout), float


def explain(name: str) -> Prepared[diagnosis.Explanation]:
    return Operation.explain(name_of(name)), None, diagnosis.Explanation._from_core


def doctor(target: Target, timeout: Seconds) -> Prepared[diagnosis.Diagnosis]:
    return Operation.doctor(seed_of(target)), seconds(timeout), diagnosis.Diagnosis._from_core


def host_metrics(timeout: Seconds) -> Prepared[str]:
    return Operation.host_metrics(), seconds(timeout), str


def all_metrics(timeout: Seconds) -> Prepared[str]:
    return Operation.all_metrics(), seconds(timeout), str


def migrate(
    key: Buffer | None,
    encryption: Buffer | None,
    label: str | Buffer | None,
    until: Step | str,
    by_hand: bool,
    without_lost: bool,
    without_crashed: bool,
    send_key: bool,
    timeout: Seconds | None,
) -> Prepared[MigrationReport]:
    given = {"key": key, "encryption": encryption, "label": None if label is None else as_bytes(label)}
    named = [(kind, to) for kind, to in given.items() if to is not None]
    if len(named) != 1:
        names = " and ".join(kind for kind, _ in named) or "none"
        raise TypeError(f"exactly one of key, encryption and label must be given, not {names}")
    try:
        last = Step(until)
    except ValueError:
        raise ValueError(f"until is {until!r}, must be one of {', '.join(Step)}") from None
    [(kind, to)] = named
    if not send_key and kind == MigrationKind.LABEL:
        raise TypeError("send_key must not be used with label")
    if without_crashed and kind == MigrationKind.LABEL:
        raise TypeError("without_crashed must not be used with label")
    try:
        memoryview(to).release()
    except TypeError:
        raise TypeError(f"{kind} must be bytes, not {type(to).__name__}") from None
    change = kind, to, last.value, bool(by_hand), bool(without_lost), bool(without_crashed), bool(send_key)
    return Operation.migrate(change), optional_seconds(timeout), _complete_report


def reporter(progress: Callable[[MigrationProgress], object] | None) -> Callable[[Any], object] | None:
    """Wraps the argument `progress` of a migration, so that it can take the core's reports."""
    return None if progress is None else lambda fields: progress(progress_of(fields))


def _nothing(_: None) -> None:
    return None


def _delivery(is_acknowledged: bool) -> Delivery:
    return Delivery.ACKNOWLEDGED if is_acknowledged else Delivery.CLOSED


def _peer(found: tuple[bytes, Any]) -> Peer:
    name, address = found
    return name, host_port(address)


def _complete_report(fields: Mapping[str, Any]) -> MigrationReport:
    report = MigrationReport._from_core(fields)
    if not report.is_complete:
        raise MigrationError(report)
    return report

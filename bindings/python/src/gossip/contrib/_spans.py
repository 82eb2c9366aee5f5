"""The spans of a call and of a handler. None of their methods raises an exception of OpenTelemetry."""

import logging
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from time import monotonic
from types import TracebackType
from typing import Any, Self

from opentelemetry import context, propagate, trace

from .._core import check_headers
from .._log_records import get_logger, log
from .._types import Message, Reply
from ..errors import Declined, ForkedError, NotStartedError, NotTakenError, Rejected, RequestError

__all__ = ["ClientSpan", "ServerSpan", "TracedHeaders"]

REPLY_MAX = 1 << 20

NEVER_BEGUN = (TypeError, ValueError, NotStartedError, ForkedError)
"""The errors of a call that has not begun. Any other exception, such as that of a signal handler, leaves it in doubt."""

WARNING_INTERVAL = 60.0
"""Seconds between two warnings of one kind, as in the core."""

_warned_at: dict[str, float] = {}


class TracedHeaders(dict[str, str]):
    """The headers of a call that has its span."""


class _Span:
    """Ends with its `with` block, according to `result` or to the exception."""

    def __init__(self, node: str | None, pool_id: int) -> None:
        self.result: Any = None
        self.has_ended: bool = False
        self._node = node
        self._pool_id = pool_id
        self._span: trace.Span = trace.INVALID_SPAN

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None, /
    ) -> None:
        self.end(error)

    def end(self, error: BaseException | None) -> None:
        """Records the result or the error."""
        self.has_ended = True
        with self._contained():
            try:
                if self._span.is_recording():
                    self._record(error)
            finally:
                self._span.end()

    def _record(self, error: BaseException | None) -> None:
        raise NotImplementedError

    def _start(self, tracer: trace.Tracer, topic: object, kind: trace.SpanKind, parent: context.Context) -> None:
        attributes: dict[str, str | int] = {"rpc.system.name": "gossip", "gossip.pool.id": self._pool_id}
        name = topic if isinstance(topic, str) and 0 < len(topic) <= 255 else None
        if name:
            attributes["rpc.method"] = name
        with self._contained():
            self._span = tracer.start_span(name or "gossip", parent, kind, attributes)

    def _within(self, parent: context.Context) -> context.Context:
        """The context of this span. If it couldn't be started, the trace continues with its parent."""
        return parent if self._span is trace.INVALID_SPAN else trace.set_span_in_context(self._span, parent)

    def _set_status(self, code: str, error: BaseException | None = None) -> None:
        self._span.set_attribute("rpc.status_code", code)
        if code not in ("OK", "REJECTED"):
            self._set_error(code, error)

    def _set_error(self, kind: str, error: BaseException | None) -> None:
        self._span.set_attribute("error.type", kind)
        self._span.set_status(trace.StatusCode.ERROR, None if error is None else str(error) or None)

    def _set_peer(self, name: str | None, host: str, port: int) -> None:
        self._span.set_attributes({"network.peer.address": host, "network.peer.port": port})
        if name is not None:
            # An exporter can't encode the surrogates that stand for invalid UTF-8.
            self._span.set_attribute("gossip.member.name", name.encode(errors="backslashreplace").decode())

    @contextmanager
    def _contained(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            hint = "the call goes on without it; check the propagators, the sampler and the span processors"
            self._warn("tracing has failed", hint, error)

    def _warn(self, event: str, hint: str, error: Exception | None = None) -> None:
        if monotonic() >= _warned_at.get(event, -WARNING_INTERVAL) + WARNING_INTERVAL:
            _warned_at[event] = monotonic()
            text = f"pool {self._pool_id}: {event}; {hint}"
            log(get_logger("gossip"), logging.WARNING, event, text, node=self._node, pool_id=self._pool_id, error=error)


class ClientSpan(_Span):
    """The span of a call."""

    def __init__(self, pool: Any, topic: object, own: Mapping[str, str] | None) -> None:
        super().__init__(pool._caller._node, pool.id)
        is_valid = own is None or _are_valid(own)
        headers = {name.lower(): value for name, value in own.items()} if own and is_valid else {}
        parent = context.get_current()
        if headers and not trace.get_current_span().get_span_context().is_valid:
            with self._contained():
                parent = propagate.extract(headers, parent)
        self._start(pool._tracer, topic, trace.SpanKind.CLIENT, parent)
        self.headers: Mapping[str, str] | None = self._with_injected(headers, parent) if is_valid else own
        """The headers for the call. Invalid ones stay as they are, so that it raises its usual error."""

    def _with_injected(self, headers: dict[str, str], parent: context.Context) -> TracedHeaders:
        """Adds the headers of the propagator that fit. They replace any of the same name."""
        injected: dict[str, str] = {}
        with self._contained():
            propagate.inject(injected, self._within(parent))
        added = {str(name).lower(): value for name, value in injected.items()}
        if "traceparent" in added:
            # It belongs to the `traceparent` that is replaced.
            headers.pop("tracestate", None)
        if _are_valid(headers | added):
            return TracedHeaders(headers | added)
        for name in sorted(added, key=lambda name: (name != "traceparent", len(str(added[name])))):
            if _are_valid(headers | {name: added[name]}):
                headers[name] = added[name]
        hint = "a request has up to 64 headers of text with 16 KiB in all; send less baggage"
        self._warn("a call has lost a header of the propagator", hint)
        return TracedHeaders(headers)

    def _record(self, error: BaseException | None) -> None:
        if isinstance(self.result, list):
            return self._record_all([result.error for result in self.result])
        if member := (self.result.member if isinstance(self.result, Reply) else getattr(error, "member", None)):
            self._set_peer(member.name, member.host, member.port)
        if isinstance(error, NotTakenError):
            self._span.set_attribute("gossip.refusal", error.reason.value)
        if code := _code_of(error):
            self._set_status(code, error)
        else:
            self._set_error(_class_name(error), error)

    def _record_all(self, errors: list[Exception | None]) -> None:
        """`NOT_TAKEN` promises that the call is safe to repeat, so it must hold for every member."""
        codes = {_code_of(error) or "FAILED" for error in errors} or {"OK"}
        code = codes.pop() if len(codes) == 1 else "IN_DOUBT" if "IN_DOUBT" in codes else "FAILED"
        failures = [error for error in errors if error is not None]
        self._set_status(
            code, next((error for error in failures if _code_of(error) == code), next(iter(failures), None))
        )


class ServerSpan(_Span):
    """The span of a handler. In its `with` block, the span and the caller's baggage are the current context."""

    def __init__(self, tracer: trace.Tracer, node: str | None, topic: str, request: Message) -> None:
        super().__init__(node, request.pool_id)
        self._request = request
        # Without a header, start a new trace: the current context belongs to the caller of `serve`.
        parent = context.Context()
        with self._contained():
            parent = propagate.extract(request.headers, parent)
        self._start(tracer, topic, trace.SpanKind.SERVER, parent)
        self._token = context.attach(self._within(parent))

    def end(self, error: BaseException | None) -> None:
        # The garbage collector closes a coroutine in another context, where the token is invalid.
        if not isinstance(error, GeneratorExit):
            context.detach(self._token)
        super().end(error)

    def _record(self, error: BaseException | None) -> None:
        self._set_peer(self._request.sender, *self._request.source)
        if error is None:
            is_reply = isinstance(self.result, bytes | bytearray | memoryview)
            if is_reply and memoryview(self.result).nbytes <= REPLY_MAX:
                self._set_status("OK")
            else:
                self._set_status("FAILED", ValueError("the handler must return up to 1 MiB of bytes"))
        elif isinstance(error, Rejected):
            self._set_status("REJECTED")
        elif isinstance(error, Declined):
            self._set_status("NOT_TAKEN")
        else:
            self._set_status("FAILED", error)
            self._span.record_exception(error)


def _are_valid(headers: Mapping[str, str]) -> bool:
    try:
        check_headers(headers)
    except (TypeError, ValueError):
        return False
    return True


def _code_of(error: BaseException | None) -> str | None:
    """`None` if the call was refused before it began, for example because of an argument."""
    if error is None:
        return "OK"
    if isinstance(error, NotTakenError):
        return "NOT_TAKEN"
    if isinstance(error, RequestError):
        return "FAILED"
    return None if isinstance(error, NEVER_BEGUN) else "IN_DOUBT"


def _class_name(error: BaseException | None) -> str:
    return f"{type(error).__module__}.{type(error).__qualname__}".removeprefix("builtins.")

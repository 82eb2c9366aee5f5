"""The spans of calls, handlers and publications. None of their methods raises an exception of OpenTelemetry."""

import logging
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from time import monotonic
from types import TracebackType
from typing import Any, Self

from opentelemetry import context, propagate, trace

from .._base.log_records import get_logger, log
from .._core import check_headers
from .._values.publications import Publication
from .._values.types import Message, Reply
from ..errors import Declined, ForkedError, NotStartedError, NotTakenError, Rejected, RequestError

__all__ = ["ClientSpan", "ConsumerSpan", "ProducerSpan", "ServerSpan", "TracedHeaders"]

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

    def _start(
        self,
        tracer: trace.Tracer,
        name: str,
        kind: trace.SpanKind,
        parent: context.Context,
        attributes: Mapping[str, str],
        links: Sequence[trace.Link] = (),
    ) -> None:
        with self._contained():
            self._span = tracer.start_span(name, parent, kind, {**attributes, "gossip.pool.id": self._pool_id}, links)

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
            self._span.set_attribute("gossip.member.name", _encodable(name))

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


class _SendingSpan(_Span):
    """A span whose context travels in `headers`."""

    def __init__(
        self, pool: Any, name: str, kind: trace.SpanKind, attributes: Mapping[str, str], own: Mapping[str, str] | None
    ) -> None:
        super().__init__(pool._caller._node, pool.id)
        is_valid = own is None or _are_valid(own)
        headers = {name.lower(): value for name, value in own.items()} if own and is_valid else {}
        parent = context.get_current()
        if headers and not trace.get_current_span().get_span_context().is_valid:
            with self._contained():
                parent = propagate.extract(headers, parent)
        self._start(pool._tracer, name, kind, parent, attributes)
        self.headers: Mapping[str, str] | None = self._with_injected(headers, parent) if is_valid else own
        """The headers for the call. Invalid ones stay as they are, so that it raises its usual error."""

    def _with_injected(self, headers: dict[str, str], parent: context.Context) -> TracedHeaders:
        """Adds the headers of the propagator that fit. They replace any of the same name."""
        current = self._within(parent)
        added = self._injected(current)
        if "traceparent" in added:
            # It belongs to the `traceparent` that is replaced.
            headers.pop("tracestate", None)
        if _are_valid(headers | added):
            return TracedHeaders(headers | added)
        for name, value in self._by_importance(added, trace.get_current_span(current)):
            if _are_valid(headers | {name: value}):
                headers[name] = value
        hint = "a request or publication has up to 64 headers of text with 16 KiB in all; send less baggage"
        self._warn("a call has lost a header of the propagator", hint)
        return TracedHeaders(headers)

    def _injected(self, source: context.Context) -> dict[str, str]:
        injected: dict[str, str] = {}
        with self._contained():
            propagate.inject(injected, source)
        return {str(name).lower(): value for name, value in injected.items()}

    def _by_importance(self, added: dict[str, str], span: trace.Span) -> list[tuple[str, str]]:
        """The headers that the propagator writes for the span alone, followed by those with baggage.

        A name can occur in both parts, because some propagators put the ids and the baggage into one header.
        """
        bare = self._injected(trace.set_span_in_context(span, context.Context()))
        ids = span.get_span_context()
        # Some formats have only the lower half of the trace id.
        trace_id, span_id = f"{ids.trace_id:032x}"[16:], f"{ids.span_id:016x}"

        def rank(header: tuple[str, str]) -> tuple[bool, bool, bool, int]:
            name, value = header[0], str(header[1])
            return name != "traceparent", trace_id not in value, span_id not in value, len(value)

        return sorted(bare.items(), key=rank) + sorted(added.items(), key=rank)


class _ReceivingSpan(_Span):
    """A span that is current, with the sender's baggage, from `_attach` until its end."""

    def _extract(self, headers: Mapping[str, str], default: context.Context) -> context.Context:
        with self._contained():
            return propagate.extract(headers, default)
        return default

    def _attach(self, parent: context.Context) -> None:
        self._token = context.attach(self._within(parent))

    def end(self, error: BaseException | None) -> None:
        # The garbage collector closes a coroutine in another context, where the token is invalid.
        if not isinstance(error, GeneratorExit):
            context.detach(self._token)
        super().end(error)


class ClientSpan(_SendingSpan):
    """The span of a call."""

    def __init__(self, pool: Any, topic: object, own: Mapping[str, str] | None) -> None:
        name, attributes = _rpc(topic)
        super().__init__(pool, name, trace.SpanKind.CLIENT, attributes, own)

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


class ServerSpan(_ReceivingSpan):
    """The span of a handler."""

    def __init__(self, tracer: trace.Tracer, node: str | None, topic: str, request: Message) -> None:
        super().__init__(node, request.pool_id)
        self._request = request
        # Without a header, start a new trace: the current context belongs to the caller of `serve`.
        parent = self._extract(request.headers, context.Context())
        name, attributes = _rpc(topic)
        self._start(tracer, name, trace.SpanKind.SERVER, parent, attributes)
        self._attach(parent)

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


class ProducerSpan(_SendingSpan):
    """The span of `publish`."""

    def __init__(self, pool: Any, subject: object, own: Mapping[str, str] | None) -> None:
        super().__init__(pool, "publish", trace.SpanKind.PRODUCER, _messaging("publish", "send", subject), own)

    def _record(self, error: BaseException | None) -> None:
        if error is not None:
            self._set_error(_class_name(error), error)


class ConsumerSpan(_ReceivingSpan):
    """The span in which a program processes a publication."""

    def __init__(self, tracer: trace.Tracer, pool: Any, publication: Publication, template: str | None) -> None:
        super().__init__(pool._caller._node, pool.id)
        attributes = _messaging("process", "process", publication.subject)
        attributes["gossip.member.name"] = _encodable(publication.sender)
        if template:
            attributes["messaging.destination.template"] = template
        parent = self._extract(publication.headers, context.get_current())
        producer, reader = (trace.get_current_span(each).get_span_context() for each in (parent, None))
        # The conventions ask for a link to the producer, and for one to a current span that isn't the parent.
        links = [trace.Link(each) for each in (producer, reader) if each.is_valid and producer != reader]
        name = f"process {template}" if template else "process"
        self._start(tracer, name, trace.SpanKind.CONSUMER, parent, attributes, links)
        self._attach(parent)

    def _record(self, error: BaseException | None) -> None:
        # As in OpenTelemetry's own blocks, a cancellation or an exit is not an error.
        if isinstance(error, Exception):
            self._set_error(_class_name(error), error)
            self._span.record_exception(error)


def _rpc(topic: object) -> tuple[str, dict[str, str]]:
    """The name and the attributes of the span of a call or a handler."""
    if isinstance(topic, str) and 0 < len(topic) <= 255:
        return topic, {"rpc.system.name": "gossip", "rpc.method": topic}
    return "gossip", {"rpc.system.name": "gossip"}


def _messaging(operation: str, kind: str, subject: object) -> dict[str, str]:
    """The attributes of the span of a publication."""
    attributes = {"messaging.system": "gossip", "messaging.operation.name": operation, "messaging.operation.type": kind}
    if isinstance(subject, str) and 0 < len(subject) <= 255:
        attributes["messaging.destination.name"] = _encodable(subject)
    return attributes


def _encodable(text: str) -> str:
    """An exporter can't encode the surrogates that stand for invalid UTF-8."""
    return text.encode(errors="backslashreplace").decode()


def _are_valid(headers: Mapping[str, str]) -> bool:
    try:
        check_headers(headers)
    except TypeError, ValueError:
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

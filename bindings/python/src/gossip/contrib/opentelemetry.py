"""Traces a pool's calls, handlers and publications with OpenTelemetry. It needs the package `opentelemetry-api`.

    pool = instrument(node.register_pool(config))

The spans of calls follow https://opentelemetry.io/docs/specs/semconv/rpc/rpc-spans/. Their name and `rpc.method` are
the topic, and `rpc.system.name` is `gossip`.

| `rpc.status_code` | of a client span | of a server span |
| --- | --- | --- |
| `OK` | the handler has replied | the same |
| `NOT_TAKEN` | no handler acts on the call; `gossip.refusal` has the reason | the handler has declined it |
| `FAILED` | the handler has failed or rejected the call | the handler has failed, or was cancelled |
| `IN_DOUBT` | the handler may have run | |
| `REJECTED` | | the handler rejected the request; not an error |

`error.type` repeats the code of an error. For a call with an invalid argument, it is the class of the exception.
`request_all` has one span. It is `NOT_TAKEN` only if that holds for each member, and otherwise `IN_DOUBT` or `FAILED`
unless all have replied. `gossip.member.name` is the member at the other end, and `gossip.pool.id` the pool.

The spans of publications follow https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/. Their names
are `publish` and `process`. Subjects are unlimited in number, so they appear only in `messaging.destination.name`.
"""

from asyncio import AbstractEventLoop, CancelledError
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import cache, wraps
from importlib import import_module
from inspect import isawaitable, iscoroutinefunction
from typing import Any

from opentelemetry import trace

from .. import __version__
from .._pools.pool import Pool
from .._values.publications import Publication
from .._values.types import Message
from ..aio import Pool as AsyncPool
from ._spans import ClientSpan, ConsumerSpan, ProducerSpan, ServerSpan, TracedHeaders

__all__ = ["instrument", "process"]

# Without OpenTelemetry, importing this module must fail, even with lazy imports.
import_module("opentelemetry.trace")


type _CallSpan = ClientSpan | ProducerSpan

_CALLS = {"call": 0, "request": 1, "request_first": 1, "request_all": 0, "publish": 0}
"""The position of the topic or subject among the arguments of each method."""

_POLL = 0.1
"""Virtual seconds between two looks at a simulated call."""


def instrument[P: Pool | AsyncPool](pool: P, *, tracer_provider: trace.TracerProvider | None = None) -> P:
    """Makes `pool` open a client span for each call, and a server span for each handler that it gets from now on.

    Each `publish` gets a producer span, whose trace a subscriber continues with `process`.

    It changes and returns the pool, which may be blocking, asynchronous or simulated; `pool.sync` is traced too. A
    second call only replaces the `tracer_provider`, which is the global one by default.

    The global propagator writes and reads the headers. Its headers replace those of the same name that you pass to a
    call. Outside of any span, a `traceparent` that you pass becomes the parent of the call's span.

    Tracing never fails a call. It leaves out baggage that doesn't fit into the headers, and logs exceptions of
    propagators, samplers and span processors to the logger `gossip`.
    """
    _check_pool(pool)
    is_traced = "_tracer" in vars(pool)
    vars(pool)["_tracer"] = trace.get_tracer(__name__, __version__, tracer_provider)
    if not is_traced:
        # Methods on the instance would refer to it in a cycle, and so keep its node running after the last reference.
        base: type = type(pool)
        pool.__class__ = _traced_class(base)
    if isinstance(pool, AsyncPool):
        instrument(pool.sync, tracer_provider=tracer_provider)
    return pool


@contextmanager
def process(pool: Pool | AsyncPool, publication: Publication, *, template: str | None = None) -> Iterator[trace.Span]:
    """Continues the publisher's trace in a `with` block, and yields the block's consumer span.

        with process(pool, publication, template="room:{id}"):
            show(publication.data)

    The span is a child of the producer span, and links to the span that was current. If the publication carries no
    trace, the current span is its parent. `template` is a constant that describes the subjects, and becomes a part of
    the span's name. Unless you have passed another provider to `instrument`, the span uses the global one.
    """
    _check_pool(pool)
    if not isinstance(publication, Publication):
        raise TypeError(f"publication must be a gossip.Publication, not {type(publication).__name__}")
    tracer = vars(pool).get("_tracer") or trace.get_tracer(__name__, __version__)
    with ConsumerSpan(tracer, pool, publication, template) as span:
        yield span._span


def _check_pool(pool: object) -> None:
    if not isinstance(pool, Pool | AsyncPool):
        raise TypeError(f"pool must be a pool, as register_pool returns it, not {type(pool).__name__}")


@cache
def _traced_class(base: type) -> Any:
    methods = {name: _traced_call(base, name) for name in _CALLS}
    return type(base.__name__, (base,), {**methods, "serve": _traced_serve(base), "__module__": base.__module__})


def _traced_call(base: type, name: str) -> Callable[..., Any]:
    position, original = _CALLS[name], getattr(base, name)

    def method(pool: Any, *args: Any, **named: Any) -> Any:
        # Looked up each time, because a test may patch the base class.
        return getattr(super(_traced_class(base), pool), name)(*args, **named)

    kind, keyword = (ProducerSpan, "subject") if name == "publish" else (ClientSpan, "topic")

    def begin(pool: Any, args: tuple[Any, ...], named: dict[str, Any]) -> tuple[_CallSpan, tuple[Any, ...]]:
        """Opens the span, and adds its headers to the arguments. Returns it with the positional arguments."""
        topic = args[position] if position < len(args) else named.get(keyword)
        if name == "publish" and len(args) > 2:
            span = kind(pool, topic, args[2])
            return span, (*args[:2], span.headers, *args[3:])
        span = kind(pool, topic, named.get("headers"))
        named["headers"] = span.headers
        return span, args

    @wraps(original)
    def blocking(pool: Any, *args: Any, **named: Any) -> Any:
        if _is_inner_call(named):
            return method(pool, *args, **named)
        span, args = begin(pool, args, named)
        with span:
            span.result = method(pool, *args, **named)
            return span.result

    @wraps(original)
    async def asynchronous(pool: Any, *args: Any, **named: Any) -> Any:
        span, args = begin(pool, args, named)
        with span:
            span.result = await method(pool, *args, **named)
            return span.result

    @wraps(original)
    def simulated(pool: Any, *args: Any, **named: Any) -> Any:
        if _is_inner_call(named):
            return method(pool, *args, **named)
        span, args = begin(pool, args, named)
        try:
            return _following(method(pool, *args, **named), span, pool._loop)
        except BaseException as error:
            span.end(error)
            raise

    if not issubclass(base, AsyncPool):
        return blocking
    # By name, because importing the simulator takes time.
    return simulated if any(one.__name__ == "SimulatedPool" for one in base.__mro__) else asynchronous


def _is_inner_call(named: Mapping[str, Any]) -> bool:
    """A simulated pool implements some calls with others, and these get no second span."""
    return isinstance(named.get("headers"), TracedHeaders)


def _following(task: Any, span: _CallSpan, loop: AbstractEventLoop) -> Any:
    """A task like the one of a simulated call, which ends the span before the program sees its result."""

    def is_done() -> bool:
        if task.done and not span.has_ended:
            # The program gets the exception from `result`.
            with suppress(Exception, CancelledError), span:
                span.result = task.result()
        return bool(task.done)

    def cancel() -> None:
        if not is_done():
            task.cancel()
            span.end(CancelledError())

    def poll() -> None:
        """The program may never look at the task."""
        if not is_done() and not span.has_ended and not loop.is_closed():
            loop.call_later(_POLL, poll)

    poll()
    return type(task)(task._what, is_done, task.result, cancel)


def _traced_serve(base: Any) -> Callable[..., Any]:
    @wraps(base.serve)
    def serve(pool: Any, topic: str, handler: Callable[[Message], Any], **options: Any) -> Any:
        tracer, node = pool._tracer, pool._caller._node

        def blocking(request: Message) -> Any:
            with ServerSpan(tracer, node, topic, request) as span:
                span.result = handler(request)
                return span.result

        async def asynchronous(request: Message) -> Any:
            with ServerSpan(tracer, node, topic, request) as span:
                reply = handler(request)
                span.result = await reply if isawaitable(reply) else reply
                return span.result

        is_async = isinstance(pool, AsyncPool)
        # The pool raises its usual error for a handler that it can't run.
        if not callable(handler) or iscoroutinefunction(handler) and not is_async:
            return base.serve(pool, topic, handler, **options)
        return base.serve(pool, topic, asynchronous if is_async else blocking, **options)

    return serve

"""Traces the calls and the handlers of a pool with OpenTelemetry. It needs the package `opentelemetry-api`.

    pool = instrument(node.register_pool(config))

The spans follow https://opentelemetry.io/docs/specs/semconv/rpc/rpc-spans/. Their name and `rpc.method` are the topic,
and `rpc.system.name` is `gossip`.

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
"""

from asyncio import AbstractEventLoop, CancelledError
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache, wraps
from inspect import isawaitable, iscoroutinefunction
from typing import Any, TypeVar

from opentelemetry import trace

from .. import __version__
from .._pool import Pool
from .._types import Message
from ..aio import Pool as AsyncPool
from ._spans import ClientSpan, ServerSpan, TracedHeaders

__all__ = ["instrument"]

P = TypeVar("P", bound=Pool | AsyncPool)

_CALLS = {"call": 0, "request": 1, "request_first": 1, "request_all": 0}
"""The position of the topic among the arguments of each method."""

_POLL = 0.1
"""Virtual seconds between two looks at a simulated call."""


def instrument(pool: P, *, tracer_provider: trace.TracerProvider | None = None) -> P:
    """Makes `pool` open a client span for each call, and a server span for each handler that it gets from now on.

    It changes and returns the pool, which may be blocking, asynchronous or simulated; `pool.sync` is traced too. A
    second call only replaces the `tracer_provider`, which is the global one by default.

    The global propagator writes and reads the headers. Its headers replace those of the same name that you pass to a
    call. Outside of any span, a `traceparent` that you pass becomes the parent of the call's span.

    Tracing never fails a call. It leaves out baggage that doesn't fit into the headers, and logs exceptions of
    propagators, samplers and span processors to the logger `gossip`.
    """
    if not isinstance(pool, Pool | AsyncPool):
        raise TypeError(f"pool must be a pool, as register_pool returns it, not {type(pool).__name__}")
    is_traced = "_tracer" in vars(pool)
    vars(pool)["_tracer"] = trace.get_tracer(__name__, __version__, tracer_provider)
    if not is_traced:
        # Methods on the instance would refer to it in a cycle, and so keep its node running after the last reference.
        base: type = type(pool)
        pool.__class__ = _traced_class(base)
    if isinstance(pool, AsyncPool):
        instrument(pool.sync, tracer_provider=tracer_provider)
    return pool


@cache
def _traced_class(base: type) -> Any:
    methods = {name: _traced_call(base, name) for name in _CALLS}
    return type(base.__name__, (base,), {**methods, "serve": _traced_serve(base), "__module__": base.__module__})


def _traced_call(base: type, name: str) -> Callable[..., Any]:
    position, original = _CALLS[name], getattr(base, name)

    def method(pool: Any, *args: Any, **named: Any) -> Any:
        # Looked up each time, because a test may patch the base class.
        return getattr(super(_traced_class(base), pool), name)(*args, **named)

    def begin(pool: Any, args: tuple[Any, ...], named: dict[str, Any]) -> ClientSpan:
        """Opens the span, and adds its headers to the arguments."""
        span = ClientSpan(pool, args[position] if position < len(args) else named.get("topic"), named.get("headers"))
        named["headers"] = span.headers
        return span

    @wraps(original)
    def blocking(pool: Any, *args: Any, **named: Any) -> Any:
        if _is_inner_call(named):
            return method(pool, *args, **named)
        with begin(pool, args, named) as span:
            span.result = method(pool, *args, **named)
            return span.result

    @wraps(original)
    async def asynchronous(pool: Any, *args: Any, **named: Any) -> Any:
        with begin(pool, args, named) as span:
            span.result = await method(pool, *args, **named)
            return span.result

    @wraps(original)
    def simulated(pool: Any, *args: Any, **named: Any) -> Any:
        if _is_inner_call(named):
            return method(pool, *args, **named)
        span = begin(pool, args, named)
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


def _following(task: Any, span: ClientSpan, loop: AbstractEventLoop) -> Any:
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

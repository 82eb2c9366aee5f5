"""When headers don't fit, the trace's id outranks baggage in any format."""

import json
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest
from support import need

from rpc.test_tracing import Tracing
from rpc.test_tracing import pool as pool
from rpc.test_tracing import tracing as tracing

Format = Callable[[str, dict[str, str]], dict[str, str]]

FORMATS: dict[str, Format] = {
    "a header for each item": lambda id, items: {**items, "id": id},
    "short headers beside the id": lambda id, items: {**items, "sampled": "1", "id": id},
    "a decimal id": lambda id, items: {**items, "id": str(int(id, 16))},
    "one header for all": lambda id, items: {"id": id + "".join(f";{name:300}" for name in items)},
}


@pytest.mark.parametrize("own_count", [0, 63])
@pytest.mark.parametrize("write", FORMATS.values(), ids=list(FORMATS))
def test_baggage_is_dropped_before_the_id(
    pool: Any, tracing: Tracing, monkeypatch: pytest.MonkeyPatch, write: Format, own_count: int
) -> None:
    baggage, context, trace = (need(f"opentelemetry.{name}") for name in ("baggage", "context", "trace"))

    def inject(carrier: dict[str, str], context: Any, **_: Any) -> None:
        id = trace.get_current_span(context).get_span_context().trace_id
        carrier.update(write(f"{id:032x}", dict(baggage.get_all(context))))

    propagator = SimpleNamespace(inject=inject, extract=lambda _, context, **__: context)
    monkeypatch.setattr(need("opentelemetry.propagate"), "get_global_textmap", lambda: propagator)
    own, loaded = {f"own{number}": "" for number in range(own_count)}, None
    for number in range(70):
        loaded = baggage.set_baggage(f"flag{number}", "on", loaded)
    token = context.attach(loaded)
    try:
        received = json.loads(pool.call("report", b"", headers=own).data)
    finally:
        context.detach(token)

    [span] = tracing.spans("CLIENT")
    assert received["id"] == write(f"{span.context.trace_id:032x}", {})["id"]
    assert received.keys() >= own.keys()

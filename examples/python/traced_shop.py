"""One trace across two languages: this shop calls the checkout in C++, which calls the shop's stock.

    pip install opentelemetry-sdk
    python3 traced_shop.py         prints its address, and waits for the checkout
    ./traced_checkout ADDRESS      examples/cpp/traced_checkout.cpp

It orders one apple, and prints the spans. A real program would give its provider an exporter for OTLP instead.
"""

import gossip
from gossip.contrib.opentelemetry import instrument
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter


def reserve(request: gossip.Message) -> bytes:
    return b"1 " + request.data


def main() -> None:
    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    trace.set_tracer_provider(provider)

    with gossip.Gossip(gossip.Config(name="shop", bind_addr="127.0.0.1", bind_port=0)) as node:
        pool = instrument(node.register_pool(gossip.PoolConfig.lan(1)))
        pool.serve("stock", reserve)
        print("at {}:{}".format(*node.address), flush=True)
        pool.wait_for(lambda _: pool.servers("checkout"))

        with trace.get_tracer("shop").start_as_current_span("order"):
            print(pool.call("checkout", b"apple", timeout=30).data.decode())

    for span in sorted(exporter.get_finished_spans(), key=lambda span: span.start_time or 0):
        if span.context:
            parent = f"{span.parent.span_id:016x}" if span.parent else "none"
            print(f"trace {span.context.trace_id:032x} span {span.context.span_id:016x} parent {parent} {span.name}")


if __name__ == "__main__":
    main()

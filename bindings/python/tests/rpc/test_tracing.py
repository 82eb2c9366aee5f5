"""`gossip.contrib.opentelemetry`, with the real SDK."""

import asyncio
import gc
import json
import threading
import weakref
from collections.abc import Iterator
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from gossip import Message, aio
from gossip.testing import Simulation
from simulated import joined
from simulation.test_real_and_simulated import Pools, connect
from support import DEADLINE, config, eventually, need, pool_config


class Tracing:
    """A provider whose spans stay in memory."""

    def __init__(self) -> None:
        self.module = need("gossip.contrib.opentelemetry")
        self.exporter = need("opentelemetry.sdk.trace.export.in_memory_span_exporter").InMemorySpanExporter()
        self.provider = need("opentelemetry.sdk.trace").TracerProvider(shutdown_on_exit=False)
        self.provider.add_span_processor(need("opentelemetry.sdk.trace.export").SimpleSpanProcessor(self.exporter))
        self.tracer = self.provider.get_tracer("test")

    def instrument(self, pool: Any) -> Any:
        return self.module.instrument(pool, tracer_provider=self.provider)

    def spans(self, kind: str) -> list[Any]:
        return [span for span in self.exporter.get_finished_spans() if span.kind.name == kind]

    def tree(self) -> list[str]:
        """The path from the root to each span."""
        spans = {span.context.span_id: span for span in self.exporter.get_finished_spans()}

        def path(span: Any) -> str:
            above = f"{path(spans[span.parent.span_id])} > " if span.parent else ""
            return f"{above}{span.kind.name} {span.name}"

        return sorted(map(path, spans.values()))


@pytest.fixture
def tracing(monkeypatch: pytest.MonkeyPatch) -> Tracing:
    monkeypatch.setattr(need("gossip.contrib._spans"), "_warned_at", {})
    return Tracing()


@pytest.fixture
def pool(node: gossip.Gossip, tracing: Tracing) -> Any:
    pool = tracing.instrument(node.register_pool(pool_config()))
    pool.serve("report", lambda request: json.dumps(request.headers).encode())
    return pool


def outcome(span: Any) -> tuple[str | None, str | None, str]:
    return span.attributes.get("rpc.status_code"), span.attributes.get("error.type"), span.status.status_code.name


def test_each_kind_of_call_is_the_parent_of_its_handler(make_node: MakeNode, tracing: Tracing) -> None:
    settings = gossip.PoolConfig.lan(7, suspicion_mult=100)
    ada, bob = (tracing.instrument(make_node(name).register_pool(settings)) for name in ("ada", "bob"))
    assert tracing.instrument(ada) is ada and isinstance(ada, gossip.Pool)
    bob.serve("echo", lambda request: request.data)
    ada.join([bob.local_node], timeout=DEADLINE)
    ada.wait_for(lambda _: ada.servers("echo"), timeout=DEADLINE)

    with tracing.tracer.start_as_current_span("root"):
        assert ada.call("echo", b"1").data == ada.request_first(["bob"], "echo", b"1").data == b"1"
        assert ada.request(member="bob", topic="echo", data=b"1") == ada.request_all("echo", b"1")[0].data == b"1"

    call = "INTERNAL root > CLIENT echo"
    assert tracing.tree() == ["INTERNAL root", *[call] * 4, *[f"{call} > SERVER echo"] * 4]
    common = {"rpc.system.name": "gossip", "rpc.method": "echo", "rpc.status_code": "OK", "gossip.pool.id": 7}
    peer = {"gossip.member.name": "bob", "network.peer.address": "127.0.0.1", "network.peer.port": bob.local_node.port}
    assert dict(tracing.spans("CLIENT")[0].attributes) == common | peer
    assert dict(tracing.spans("SERVER")[0].attributes).items() >= (common | {"gossip.member.name": "ada"}).items()


@pytest.mark.parametrize("is_real", [True, False])
def test_concurrent_coroutines_keep_their_own_traces(is_real: bool, tracing: Tracing) -> None:
    async def scenario(ada: aio.Pool, bob: aio.Pool) -> None:
        await connect(tracing.instrument(ada), tracing.instrument(bob))

        async def outer(request: Message) -> bytes:
            await asyncio.sleep(0)
            return await bob.request("ada", "inner", request.data)

        async def order(name: str) -> None:
            with tracing.tracer.start_as_current_span(name):
                assert (await ada.call("outer", name.encode())).data == name.encode()

        # The context in which a server is created must not become the parent of its handlers.
        with tracing.tracer.start_as_current_span("start"):
            servers = ada.serve("inner", lambda request: request.data), bob.serve("outer", outer)
        async with servers[0], servers[1]:
            await asyncio.gather(order("a"), order("b"))

    Pools(is_real).run(scenario)

    steps = ["CLIENT outer", "SERVER outer", "CLIENT inner", "SERVER inner"]
    paths = [" > ".join([f"INTERNAL {name}", *steps[:depth]]) for name in "ab" for depth in range(5)]
    assert tracing.tree() == [*paths, "INTERNAL start"]


def test_a_simulated_pool_keeps_its_tasks_and_its_blocking_form(tracing: Tracing) -> None:
    with Simulation(1) as sim:
        ada, bob = joined(sim, 2)
        tracing.instrument(bob).sync.serve("echo", lambda request: request.data)

        assert sim.wait(tracing.instrument(ada).request(bob, "echo", b"1")) == b"1"
        assert ada.sync.request(bob.name, "echo", b"2") == b"2"
        ada.request(bob, "unserved", b"")
        sim.advance(1)

    assert tracing.tree() == [*["CLIENT echo"] * 2, *["CLIENT echo > SERVER echo"] * 2, "CLIENT unserved"]
    assert outcome(tracing.spans("CLIENT")[-1]) == ("NOT_TAKEN", "NOT_TAKEN", "ERROR")


def test_the_results_can_be_told_apart(pool: Any, tracing: Tracing) -> None:
    released = threading.Event()

    def handle(request: Message) -> Any:
        if error := {b"decline": gossip.Declined, b"reject": gossip.Rejected, b"fail": KeyError}.get(request.data):
            raise error("why")
        if request.data == b"hang":
            released.wait(DEADLINE)
        return "text" if request.data == b"text" else b""

    pool.serve("t", handle)
    name = pool.local_node.name
    for data in (b"decline", b"reject", b"fail", b"text"):
        with pytest.raises(gossip.GossipError):
            pool.request(name, "t", data, timeout=DEADLINE)
    with pytest.raises(TimeoutError):
        pool.request(name, "t", b"hang", timeout=2)
    released.set()
    eventually(lambda: len(tracing.spans("SERVER")) == 5)
    with pytest.raises(ValueError, match='"a b"'):
        pool.call("t", b"", headers={"a b": ""})
    pool.request_all("t", b"", members=[name, "nobody"], timeout=DEADLINE)
    pool.request_all("t", b"", members=["nobody"], timeout=DEADLINE)

    not_taken, failed, in_doubt = ((code, code, "ERROR") for code in ("NOT_TAKEN", "FAILED", "IN_DOUBT"))
    invalid, replied, rejected = (None, "ValueError", "ERROR"), ("OK", None, "UNSET"), ("REJECTED", None, "UNSET")
    calls = [not_taken, failed, failed, failed, in_doubt, invalid, failed, not_taken]
    assert list(map(outcome, tracing.spans("CLIENT"))) == calls
    assert list(map(outcome, tracing.spans("SERVER"))) == [not_taken, rejected, failed, failed, replied, replied]
    assert tracing.spans("CLIENT")[0].attributes["gossip.refusal"] == "declined"


def test_an_interrupted_call_is_in_doubt(pool: Any, tracing: Tracing) -> None:
    interrupt, released = gossip.Interrupt(), threading.Event()

    def hang(request: Message) -> bytes:
        interrupt.set()
        return bytes(released.wait(DEADLINE))

    pool.serve("hang", hang)
    with interrupt, pytest.raises(gossip.InterruptError):
        pool.call("hang", b"", timeout=DEADLINE)
    released.set()

    assert list(map(outcome, tracing.spans("CLIENT"))) == [("IN_DOUBT", "IN_DOUBT", "ERROR")]


def test_the_blocking_form_of_an_asynchronous_pool_is_traced_too(tracing: Tracing) -> None:
    async def scenario(ada: aio.Pool) -> None:
        tracing.instrument(ada).sync.serve("echo", lambda request: request.data)
        await asyncio.to_thread(ada.sync.call, "echo", b"")

    Pools(is_real=True).run(scenario)

    assert tracing.tree() == ["CLIENT echo", "CLIENT echo > SERVER echo"]


def test_a_patch_of_the_class_takes_effect_and_ends(pool: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(gossip.Pool, "call", lambda *args, **named: "patched")
        assert pool.call("report", b"") == "patched"

    assert b"traceparent" in pool.call("report", b"").data


@pytest.mark.parametrize("is_real", [True, False])
def test_a_cancelled_call_is_in_doubt(is_real: bool, tracing: Tracing) -> None:
    async def scenario(ada: aio.Pool) -> None:
        begun, released = asyncio.Event(), asyncio.Event()

        async def hang(request: Message) -> bytes:
            begun.set()
            await released.wait()
            return b""

        async with tracing.instrument(ada).serve("hang", hang):
            call = asyncio.create_task(ada.request("ada", "hang", b"", timeout=DEADLINE))
            await begun.wait()
            call.cancel()
            await asyncio.wait([call])
            released.set()

    Pools(is_real).run(scenario)

    assert list(map(outcome, tracing.spans("CLIENT"))) == [("IN_DOUBT", "IN_DOUBT", "ERROR")]


def test_baggage_reaches_the_handler_unless_it_does_not_fit(
    pool: Any, tracing: Tracing, caplog: pytest.LogCaptureFixture
) -> None:
    baggage, context = need("opentelemetry.baggage"), need("opentelemetry.context")
    pool.serve("user", lambda _: str(baggage.get_baggage("user")).encode())
    token = context.attach(baggage.set_baggage("user", "u" * 1000))
    try:
        assert pool.call("user", b"").data == b"u" * 1000
        for own in ({"own": "v" * 16000}, {f"h{number}": "" for number in range(63)}):
            assert json.loads(pool.call("report", b"", headers=own).data).keys() == {*own, "traceparent"}
        full = {f"h{number}": "" for number in range(64)}
        assert json.loads(pool.call("report", b"", headers=full).data) == full
    finally:
        context.detach(token)

    assert caplog.text.count("send less baggage") == 1


def test_a_traceparent_of_the_program_counts_only_outside_of_a_span(pool: Any, tracing: Tracing) -> None:
    own = {"TraceParent": f"00-{'1' * 32}-{'2' * 16}-01", "tracestate": "v=old", "id": "1"}
    outside = json.loads(pool.call("report", b"", headers=own).data)
    with tracing.tracer.start_as_current_span("root"):
        inside = json.loads(pool.call("report", b"", headers=own).data)

    first, second = (span.context for span in tracing.spans("CLIENT"))
    assert outside == {"traceparent": f"00-{'1' * 32}-{first.span_id:016x}-01", "tracestate": "v=old", "id": "1"}
    assert inside.keys() == {"traceparent", "id"} and f"{second.span_id:016x}" in inside["traceparent"]


def test_a_malformed_traceparent_begins_a_new_trace(pool: Any, tracing: Tracing) -> None:
    gossip.Pool.call(pool, "report", b"", headers={"traceparent": "malformed", "baggage": "=;,%"})
    assert tracing.spans("SERVER")[-1].parent is None


class Broken:
    """A propagator and sampler, one of whose methods fails."""

    fields = frozenset[str]()

    def __init__(self, method: str) -> None:
        self.method = method

    def __getattr__(self, name: str) -> Any:
        def call(*args: Any, context: Any = None, **named: Any) -> Any:
            if name == self.method:
                raise RuntimeError("broken")
            return need("opentelemetry.context").Context()

        return call


@pytest.fixture
def propagate() -> Iterator[Any]:
    module = need("opentelemetry.propagate")
    before = module.get_global_textmap()
    yield module
    module.set_global_textmap(before)


@pytest.mark.parametrize("method", ["inject", "extract", "should_sample"])
def test_tracing_never_fails_a_call(
    method: str, pool: Any, tracing: Tracing, propagate: Any, caplog: pytest.LogCaptureFixture
) -> None:
    propagate.set_global_textmap(Broken(method))
    if method == "should_sample":
        pool._tracer.sampler = Broken(method)

    for _ in range(3):
        assert json.loads(pool.call("report", b"", headers={"id": "1"}).data) == {"id": "1"}

    assert caplog.text.count("tracing has failed") == 1


def test_the_pool_behaves_as_before(tracing: Tracing) -> None:
    async def coroutine(request: Message) -> bytes:
        return b""

    with gossip.Gossip(config("ada")) as node:
        pool = tracing.instrument(node.register_pool(pool_config()))
        for handler in (coroutine, None):
            with pytest.raises(TypeError, match="handler must be"):
                pool.serve("t", handler)
        with pytest.raises(TypeError, match="must be a pool"):
            tracing.instrument(node)
        reference = weakref.ref(pool)
        gc.disable()
        try:
            pool.shutdown()
            del pool
            assert reference() is None
        finally:
            gc.enable()

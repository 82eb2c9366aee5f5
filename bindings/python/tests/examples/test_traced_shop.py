"""The example in which one trace goes from Python through C++ to Python."""

import asyncio
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import gossip
import pytest
from gossip import aio
from rpc.test_tracing import Tracing
from support import DEADLINE, ROOT, config, need

from examples.test_examples import EXAMPLES, Process
from examples.test_sharded_cache import LIBRARY


@pytest.fixture(scope="module")
def checkout(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("checkout")
    # The loader looks for the name with the version.
    (folder / f"libgossip.so.{gossip.__version__.rpartition('.')[0]}").symlink_to(LIBRARY)
    flags = ["-std=c++23", "-Wall", "-Wextra", "-Werror", "-pthread", f"-I{ROOT / 'include'}", f"-Wl,-rpath,{folder}"]
    source = ROOT / "examples" / "cpp" / "traced_checkout.cpp"
    subprocess.run(["g++", *flags, source, LIBRARY, "-o", folder / "traced_checkout"], check=True)
    return folder / "traced_checkout"


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack


@pytest.mark.slow
def test_the_example_prints_one_trace(checkout: Path, stack: ExitStack) -> None:
    need("opentelemetry.sdk")
    shop = Process(str(EXAMPLES / "traced_shop.py"), program=sys.executable)
    stack.callback(shop.kill)
    server = Process(shop.says("at ").removeprefix("at "), program=str(checkout))
    stack.callback(server.kill)

    assert shop.says("paid") == "paid for 1 apple"
    _, traces, _, spans, _, parents, names = zip(*(shop.says("trace ").split() for _ in range(3)), strict=True)
    assert len(set(traces)) == 1 and names == ("order", "checkout", "stock") and parents == ("none", *spans[:2])
    server.process.send_signal(signal.SIGTERM)
    assert (shop.end(), server.end()) == (0, 0)


@pytest.mark.slow
def test_the_trace_begins_in_an_instrumented_fastapi_application(checkout: Path, stack: ExitStack) -> None:
    tracing, baggage = Tracing(), need("opentelemetry.baggage")
    app = need("fastapi").FastAPI()
    instrumentor = need("opentelemetry.instrumentation.fastapi").FastAPIInstrumentor
    instrumentor.instrument_app(app, tracer_provider=tracing.provider, exclude_spans=["receive", "send"])

    async def main() -> None:
        async with aio.Gossip(config("shop")) as node:
            pool = tracing.instrument(node.register_pool(gossip.PoolConfig.lan(1)))
            pool.serve("stock", lambda request: request.data + f" of {baggage.get_baggage('user')}".encode())
            stack.callback(Process("{}:{}".format(*node.address), program=str(checkout)).kill)

            async def order() -> Any:
                return (await pool.call("checkout", b"apple", timeout=DEADLINE)).data.decode()

            app.get("/order")(order)
            request = {"type": "http", "method": "GET", "path": "/order", "query_string": b""}
            response: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
            await app({**request, "headers": [(b"baggage", b"user=ada")]}, asyncio.Queue().get, response.put)
            assert response.get_nowait()["status"] == 200
            assert response.get_nowait()["body"] == b'"paid for apple of ada"'

    asyncio.run(main())

    call = "SERVER GET /order > CLIENT checkout"
    assert tracing.tree() == ["SERVER GET /order", call, f"{call} > SERVER stock"]

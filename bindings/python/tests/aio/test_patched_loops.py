"""`gossip.aio` works with the tools that patch or replace the loop, its tasks or its futures."""

import asyncio
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from cli import environment
from gossip import aio
from support import DEADLINE, config, need, pool_config

IMPORT = "import asyncio; from patched_program import main, nested"
NEST = "import nest_asyncio2; nest_asyncio2.apply()"
FACTORY = "runner = asyncio.Runner(); runner.get_loop().set_task_factory({}); runner.run(main()); runner.close()"

PROGRAMS = {
    "uvloop in debug mode": [IMPORT, "import uvloop; uvloop.run(main(), debug=True)"],
    "asyncio without its C module": ["import sys; sys.modules['_asyncio'] = None", IMPORT, "asyncio.run(main())"],
    "asyncio with eager tasks": [IMPORT, FACTORY.format("asyncio.eager_task_factory")],
    "nest_asyncio2 after the import": [IMPORT, NEST, "asyncio.run(main())"],
    "nest_asyncio2 before the import": [NEST, IMPORT, "asyncio.run(nested())"],
}
"""The first word of each name is the package that the program needs."""


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_runs_under(name: str, tmp_path: Path) -> None:
    need(name.split(maxsplit=1)[0])

    ended = subprocess.run(
        [sys.executable, "-c", "\n".join(PROGRAMS[name])],
        cwd=Path(__file__).parent,
        env=environment(tmp_path),
        capture_output=True,
        text=True,
        timeout=DEADLINE,
        check=False,
    )

    assert (ended.returncode, ended.stdout) == (0, "done\n") and "Traceback" not in ended.stderr, ended.stderr


def test_the_loop_creates_the_future_of_a_call_and_resumes_its_task() -> None:
    """Profilers and tracers rely on both."""
    results: list[object] = []

    class Future(asyncio.Future[Any]):
        pass

    class Loop(asyncio.SelectorEventLoop):
        def create_future(self) -> Future:
            return Future(loop=self)

        def call_soon(self, callback: Any, *args: Any, context: Any = None) -> asyncio.Handle:  # type: ignore[override]
            results.extend(each.result() for each in args if isinstance(each, Future) and not each.cancelled())
            return super().call_soon(callback, *args, context=context)

    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config())
            pool.serve("echo", lambda request: request.data)
            await pool.request("a", "echo", b"reply", timeout=DEADLINE)

    with asyncio.Runner(loop_factory=Loop) as runner:
        runner.run(main())

    assert b"reply" in results

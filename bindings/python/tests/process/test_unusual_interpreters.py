"""Programs whose threads or interpreters are not Python's usual ones: they work, or are refused with a reason."""

import importlib.util
import sys

import pytest
from support import need

from process.test_signals_and_forks import run

pytestmark = pytest.mark.slow

NODE = """
    import gossip
    from support import config, pool_config

    with gossip.Gossip(config("a")) as a, gossip.Gossip(config("b")) as b:
        b.register_pool(pool_config()).join([a.address], timeout=20) if a.register_pool(pool_config()) else None
        a.pool(1).wait_for(2, timeout=20)
    print("they have met")
"""


@pytest.mark.parametrize(
    ("package", "patch"),
    [
        ("gevent", "from gevent.monkey import patch_all as patch"),
        ("eventlet", "from eventlet import monkey_patch as patch"),
    ],
)
def test_green_threads_are_refused_and_real_ones_work(package: str, patch: str) -> None:
    # Not imported here: eventlet changes what other tests of this process see.
    if importlib.util.find_spec(package) is None:
        need(package)

    refused = run(f"{patch}\npatch()\n" + "import gossip\ngossip.Gossip()", "-W", "ignore")
    works = run(f"    {patch}\n    patch(thread=False)\n" + NODE, "-W", "ignore")

    assert f"RuntimeError: {package} has replaced the threads of this program" in refused.stderr
    assert works.stdout == "they have met\n", works.stderr


IN_ANOTHER = """
    CODE = '''
    try:
        import gossip
    except ImportError as error:
        print(error, flush=True)
    '''

    try:
        import _interpreters as interpreters

        run, other = interpreters.exec, interpreters.create("legacy")
    except ImportError:
        import _xxsubinterpreters as interpreters

        run, other = interpreters.run_string, interpreters.create(isolated=False)
    run(other, CODE)
    interpreters.destroy(other)
    import gossip
    print("the main one has it")
"""


def test_a_subinterpreter_is_refused() -> None:
    if not any(map(importlib.util.find_spec, ("_interpreters", "_xxsubinterpreters"))):
        pytest.skip(f"{sys.executable} has no module for subinterpreters")
    ended = run(IN_ANOTHER)

    first, second = ended.stdout.splitlines()
    assert first.startswith("gossip cannot be imported in a subinterpreter"), ended.stderr
    assert second == "the main one has it"
    assert ended.returncode == 0

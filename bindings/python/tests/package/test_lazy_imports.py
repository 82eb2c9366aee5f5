"""The package and the command under `-X lazy_imports=all` (PEP 810)."""

import textwrap

import pytest
from process.test_signals_and_forks import run

from .test_imports import USE

PENDING = """
import sys, types
def pending(package):
    '''The names in the package's loaded modules that are still to be imported, except for its two subpackages.'''
    modules = [module for name, module in sys.modules.copy().items() if name.partition(".")[0] == package]
    assert modules
    values = [(module.__name__, *item) for module in modules for item in vars(module).copy().items()]
    names = {f"{module}.{name}" for module, name, value in values if type(value) is types.LazyImportType}
    return names - {"gossip.aio", "gossip.testing"}
"""


def run_lazily(script: str) -> None:
    ended = run(PENDING + textwrap.dedent(script), "-X", "lazy_imports=all")
    assert ended.returncode == 0, ended.stderr


def test_errors_have_their_classes() -> None:
    run_lazily(f"""
    import gossip
    with gossip.Gossip(gossip.Config(bind_addr="127.0.0.1", bind_port=0)) as node:
        try:
            node.register_pool(gossip.PoolConfig.lan(1, key_file="/missing/key"))
        except gossip.ConfigError:
            pass
        else:
            raise AssertionError
    {USE}
    use(gossip)
    """)


def test_the_compiled_part_knows_the_errors_of_simulations() -> None:
    run_lazily("""
    from gossip import _core
    from gossip.testing import Simulation
    Simulation(seed=1)
    assert _core.register_errors({"ViolationError": None})["ViolationError"]
    """)


@pytest.mark.parametrize(
    ("start", "connect"), [("import gossip", "gossip.connect"), ("from gossip import aio", "aio.connect")]
)
def test_an_open_node_leaves_no_import_for_a_signal_handler_or_the_exit(start: str, connect: str) -> None:
    run_lazily(f"""
    {start}
    from gossip.contrib import relay
    relay.__name__
    {connect}("shop", bind_port=0).start()
    assert not pending("gossip"), pending("gossip")
    """)


def test_a_feature_that_is_first_used_on_an_open_node_leaves_no_import() -> None:
    run_lazily("""
    import gossip
    with gossip.Gossip(gossip.Config(bind_addr="127.0.0.1", bind_port=0)) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=1000))
        pool.map.watch("colour")
        pool.serve("shout", lambda request: b"")
        assert not pending("gossip"), pending("gossip")
        from gossip import aio
        aio.__name__
        assert not pending("gossip"), pending("gossip")
    """)


def test_a_missing_optional_package_fails_its_adapter_and_no_node() -> None:
    run_lazily("""
    import gossip
    sys.modules["opentelemetry"] = None
    try:
        from gossip.contrib.opentelemetry import instrument
    except ImportError:
        pass
    else:
        raise AssertionError
    with gossip.Gossip(gossip.Config(bind_addr="127.0.0.1", bind_port=0)):
        pass
    """)


def test_the_command_holds_back_signals_during_the_import() -> None:
    run_lazily("""
    import signal
    sys.argv, sys.orig_argv = ["-m"], ["python", "-m", "gossip"]
    import gossip
    gossip.__version__
    assert signal.SIGTERM in signal.pthread_sigmask(signal.SIG_BLOCK, [])
    """)

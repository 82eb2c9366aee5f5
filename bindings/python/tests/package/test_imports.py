"""The package imported more than once, or under another name."""

import shutil
from pathlib import Path

import gossip
from machine import code_path as code_path
from process.test_signals_and_forks import run

USE = """
    def use(gossip):
        with gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)) as node:
            pool = node.register_pool(gossip.PoolConfig.local(1))
            for error, call in (
                (gossip.ConfigError, lambda: gossip.PoolConfig.local(1, meta=bytes(600))),
                (gossip.MessageTooLargeError, lambda: pool.broadcast(bytes(100000))),
                (gossip.UnknownMemberError, lambda: pool.explain("b")),
                (gossip.GossipError, lambda: node.register_pool(gossip.PoolConfig.local(1))),
            ):
                try:
                    call()
                except error:
                    continue
                raise AssertionError(error)
        try:
            pool.stats()
        except gossip.ClosedError:
            pass
"""


def test_errors_are_caught_after_a_second_import() -> None:
    ended = run(f"""
    import sys
    from unittest import mock
    {USE}
    with mock.patch.dict(sys.modules):
        import gossip
        use(gossip)
        first = gossip
    import gossip
    assert gossip is not first
    use(gossip)
    use(first)
    with mock.patch.dict(sys.modules):
        for name in [name for name in sys.modules if name.startswith("gossip")]:
            del sys.modules[name]
        import gossip as third
        use(third)
    use(gossip)
    """)

    assert ended.returncode == 0, ended.stderr


def test_a_copy_under_another_name_works_alone(code_path: Path) -> None:
    assert gossip.__file__
    shutil.copytree(Path(gossip.__file__).parent, code_path / "vendor" / "members", ignore_dangling_symlinks=True)
    ended = run(f"""
    import sys, typing
    sys.path.insert(0, {str(code_path)!r})
    {USE}
    from vendor import members
    use(members)
    assert typing.get_type_hints(members.Gossip.listen)["return"] is members.Listener
    assert members.testing.Simulation(seed=1)
    assert not [name for name in sys.modules if name.partition(".")[0] == "gossip"]
    """)

    assert ended.returncode == 0, ended.stderr

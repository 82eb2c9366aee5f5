"""How scripts that use `connect` end."""

import signal
from time import monotonic

import gossip
import pytest
from rig.pausing import assert_quiet, freeze
from support import DEADLINE

from connect.hosts import Host, never_ready
from connect.hosts import host as host

pool = gossip.connect("shop")

PROMPTLY = 10.0
"""Twice the promised seconds, for a busy machine."""

WRITERS = {
    "block": "with pool: pool.map['tea'] = b'4'",
    "plain": "pool.map['tea'] = b'4'",
    "asyncio": """
        import asyncio
        async def main():
            async with gossip.aio.connect('shop') as pool:
                pool.map['tea'] = b'4'
                await pool.publish('prices', b'')
        asyncio.run(main())
    """,
}


@pytest.mark.parametrize("kind", WRITERS)
def test_a_script_is_silent_unless_its_write_is_lost(host: Host, kind: str) -> None:
    script = host.script(WRITERS[kind])
    assert script.end() == (kind != "plain") and "may be lost" in script.output
    with pool:
        script = host.script(WRITERS[kind])
        assert (script.end(), pool.map["tea"]) == (0, b"4")
        assert_quiet(script.output)
    host.set(GOSSIP_MAP_FILE="shop.map")
    script = host.script(WRITERS[kind])
    assert (script.end(), pool.map["tea"]) == (0, b"4")
    assert_quiet(script.output)


def test_two_scripts_that_end_together_do_not_both_succeed(host: Host) -> None:
    code = "with pool: pool.wait_for(2); pool.map[str(os.getpid())] = b''; print('ready'); sys.stdin.read()"
    scripts = [host.script(code), host.script(code)]
    for script in scripts:
        script.says("ready")
    for script in scripts:
        script.close_input()
    assert any(script.end() == 1 and "WritesLostError" in script.output for script in scripts)


SERVERS = {
    "threads": """
        def handle(request):
            os.kill(os.getpid(), signal.SIGTERM)
            pool.wait_for(lambda pool: not pool.servers('stop'))
            os.kill(os.getpid(), signal.SIGTERM)
            with pool:
                pool.map['last'] = b'words'
            return b'done'
        threading.Thread(target=threading.Event().wait).start()
        threading.Thread(target=pool.subscribe('a').get).start()
        with pool:
            pool.serve('stop', handle)
            list(pool.map.watch('a'))
        print('continued')
    """,
    "asyncio": """
        import asyncio
        pool = gossip.aio.connect('shop')
        async def handle(request):
            os.kill(os.getpid(), signal.SIGTERM)
            await pool.wait_for(lambda pool: not pool.servers('stop'))
            pool.map['last'] = b'words'
            return b'done'
        async def main():
            async with pool:
                pool.serve('stop', handle)
                async for _ in pool.map.watch('a'):
                    pass
            print('continued')
        asyncio.run(main())
    """,
}


@pytest.mark.parametrize("kind", SERVERS)
def test_sigterm_finishes_the_handlers_leaves_and_then_kills(host: Host, kind: str) -> None:
    departures, script = pool.events(gossip.MemberLeft), host.script(SERVERS[kind])
    assert pool.call("stop", b"", timeout=DEADLINE).data == b"done"
    assert script.end() == -signal.SIGTERM
    assert_quiet(script.output)
    assert not departures.get(DEADLINE).failed and pool.map["last"] == b"words"


def test_sigterm_during_the_leave_still_reports_lost_writes(host: Host) -> None:
    script = host.script("""
        with pool:
            pool.map['tea'] = b'4'
            pool._worker().at_end.callback(signal.raise_signal, signal.SIGTERM)
    """)
    assert script.end() == -signal.SIGTERM and "writes to the map of 'shop' may be lost" in script.output


def test_sigterm_after_start_prints_nothing(host: Host) -> None:
    script = host.script("""
        import asyncio
        async def main(pool):
            pool.start()
            while True:
                await pool.publish('a', b'')
                signal.raise_signal(signal.SIGTERM)
        asyncio.run(main(gossip.aio.connect('shop')))
    """)
    assert script.end() == -signal.SIGTERM
    assert_quiet(script.output)


def test_an_exit_function_can_use_the_pool(host: Host) -> None:
    host.set(GOSSIP_MAP_FILE="shop.map")
    script = host.script("import atexit; atexit.register(pool.map.put, 'tea', b'4'); len(pool)")
    assert (script.end(), pool.map["tea"]) == (0, b"4")
    assert_quiet(script.output)


def test_the_programs_own_handler_stays(host: Host) -> None:
    code = "signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))\nwith pool: signal.raise_signal(signal.SIGTERM)"
    assert host.script(code).end() == 7


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.parametrize("wait", ["with pool: pass", "next(pool.map.watch('a'))", "pool.call('a', b'', timeout=99)"])
def test_signals_end_a_wait_for_readiness(host: Host, wait: str, number: int) -> None:
    host.set(**never_ready())
    script = host.script(f"print('waiting', pool.local_node.name)\n{wait}")
    script.says("waiting")
    began = monotonic()
    assert script.end(number) == -number and monotonic() < began + PROMPTLY


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_signals_work_despite_a_stuck_handler_and_a_frozen_member(host: Host, number: int) -> None:
    frozen = host.script("with pool: print('ready'); input()")
    frozen.says("ready")
    script = host.script("""
        with pool:
            pool.serve('stuck', lambda _: print('stuck') or threading.Event().wait())
            print('serving')
            sys.stdin.read()
            pool.map['tea'] = b'4'
            pool.call('stuck', b'', timeout=99)
    """)
    script.says("serving")
    freeze(frozen.process.pid)
    script.close_input()
    script.says("stuck")
    began = monotonic()
    assert script.end(number) == -number and monotonic() < began + PROMPTLY
    assert "writes to the map of 'shop' may be lost" in script.output


def test_a_forked_child_gets_its_own_node(host: Host) -> None:
    host.set(GOSSIP_MAP_FILE="shop.map")
    script = host.script("""
        import warnings
        warnings.simplefilter('ignore', DeprecationWarning)
        with pool:
            prices, parent = pool.map, pool.members()[0]
            next(states := prices.watch('tea'))
            if os.fork() == 0:
                assert signal.getsignal(signal.SIGTERM) is signal.SIG_DFL
                assert len(pool.members()) == 2 and pool.local_node != parent and next(prices.watch('tea')) is None
                prices['tea'] = b'4'
                sys.exit()
            assert os.wait()[1] == 0 and next(states) == b'4'
            pool.wait_for(lambda pool: pool.stats().members_left == 1)
    """)
    assert script.end() == 0
    assert_quiet(script.output)


def test_waiting_daemon_threads_end_silently(host: Host) -> None:
    script = host.script("""
        def follow():
            while True:
                for _ in pool.map.watch('a'):
                    following.set()
        following = threading.Event()
        threading.Thread(target=pool.subscribe('a').get, daemon=True).start()
        threading.Thread(target=follow, daemon=True).start()
        following.wait()
    """)
    assert script.end() == 0
    assert_quiet(script.output)

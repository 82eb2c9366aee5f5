"""Forks that skip Python's hooks, as those of uWSGI do."""

import pytest
from rig.pausing import assert_quiet, without_pauses

from connect.hosts import Host, never_ready
from connect.hosts import host as host

FORK = """
        import asyncio, ctypes
        def continue_in_child():
            # A thread that has asked for the interpreter's lock during the fork would hang the child.
            sys.setswitchinterval(1000)
            for thread in threading.enumerate()[1:]:
                thread.join(0.05)
            if ctypes.PyDLL(None).fork():
                sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
"""


@pytest.mark.parametrize("is_ready", [True, False])
def test_every_use_of_the_parents_node_names_the_remedy(host: Host, is_ready: bool) -> None:
    host.set(**{} if is_ready else never_ready())
    script = host.script(f"""{FORK}
        shop = gossip.aio.connect('shop')
        pool.start()
        if {is_ready}:
            pool.members()
        continue_in_child()
        for use in (
            pool.start, pool.__enter__, pool.members, pool.map.copy, pool.events,
            lambda: pool.map.put('a', b''),
            lambda: next(pool.map.watch('a')),
            lambda: pool.publish('a', b''),
            lambda: pool.serve('a', print),
            lambda: pool.call('a', b'', timeout=99),
            lambda: asyncio.run(shop.call('a', b'', timeout=99)),
        ):
            try:
                sys.exit(f'{{use}} has returned {{use()}}')
            except gossip.ForkedError as error:
                assert 'lazy-apps' in str(error)
    """)
    assert script.end() == 0
    assert_quiet(script.output)


def test_a_child_opens_its_own_node_if_the_parent_has_closed_its_own(host: Host) -> None:
    host.set(GOSSIP_MAP_FILE="shop.map")
    script = host.script(f"""{FORK}
        with pool:
            pool.map['tea'] = b'4'
        continue_in_child()
        print(pool.map['tea'])
    """)
    assert (script.end(), without_pauses(script.output)) == (0, "b'4'\n")

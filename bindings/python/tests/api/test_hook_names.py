"""An upgrade must not turn a program's own method into a hook."""

import gossip
import pytest
from gossip import aio
from gossip._pools.hooks import own_hooks

ENABLED_BY_NAME = {
    "allow_tcp_ping", "local_state", "merge_remote_state", "merge_remote_state_from", "notify_alive",
    "notify_broadcast_room", "notify_broadcasts_lost", "notify_conflict", "notify_declared_dead", "notify_entry",
    "notify_healed", "notify_isolated", "notify_join", "notify_leave", "notify_merge", "notify_migrated", "notify_msg",
    "notify_overflow", "notify_ping_complete", "notify_restart", "notify_seeds", "notify_servers", "notify_shutdown",
    "notify_suspect", "notify_update",
}  # fmt: skip
"""This set never grows."""


@pytest.mark.parametrize("base", [gossip.Delegate, aio.Delegate])
def test_no_further_hook_is_enabled_by_its_name(base: type) -> None:
    methods = {name: lambda *_: None for name in dir(base) if not name.startswith("_")}
    delegate = type("Program", (base,), methods)()

    assert own_hooks(delegate, base).keys() == ENABLED_BY_NAME, "a program must ask for a new hook explicitly"

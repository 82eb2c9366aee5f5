"""Refuses programs in which gevent or eventlet has replaced the threads."""

import sys
from typing import Any

__all__ = ["refuse_green_threads"]


def refuse_green_threads() -> None:
    """Raises `RuntimeError` if threads are greenlets. The library's first wait would then block the whole program."""
    gevent: Any = sys.modules.get("gevent.monkey")
    eventlet: Any = sys.modules.get("eventlet.patcher")
    if gevent is not None and gevent.is_module_patched("threading"):
        patch, rest = "gevent", "monkey.patch_all(thread=False)"
    elif eventlet is not None and eventlet.is_monkey_patched("thread"):
        patch, rest = "eventlet", "monkey_patch(thread=False)"
    else:
        return
    raise RuntimeError(
        f"{patch} has replaced the threads of this program, but a node needs real ones; "
        f"create the node in another process, or call {patch}.{rest}"
    )

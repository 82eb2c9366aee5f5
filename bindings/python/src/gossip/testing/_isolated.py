"""Keeps the pools of `connect` in one test apart from all others."""

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from tempfile import TemporaryDirectory

from .._workers.app_settings import ISOLATED, isolated_folders
from .._workers.lazy_worker import close_all

__all__ = ["isolated"]


@contextmanager
def isolated() -> Iterator[None]:
    """In this block, each result of `connect` leads to a new, empty pool on loopback, whatever its settings are.

    That includes pools that were created at import, and child processes that inherit the environment. The map lasts
    until the end of the block. Both ends of the block close the nodes that `connect` has opened in this process.
    """
    with TemporaryDirectory(prefix="gossip-", ignore_cleanup_errors=True) as folder, ExitStack() as stack:
        if (outer := os.environ.get(ISOLATED)) is None:
            stack.callback(os.environ.pop, ISOLATED, None)
        else:
            stack.callback(os.environ.update, {ISOLATED: outer})
        os.environ[ISOLATED] = folder
        isolated_folders.append(folder)
        stack.callback(isolated_folders.remove, folder)
        stack.callback(close_all)
        # Only now, or another thread could open the real pool again.
        close_all()
        yield

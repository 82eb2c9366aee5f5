"""Starts the command `gossip`, which is a part of the compiled module.

It loads that module by its path, because `import gossip` would take longer than most commands do.
"""

import os
import signal
import sys
from importlib.machinery import ExtensionFileLoader, PathFinder

__all__ = ["main"]

MODULE = "gossip._core"


def main() -> None:
    """Runs the command with `sys.argv`, and ends the process with its exit status."""
    # The command releases these signals once it has handlers for them.
    signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGHUP, signal.SIGINT, signal.SIGTERM))
    if (core := sys.modules.get(MODULE)) is None:
        folder = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "gossip")
        spec = PathFinder.find_spec(MODULE, [folder])
        if spec is None or not isinstance(spec.loader, ExtensionFileLoader):
            sys.exit(f"gossip: {folder} has no compiled module for this Python; install the package again")
        core = spec.loader.create_module(spec)
        spec.loader.exec_module(core)
    os._exit(core.run_command(sys.argv[1:], [sys.executable, "-P", os.path.abspath(__file__)]))


if __name__ == "__main__":
    main()

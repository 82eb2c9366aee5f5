"""Holds back signals while `python -m gossip` imports the package, which happens before the command's own code runs."""

import sys
lazy import signal

__all__ = ["hold_signals_for_command"]


def hold_signals_for_command() -> None:
    """Does nothing in any other program. The command releases the signals."""
    # While Python looks for the module of -m, `argv[0]` is "-m".
    if getattr(sys, "argv", [])[:1] == ["-m"] and sys.orig_argv[-len(sys.argv) :][:1] in (["gossip"], ["-mgossip"]):
        signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGHUP, signal.SIGINT, signal.SIGTERM))

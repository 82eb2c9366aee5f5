"""The entry point of the `gossip` command."""

import errno
import os
import signal
import sys
from collections.abc import Sequence

__all__ = ["main"]

UNWRITTEN = (errno.EPIPE, errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EIO, errno.EBADF)
"""Errors of writing to standard output, such as a closed pipe or a full disk."""


def main(argv: Sequence[str] | None = None) -> int:
    """Runs the command with `argv` (default: `sys.argv`) and returns its exit status."""
    is_agent = argv is None and sys.argv[1:2] == ["agent"] and "--check" not in sys.argv
    try:
        if argv is None:
            _prepare_signals(is_agent)
        from ..output.terminal import complain, open_streams
        from ..status import Failure

        open_streams()
        try:
            return _run(argv)
        except Failure as failure:
            complain(str(failure))
            return failure.status
    except KeyboardInterrupt:
        if argv is None:
            _discard_output()
        return 128 + signal.SIGINT
    finally:
        if argv is None:
            # Ctrl-C would now only interrupt the exit, with a traceback.
            signal.signal(signal.SIGINT, signal.SIG_IGN)
        if is_agent:
            # The interpreter's exit would restore the default action of a signal that has a handler.
            signal.signal(signal.SIGHUP, signal.SIG_IGN)


def _prepare_signals(is_agent: bool) -> None:
    """Handles signals until the agent has its own handlers, and releases those that `python -m gossip` holds back."""
    if not is_agent:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
        return
    # It stays pending, because the agent may already have read the files that have changed.
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGHUP])
    # There is nothing to leave yet. Without a handler, the first process of a container would miss the signal.
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    # asyncio would replace Python's own handler with one that only the main thread may call.
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        signal.signal(signal.SIGINT, lambda number, _: os._exit(128 + number))
    from ..daemon.exit_guard import GUARD

    GUARD.start()


def _run(argv: Sequence[str] | None) -> int:
    from ..status import Failure
    from .parser import build, parse

    if (words := sys.argv[1:] if argv is None else list(argv))[:1] == ["__complete"]:
        from .completion import answer

        return answer(build(), words[1:])
    status = 0
    try:
        try:
            arguments = parse(argv)
        except SystemExit:
            # After --help or --version.
            sys.stdout.flush()
            raise
        status = int(arguments.run(arguments))
        sys.stdout.flush()
    except OSError as error:
        is_full = error.errno == errno.EAGAIN and not os.get_blocking(sys.stdout.fileno())
        if error.errno is None or not (error.errno in UNWRITTEN or is_full):
            raise
        _discard_output()
        if error.errno == errno.EPIPE:
            # The reader has closed the pipe, as `head` does.
            return status
        raise Failure(f"the output cannot be written: {os.strerror(error.errno).lower()}") from None
    return status


def _discard_output() -> None:
    """Keeps the interpreter from writing the rest of the buffer at its exit, which could fail or block."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)

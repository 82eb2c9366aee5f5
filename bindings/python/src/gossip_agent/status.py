"""Exit statuses."""

__all__ = [
    "DONE",
    "FAILED",
    "HANDLER_FAILED",
    "INTERRUPTED",
    "IN_DOUBT",
    "NOT_TAKEN",
    "REFUSED",
    "STATUSES",
    "UNREACHABLE",
    "USAGE",
    "Failure",
]

DONE = 0
FAILED = 1
"""The command failed."""
USAGE = 2
"""An option, a file or an environment variable is invalid."""
UNREACHABLE = 3
"""No agent answered."""
REFUSED = 4
"""The agent answered that this is not allowed."""
HANDLER_FAILED, NOT_TAKEN, IN_DOUBT = 5, 6, 7
"""The results of a request without a reply."""
INTERRUPTED = 130
"""Ctrl-C has ended the command."""

STATUSES = {
    DONE: "success; agent: it left gracefully",
    FAILED: "the command failed; doctor: it found a problem",
    USAGE: "invalid option, file or environment variable",
    UNREACHABLE: "no agent responded, or it has stopped; with --app, the workers cannot be joined",
    REFUSED: "the agent denied access",
    HANDLER_FAILED: "request, call: the handler failed",
    NOT_TAKEN: "request, call: not taken, so it is safe to repeat",
    IN_DOUBT: "request, call: in doubt; the handler may have run",
    INTERRUPTED: "Ctrl-C",
}
"""The statuses of all commands, for the manual page."""


class Failure(Exception):
    """An error that ends a command: one line for people, and an exit status for scripts."""

    def __init__(self, text: str, status: int = FAILED) -> None:
        super().__init__(text)
        self.status = status

"""Exit statuses."""

__all__ = [
    "DONE",
    "FAILED",
    "HANDLER_FAILED",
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

STATUSES = """\
exit statuses:
  0    success; agent: it left gracefully
  1    the command failed; doctor: it found a problem
  2    invalid option, file or environment variable
  3    no agent responded, or it has stopped
  4    the agent denied access
  5    request: the handler failed
  6    request: not taken, so it is safe to repeat
  7    request: in doubt; the handler may have run
  130  Ctrl-C
"""


class Failure(Exception):
    """An error that ends a command: one line for people, and an exit status for scripts."""

    def __init__(self, text: str, status: int = FAILED) -> None:
        super().__init__(text)
        self.status = status

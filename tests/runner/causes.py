"""Finds the lines of a job's output that say why it has failed."""

import re

# A failed assertion in pytest, a panic in Rust, a failed run of the campaign or of a program in ctest, and the line after it.
_CAUSE = re.compile(r"(?m)^(?:E   |thread .* panicked at |FAILED \S+: |.* Test +#\d+: .*\*\*\*(?!Skipped)).*(?:\n.+)?")
_LINES_MAX = 4
_CHARACTERS_MAX = 300


def causes(output: str) -> list[str]:
    """If nothing in the output looks like a cause, these are its last lines."""
    lines = "\n".join(_CAUSE.findall(output)).splitlines()[:_LINES_MAX] or output.splitlines()[-_LINES_MAX:]
    return [line[:_CHARACTERS_MAX] for line in lines]

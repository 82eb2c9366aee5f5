"""The surroundings of one trial."""

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import chdir, contextmanager
from pathlib import Path
from unittest.mock import patch

from .compiling import compile_c, link_flags, soname
from .namespaces import SCRATCH, own_network
from .paths import LIBRARY
from .process import Process, supervised, supervised_logs

_programs: dict[tuple[str, tuple[str, ...]], bytes] = {}
_current: list[Sandbox] = []


class Sandbox:
    """A network with only loopback, and the empty folder `SCRATCH`, in which the trial runs."""

    def __init__(self, processes: list[Process]) -> None:
        # All that the trial has started.
        self.processes = processes
        # Other users may be unable to read the checkout.
        self.library = SCRATCH / soname()
        shutil.copyfile(LIBRARY, self.library)

    def build(self, source: Path, *flags: str, name: str = "") -> Path:
        """Puts a program with today's library into `SCRATCH`. It is compiled only for the first trial that needs it."""
        program, key = SCRATCH / (name or source.stem), (source.read_text(), flags)
        if key in _programs:
            program.write_bytes(_programs[key])
        else:
            _programs[key] = compile_c(source, program, *flags, *link_flags(SCRATCH, self.library)).read_bytes()
        program.chmod(0o755)
        return program


@contextmanager
def sandboxed() -> Iterator[Sandbox]:
    """The end of the block kills all instances of `Process` that have started in it."""
    # The developer's own settings of `connect` must not reach the trial.
    variables = {name: value for name, value in os.environ.items() if not name.startswith("GOSSIP_")}
    # It would outrank the run path, so that a program could load another version of the library.
    variables.pop("LD_LIBRARY_PATH", None)
    # Some trials run programs as other users.
    umask = os.umask(0o022)
    with (
        own_network(),
        chdir(SCRATCH),
        patch.dict(os.environ, variables, clear=True),
        patch.object(tempfile, "tempdir", str(SCRATCH)),
        supervised() as processes,
    ):
        _current.append(Sandbox(processes))
        try:
            yield _current[-1]
        finally:
            _current.pop()
            os.umask(umask)


def current_logs() -> str:
    """The last line of output and the log of each process in the sandbox, and its files `*.log`."""
    files = SCRATCH.glob("*.log") if _current else ()
    return supervised_logs() + "".join(f"== {file.name}\n{file.read_text(errors='replace')}" for file in files)

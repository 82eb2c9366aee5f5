"""Keeps the package's imports predictable under `-X lazy_imports=all` (PEP 810)."""

import sys
import types
from contextlib import suppress

__all__ = ["finish_imports"]

_ROOT = __name__.removesuffix("._base.lazy")

_SUBPACKAGES = {(_ROOT, "aio"), (_ROOT, "testing")}
"""They are large, and finish their imports themselves."""


def finish_imports() -> None:
    """Runs the pending imports of the package's loaded modules, if all imports are lazy.

    Otherwise any name could be imported at its first use. That may be in a signal handler, at the exit, or without a
    free file descriptor, where an import can fail or wait for ever. This includes our own `lazy` imports, because
    Python doesn't tell them apart.
    """
    if sys.get_lazy_imports() != "all":
        return
    finished: set[str] = set()
    while owners := [name for name in _loaded_modules() if name not in finished]:
        finished.update(owners)
        for owner in owners:
            module = sys.modules.get(owner)
            for name, value in getattr(module, "__dict__", {}).copy().items():
                if type(value) is types.LazyImportType and (owner, name) not in _SUBPACKAGES:
                    # An adapter may lack its optional package, or the name's own import may have led here. Such a
                    # name is left to its first use, and stops no node.
                    with suppress(ImportError):
                        getattr(module, name)


def _loaded_modules() -> list[str]:
    return [name for name in sys.modules.copy() if name == _ROOT or name.startswith(f"{_ROOT}.")]

"""Lazy imports."""

import sys
import types
from contextlib import suppress
from importlib import import_module
from typing import Any, final

__all__ = ["LazyModule", "finish_imports"]


@final
class LazyModule:
    """Imports a module on first use, which may be `typing.get_type_hints` reading an annotation."""

    def __init__(self, module: str, package: str | None = None) -> None:
        self._module = module
        self._package = package
        self._is_loaded = False

    def __getattr__(self, name: str) -> Any:
        module = import_module(self._module, self._package)
        if not self._is_loaded:
            self._is_loaded = True
            finish_imports(__name__.partition(".")[0])
        return getattr(module, name)


def finish_imports(package: str) -> None:
    """Runs the imports that `-X lazy_imports=all` has put off in the loaded modules of `package` (PEP 810).

    Otherwise a name would be imported at its first use. That may be in a signal handler, at the exit, or without a free
    file descriptor, where an import can fail or wait for ever.
    """
    if sys.version_info >= (3, 15) and sys.get_lazy_imports() == "all":
        finished: set[str] = set()
        while names := [name for name in _loaded_modules(package) if name not in finished]:
            finished.update(names)
            for module in map(sys.modules.get, names):
                for name, value in getattr(module, "__dict__", {}).copy().items():
                    if type(value) is types.LazyImportType:
                        # An adapter may lack its optional package, or the name's own import may have led here. Such a
                        # name is left to its first use, and stops no node.
                        with suppress(ImportError):
                            getattr(module, name)


def _loaded_modules(package: str) -> list[str]:
    return [name for name in sys.modules.copy() if name == package or name.startswith(f"{package}.")]

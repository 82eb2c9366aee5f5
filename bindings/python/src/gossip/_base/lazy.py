"""Lazy imports."""

from importlib import import_module
from typing import Any, final

__all__ = ["LazyModule"]


@final
class LazyModule:
    """Imports a module on first use, which may be `typing.get_type_hints` reading an annotation."""

    def __init__(self, module: str, package: str | None = None) -> None:
        self._module = module
        self._package = package

    def __getattr__(self, name: str) -> Any:
        return getattr(import_module(self._module, self._package), name)

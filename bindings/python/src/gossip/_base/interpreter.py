"""Refuses the import in a subinterpreter.

The compiled part is shared by all interpreters of a process, with the exceptions that it raises. Those of a second
interpreter would not be caught, and the process would abort at its end.
"""

import sys
from importlib import import_module

__all__ = ["refuse_subinterpreter"]


def _is_main() -> bool:
    if sys.version_info >= (3, 12):
        return bool(import_module("_thread")._is_main_interpreter())
    try:
        interpreters = import_module("_xxsubinterpreters")
    except ImportError:
        # Without this module, only an embedding program can create subinterpreters.
        return True
    return int(interpreters.get_current()) == int(interpreters.get_main())


def refuse_subinterpreter() -> None:
    """Raises `ImportError` unless this is the main interpreter."""
    if not _is_main():
        raise ImportError(
            "gossip cannot be imported in a subinterpreter; with mod_wsgi set WSGIApplicationGroup %{GLOBAL}, "
            "which runs the application in the main one"
        )

"""Refuses the import in a subinterpreter.

The compiled part is shared by all interpreters of a process, with the exceptions that it raises. Those of a second
interpreter would not be caught, and the process would abort at its end.
"""

from importlib import import_module

__all__ = ["refuse_subinterpreter"]


def refuse_subinterpreter() -> None:
    """Raises `ImportError` unless this is the main interpreter."""
    if not import_module("_thread")._is_main_interpreter():
        raise ImportError(
            "gossip cannot be imported in a subinterpreter; with mod_wsgi set WSGIApplicationGroup %{GLOBAL}, "
            "which runs the application in the main one"
        )

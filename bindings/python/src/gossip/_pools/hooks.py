"""Inspects and validates a delegate when its pool is registered."""

import inspect
import warnings
from annotationlib import Format
from contextlib import suppress
from functools import cached_property, partialmethod
from types import CodeType, FunctionType
from typing import Any
lazy from difflib import get_close_matches

from .delegate import HOOKS, Delegate

__all__ = ["overridden", "own_hooks"]


def overridden(delegate: object) -> list[str]:
    """Returns the hooks that a delegate overrides. Raises `TypeError` if one is a coroutine function."""
    own = own_hooks(delegate, Delegate)
    for name, hook in own.items():
        if inspect.iscoroutinefunction(hook):
            raise TypeError(
                f"{_named(delegate, name)} is a coroutine function, which only nodes of gossip.aio call; "
                f"derive {type(delegate).__name__} from gossip.Delegate, with plain functions"
            )
    return list(own)


def own_hooks(delegate: object, *bases: type) -> dict[str, Any]:
    """Returns the hooks of a delegate by name, except those that it inherits from the classes in `bases`.

    Raises `TypeError` if the object isn't a delegate, or a hook could never be called.
    """
    if isinstance(delegate, type):
        raise TypeError(f"delegate must be an object, not the class {delegate.__name__}; write {delegate.__name__}()")
    unchanged = [getattr(cls, name) for cls in bases for name in HOOKS]
    own: dict[str, Any] = {}
    for name in HOOKS:
        hook = getattr(delegate, name, None)
        if hook is None or getattr(hook, "__func__", hook) in unchanged:
            continue
        _check_call(_named(delegate, name), name, hook)
        own[name] = hook
    _check_spelling(delegate, own)
    if not own and not isinstance(delegate, bases):
        raise TypeError(f"delegate must be a gossip.Delegate, not {type(delegate).__name__}, which has no hook")
    return own


def _named(delegate: object, hook: str) -> str:
    return f"{type(delegate).__name__}.{hook}"


def _check_call(what: str, name: str, hook: Any) -> None:
    """Raises `TypeError` unless the hook accepts its arguments."""
    if not callable(hook):
        raise TypeError(f"{what} must be a function, not {type(hook).__name__}")
    try:
        # The names in its annotations may exist only for type checkers.
        signature = inspect.signature(hook, annotation_format=Format.STRING)
    except TypeError, ValueError:
        # Some built-in functions have no signature.
        return
    _, *arguments = inspect.signature(getattr(Delegate, name)).parameters
    try:
        signature.bind(*arguments)
    except TypeError:
        raise TypeError(f"{what} must take ({', '.join(['self', *arguments])})") from None


def _check_spelling(delegate: object, own: dict[str, Any]) -> None:
    """Raises `TypeError` for a method whose name looks like a misspelt hook."""
    cls = type(delegate)
    methods = [name for name in dir(cls) if name not in HOOKS and callable(getattr(cls, name, None))]
    # A method that the class itself calls is a helper, whatever its name.
    used = _names_in_code(cls)
    for name in methods:
        if name in used:
            continue
        if (meant := _similar_hook(name, own)) is not None:
            raise TypeError(f"{_named(delegate, name)} is not a hook and is never called; did you mean {meant}?")
        if name.startswith("notify_"):
            known = ", ".join(hook for hook in HOOKS if hook.startswith("notify_"))
            text = f"{_named(delegate, name)} is not a hook and is never called; the hooks are {known}"
            warnings.warn(text, UserWarning, stacklevel=5)


def _names_in_code(cls: type) -> set[str]:
    """Returns the names and texts in the code of a class, including nested and decorated functions."""
    names: set[str] = set()
    pending = [value for base in cls.__mro__ for value in vars(base).values()]
    # By id, because values need not be hashable. The dictionary keeps them alive, so no id is used again.
    seen: dict[int, object] = {}
    while pending:
        value = pending.pop()
        if id(value) in seen:
            continue
        seen[id(value)] = value
        if isinstance(value, CodeType):
            names.update(value.co_names)
            # For `getattr(self, "name")`.
            names.update(constant for constant in value.co_consts if isinstance(constant, str))
            pending += value.co_consts
        elif isinstance(value, FunctionType):
            pending += [value.__code__, vars(value).get("__wrapped__")]
            for cell in value.__closure__ or ():
                with suppress(ValueError):  # the cell is empty
                    pending.append(cell.cell_contents)
        elif isinstance(value, staticmethod | classmethod):
            pending.append(value.__func__)
        elif isinstance(value, property):
            pending += [value.fget, value.fset, value.fdel]
        elif isinstance(value, cached_property | partialmethod):
            pending.append(value.func)
        else:
            pending.append(inspect.getattr_static(value, "__wrapped__", None))
    return names


def _similar_hook(name: str, own: dict[str, Any]) -> str | None:
    """Returns the hook that a method's name resembles, unless the delegate overrides that hook."""
    if name.startswith("_"):
        return None
    missing = [hook for hook in HOOKS if hook not in own]
    if not name.startswith("notify_"):
        return next(iter(get_close_matches(name, missing, 1, 0.9)), None)
    words = {hook.removeprefix("notify_"): hook for hook in missing}
    words |= {word: hook for word, hook in _SYNONYMS.items() if hook in missing}
    given = [word for word in name.split("_")[1:] if word not in _FILLERS]
    for close in get_close_matches("_".join(given), words, 1, 0.75):
        # With further words, such as `notify_update_to_clients`, the name means something else.
        if len(given) <= len(close.split("_")):
            return words[close]
    return None


_FILLERS = ("member", "node", "peer", "user", "on", "new", "received", "event")
"""Words that people add to the name of a hook, as in `notify_member_joined`."""

_SYNONYMS = {"left": "notify_leave", "message": "notify_msg"}
"""Names that people who don't know memberlist tend to use."""

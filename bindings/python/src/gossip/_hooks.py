"""Inspects and validates a delegate when its pool is registered."""

import inspect
import warnings
from typing import Any

from ._delegate import HOOKS, Delegate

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


def own_hooks(delegate: object, *idle: type) -> dict[str, Any]:
    """Returns the hooks of a delegate by name, except those that it inherits from the classes in `idle`.

    Raises `TypeError` if the object isn't a delegate, or a hook could never be called.
    """
    if isinstance(delegate, type):
        raise TypeError(f"delegate must be an object, not the class {delegate.__name__}; write {delegate.__name__}()")
    unchanged = [getattr(cls, name) for cls in idle for name in HOOKS]
    own: dict[str, Any] = {}
    for name in HOOKS:
        hook = getattr(delegate, name, None)
        if hook is None or getattr(hook, "__func__", hook) in unchanged:
            continue
        try:
            _check_call(_named(delegate, name), name, hook)
        except TypeError as error:
            if name not in _LATER:
                raise
            warnings.warn(f"{error}; it is not called as a hook", UserWarning, stacklevel=4)
        else:
            own[name] = hook
    _check_spelling(delegate, own)
    if not own and not isinstance(delegate, idle):
        raise TypeError(f"delegate must be a gossip.Delegate, not {type(delegate).__name__}, which has no hook")
    return own


def _named(delegate: object, hook: str) -> str:
    return f"{type(delegate).__name__}.{hook}"


def _check_call(what: str, name: str, hook: Any) -> None:
    """Raises `TypeError` unless the hook accepts its arguments."""
    if not callable(hook):
        raise TypeError(f"{what} must be a function, not {type(hook).__name__}")
    try:
        signature = inspect.signature(hook)
    except (TypeError, ValueError):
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
    used = {name for base in cls.__mro__ for value in vars(base).values() for name in _names(value)}
    for name in methods:
        if name in used:
            continue
        if (meant := _meant(name, own)) is not None:
            raise TypeError(f"{_named(delegate, name)} is not a hook and is never called; did you mean {meant}?")
        if name.startswith("notify_"):
            known = ", ".join(hook for hook in HOOKS if hook.startswith("notify_"))
            text = f"{_named(delegate, name)} is not a hook and is never called; the hooks are {known}"
            warnings.warn(text, UserWarning, stacklevel=5)


def _names(value: Any) -> tuple[str, ...]:
    code = getattr(getattr(value, "__func__", value), "__code__", None)
    return getattr(code, "co_names", ())


def _meant(name: str, own: dict[str, Any]) -> str | None:
    """Returns the hook that a method's name resembles, unless the delegate overrides that hook."""
    if name.startswith("_"):
        return None
    from difflib import get_close_matches

    missing = [hook for hook in HOOKS if hook not in own and hook not in _LATER]
    if not name.startswith("notify_"):
        return next(iter(get_close_matches(name, missing, 1, 0.9)), None)
    words = {hook.removeprefix("notify_"): hook for hook in missing}
    words |= {word: hook for word, hook in _SYNONYMS.items() if hook in missing}
    # Also `notify_member_joined`.
    said = name.removeprefix("notify_")
    for part in (said, *said.split("_")):
        if close := get_close_matches(part, words, 1, 0.75):
            return words[close[0]]
    return None


_LATER = (
    "notify_broadcasts_lost",
    "notify_broadcast_room",
    "notify_entry",
    "notify_restart",
    "notify_suspect",
    "merge_remote_state_from",
)
"""Hooks that the first release did not have: older programs may have methods of their own with such names."""

_SYNONYMS = {"left": "notify_leave", "message": "notify_msg"}
"""Names that people who don't know memberlist tend to use."""

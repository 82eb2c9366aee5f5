"""Frozen dataclasses with slots, whose methods are compiled on first use.

`dataclasses` writes and compiles six methods for each class. For all classes of this package
that takes as long as the rest of the import, and a program uses few of them.
"""

from collections.abc import Callable
from typing import Any, cast, dataclass_transform
lazy import dataclasses

__all__ = ["record", "with_fields"]


_COMPILED = (
    "__init__",
    "__repr__",
    "__eq__",
    "__hash__",
    "__setattr__",
    "__delattr__",
    "__match_args__",
    "__dataclass_fields__",
    "__dataclass_params__",
    "__replace__",
)
"""The attributes that `dataclasses` adds to a class, except those for pickling."""

_OPERATORS = ("__repr__", "__eq__", "__hash__")
"""Python discards any exception from the look-up of these, even Ctrl-C. So only their call compiles the class."""


class _Pending:
    """A placeholder that compiles the class on first access."""

    def __init__(self, name: str, compile: Callable[[type], None]) -> None:
        self._name = name
        self._compile = compile

    def __get__(self, instance: object | None, owner: type) -> Any:
        # `inspect.signature` binds what it finds in a class to the class itself.
        record = instance if isinstance(instance, type) else owner
        self._compile(record)
        found = vars(record)[self._name]
        return found.__get__(instance, owner) if hasattr(found, "__get__") else found


class _PendingOperator(_Pending):
    """A placeholder that compiles the class when an instance calls it."""

    def __get__(self, instance: object | None, owner: type) -> Any:
        if instance is None:
            return super().__get__(instance, owner)

        def call(*args: object) -> Any:
            return _Pending.__get__(self, instance, owner)(*args)

        return call


@dataclass_transform(frozen_default=True, kw_only_default=True)
def record[T](
    *, kw_only: bool = True, hidden: str | None = None, uncompared: tuple[str, ...] = ()
) -> Callable[[type[T]], type[T]]:
    """Like `dataclass(frozen=True, slots=True)`.

    `repr` omits the field `hidden`, and `==` ignores `uncompared`.
    """

    def decorate(cls: type[T]) -> type[T]:
        body = {name: value for name, value in vars(cls).items() if name not in ("__dict__", "__weakref__")}

        def compile(owner: type) -> None:
            written = dict(body)
            if hidden is not None:
                default = body.get(hidden, dataclasses.MISSING)
                written[hidden] = dataclasses.field(default=default, repr=False)
            for name in uncompared:
                written[name] = dataclasses.field(default=body[name], compare=False)
            # Compiles a copy, because two threads may get here at the same time.
            copy: Any = type(owner.__name__, owner.__bases__, written)
            made = dataclasses.dataclass(frozen=True, slots=True, kw_only=kw_only)(copy)
            for name in _COMPILED:
                setattr(owner, name, vars(made)[name])

        fields = tuple(cls.__annotations__)
        outside = {name: value for name, value in body.items() if name not in fields}
        pending = {name: (_PendingOperator if name in _OPERATORS else _Pending)(name, compile) for name in _COMPILED}
        defaults = {name: body[name] for name in fields if name in body}

        def get_state(self: Any) -> dict[str, Any]:
            return {name: getattr(self, name) for name in fields}

        def set_state(self: Any, state: dict[str, Any]) -> None:
            values = defaults | state
            for name in fields:
                object.__setattr__(self, name, values[name])

        added = {"__slots__": fields, "__getstate__": get_state, "__setstate__": set_state}
        slotted = type(cls.__name__, cls.__bases__, {**outside, **pending, **added})
        return cast("type[T]", slotted)

    return decorate


def with_fields[T](cls: type[T]) -> type[T]:
    """Lets `dataclasses.asdict`, and JSON encoders that use it, read a named tuple."""
    names = ("__dataclass_fields__", "__dataclass_params__")

    def compile(owner: type) -> None:
        twin = dataclasses.make_dataclass(cls.__name__, cls.__annotations__.items(), frozen=True)
        for name in names:
            setattr(owner, name, vars(twin)[name])

    for name in names:
        setattr(cls, name, _Pending(name, compile))
    return cls

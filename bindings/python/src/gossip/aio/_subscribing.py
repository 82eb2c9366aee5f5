"""The result of `subscribe`: a coroutine that also works in `async with`."""

from collections.abc import Coroutine, Generator
from typing import Any

from .._values.publications import Publication, PublicationsLost
from ._subscription import Subscription

__all__ = ["Subscribing", "SubscribingCoroutine"]


type Publications = Subscription[Publication | PublicationsLost]


class Subscribing(Coroutine[Any, Any, Publications]):
    """Await it to get the subscription, or use `async with`, which also closes the subscription."""

    async def __aenter__(self) -> Publications:
        self._entered = await self
        return self._entered

    async def __aexit__(self, *_: object) -> None:
        self._entered.close()


class SubscribingCoroutine(Subscribing):
    """Wraps a native coroutine."""

    def __init__(self, coroutine: Coroutine[Any, Any, Publications]) -> None:
        self._coroutine = coroutine

    def __await__(self) -> Generator[Any, None, Publications]:
        return self._coroutine.__await__()

    def send(self, value: Any, /) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()

    def __getattribute__(self, name: str) -> Any:
        # Programs await a result only if `inspect.iscoroutine` accepts it, and anyio reads a task's `cr_frame`.
        is_native = name == "__class__" or name.startswith("cr_")
        return getattr(self._coroutine, name) if is_native else super().__getattribute__(name)

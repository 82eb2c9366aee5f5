"""The headers of a request or a publication, as its receiver reads them."""

from typing import Any

__all__ = ["Headers"]


class Headers(dict[str, str]):
    """Its names are in lower case, and it also finds them as the caller may have written them."""

    def __missing__(self, name: str) -> str:
        if not super().__contains__(_lower(name)):
            raise KeyError(name)
        return self[_lower(name)]

    def __contains__(self, name: object) -> bool:
        return super().__contains__(name) or super().__contains__(_lower(name))

    def get(self, name: str, default: Any = None, /) -> Any:
        """The value of the header `name`, or `default`."""
        return self[name] if name in self else default

    def __reduce__(self) -> tuple[object, ...]:
        # A process without this package can read the pickle.
        return dict, (dict(self),)


def _lower(name: Any) -> Any:
    return name.lower() if isinstance(name, str) else name

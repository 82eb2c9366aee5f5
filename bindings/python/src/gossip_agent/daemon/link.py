"""The URL of the dashboard, and the read token that opens it."""

from dataclasses import dataclass, field
from urllib.parse import quote

from ..config.settings import Settings
from ..config.tokens import new_token
from ..state import endpoint

__all__ = ["Link", "link_of"]

LOOPBACK_FOR = {"0.0.0.0": "127.0.0.1", "::": "::1"}


@dataclass(frozen=True)
class Link:
    """The way to an agent's dashboard."""

    url: str
    """The URL without the token, for events and logs."""
    token: str | None = field(repr=False)
    is_generated: bool = False

    @property
    def with_token(self) -> str:
        """The URL for the agent's own user."""
        return f"{self.url}?token={quote(self.token, safe='')}" if self.token else self.url


def link_of(settings: Settings, address: tuple[str, int]) -> Link | None:
    """Generates a read token if the dashboard needs one and the settings have none. `None` without a dashboard."""
    if settings.http == "off":
        return None
    host, port = address
    url = f"http://{endpoint((LOOPBACK_FOR.get(host, host), settings.http_port or port))}/"
    if settings.http == "token" and settings.read_token is None:
        return Link(url, new_token(), is_generated=True)
    return Link(url, settings.read_token)

"""The agent's web page and HTTP interface.

`View` collects the node's state on one asyncio loop, `App` responds to requests with it, and
`Server` implements HTTP for untrusted clients.
"""

from .access import Access
from .app import App, Control
from .http import Limits, Server
from .view import View

__all__ = ["Access", "App", "Control", "Limits", "Server", "View"]

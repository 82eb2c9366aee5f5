"""The agent's web page and HTTP interface.

`App` responds to requests with the node's state, and `Server` implements HTTP for untrusted clients.
"""

from .access import Access
from .app import App, Control
from .http import Limits, Server

__all__ = ["Access", "App", "Control", "Limits", "Server"]

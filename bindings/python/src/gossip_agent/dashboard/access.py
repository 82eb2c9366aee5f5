"""Who may read, and who may run commands."""

import base64
import binascii
import ipaddress
from dataclasses import dataclass

from ..config.tokens import is_token
from .http import HttpError, Request

__all__ = ["READ", "Access", "refuse_other_sites"]

READ = ("GET", "HEAD")
BASIC = 'Basic realm="gossip", charset="UTF-8"'
BEARER = 'Bearer realm="gossip"'
WILDCARDS = ("0.0.0.0", "::")
"""In a URL these mean this machine, too."""
MAP_BODY = 2 << 20
"""Bytes of a request with a value of the map, a call or a publication: 1 MiB in base64, and the other fields."""
LONG_COMMANDS = tuple(f"/control/{name}" for name in ("set", "load", "room", "request", "call", "publish"))


@dataclass(frozen=True)
class Access:
    """Access rules.

    `read` is `token`, `local` (loopback), `open` or `off`. Commands need the token,
    and there are none without one. The `read_token` allows only reading. A `trusted`
    client may do both: it could open the control socket.
    """

    read: str = "token"
    token: str | None = None
    trusted: bool = False
    read_token: str | None = None
    asks_for_password: bool = True
    """Whether a browser should ask its user for the token. A user cannot type a generated one."""

    def check_read(self, request: Request) -> None:
        """Raises unless the request may read."""
        if self.trusted or self.read == "open" or _carries(request, self.token, self.read_token, basic=True):
            return
        # Browsers cannot add a header to a link or an event stream. URLs end up in logs, so only this token fits there.
        in_url = request.query.get("token")
        if in_url and self.read_token and is_token(in_url.encode(errors="replace"), self.read_token):
            return
        wrong = "the token is wrong; " if in_url or "authorization" in request.headers else ""
        if self.read == "local":
            # The machine's other addresses don't count: a container's port forwarder may connect from them.
            # A sidecar proxy connects from loopback, but to the pod's address, or with that address as the host.
            host = _host(request)
            is_own_name = host == "localhost" or _is_loopback(host) or host in WILDCARDS
            is_local = _is_loopback(request.peer) and _is_loopback(request.local)
            if not is_local or (not is_own_name and _ip_address(host) is not None):
                raise HttpError(
                    403, f"{wrong}reading without a token is allowed only through loopback; see gossip agent --http"
                )
            # Prevents DNS rebinding.
            if not is_own_name:
                raise HttpError(421, f"{wrong}use a loopback address or localhost in the URL")
            return
        text = "the token is wrong" if wrong else "a token is needed"
        challenge = BASIC if self.asks_for_password and not in_url else BEARER
        raise HttpError(401, text, {"WWW-Authenticate": challenge})

    def check_command(self, request: Request) -> None:
        """Raises unless the request may run commands."""
        if self.trusted:
            return
        if self.token is None:
            raise HttpError(
                403,
                "this agent has no token for commands, and accepts them only on its control socket; "
                "run the command as its user or as root, or start the agent with --token-file",
            )
        if _carries(request, self.read_token, basic=False):
            raise HttpError(403, "this token allows only reading")
        # Basic is not accepted: browsers send it automatically, even for requests from other sites.
        if not _carries(request, self.token, basic=False):
            raise HttpError(401, "the token is missing or wrong", {"WWW-Authenticate": BEARER})

    def body_limit(self, request: Request) -> int:
        """The longest body of a request whose head has arrived, or 0 for the usual limit."""
        is_allowed = self.trusted or _carries(request, self.token, basic=False)
        return MAP_BODY if is_allowed and request.path in LONG_COMMANDS else 0

    def check_doctor(self, request: Request) -> None:
        """Raises unless the request may run the doctor.

        The doctor is a command, but the dashboard may authenticate with Basic: other sites cannot forge its origin.
        """
        if not (_carries(request, self.token, basic=True) and _is_own_page(request)):
            self.check_command(request)

    def is_operator(self, request: Request) -> bool:
        """Whether the client has the control socket or the token: it may run the doctor and read the map's values."""
        return self.trusted or _carries(request, self.token, basic=True)


def _carries(request: Request, *tokens: str | None, basic: bool) -> bool:
    """Whether a request has one of the tokens, as Bearer or, with `basic`, as the password of Basic."""
    scheme, _, credentials = request.headers.get("authorization", "").partition(" ")
    given = credentials.strip().encode("latin-1")
    if basic and scheme.lower() == "basic":
        try:
            given = base64.b64decode(given, validate=True).partition(b":")[2]
        except binascii.Error:
            return False
    elif scheme.lower() != "bearer":
        return False
    return any(token is not None and is_token(given, token) for token in tokens)


def _ip_address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        address = ipaddress.ip_address(text)
    except ValueError:
        return None
    return getattr(address, "ipv4_mapped", None) or address


def _is_loopback(text: str) -> bool:
    address = _ip_address(text)
    return address is not None and address.is_loopback


def refuse_other_sites(request: Request) -> None:
    """Raises if a browser sends the request for a page of another site, unless a user follows a link.

    Such a page cannot read the answer, but it could use up the connections. Browsers send `Sec-Fetch-Site` to loopback
    and over TLS only (https://www.w3.org/TR/fetch-metadata/). Elsewhere, `Origin` identifies requests from scripts.
    """
    site = request.headers.get("sec-fetch-site")
    if site is None:
        is_foreign = request.method in READ and "origin" in request.headers and not _is_own_page(request)
    else:
        is_foreign = site not in ("same-origin", "none")
    is_link = request.headers.get("sec-fetch-dest") == "document" and request.path != "/events"
    if is_foreign and not is_link:
        raise HttpError(403, "requests from pages of other sites are not allowed")


def _is_own_page(request: Request) -> bool:
    """Whether the request's `Origin` is this server."""
    _, colon, origin = request.headers.get("origin", "").partition("://")
    return bool(colon) and origin.lower() == request.headers.get("host", "").lower()


def _host(request: Request) -> str:
    """The name or IP address in the Host field."""
    host = request.headers.get("host", "").lower()
    return host[1 : host.find("]")] if host.startswith("[") else host.partition(":")[0].rstrip(".")

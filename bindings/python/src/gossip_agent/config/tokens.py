"""The tokens of the HTTP interface: read from files and the environment, never from the command line.

People put quotes around a token, or a comment after it, as in a key file. But clients such as Prometheus send a token
file as it is, and `"` and `#` are valid in a token. So the agent accepts a token both with and without them.
"""

import hmac
import os
import re
import secrets

from ..status import USAGE, Failure
from .files import decode, read_secret

__all__ = ["TOKEN_LENGTH", "bare_token", "is_token", "new_token", "parse_token", "read_token", "token_warnings"]

TOKEN_LENGTH = 16
INVISIBLE = str.maketrans("", "", "\ufeff\u200b\u2060")
"""Removes the characters that editors and web pages leave in copied text, and that `str.strip` keeps."""
QUOTED = re.compile(r"""(["'])(.*?)\1\s*(?:#.*)?""")
COMMENT = re.compile(r"(?<=\s)#|(?<==)#")
"""A comment follows a space, or the padding of a generated token."""


def new_token() -> str:
    """A random token that needs no escapes in a URL or a shell."""
    return secrets.token_hex(24)


def read_token(path: str, source: str) -> str:
    """The token of a file. `source` is the option or setting that has named the file."""
    # Any text can be a token, so a path that leads nowhere may be one.
    if not os.path.lexists(path):
        raise Failure(
            f"{source} names no file that user id {os.geteuid()} can find; give it the path of a token file. "
            "Its value is not shown, because it may be the token itself",
            USAGE,
        )
    # Tokens are ASCII; comments may be in any code page.
    return parse_token(decode(read_secret(path, "token file"), "replace"), f"token file {path}")


def parse_token(text: str, where: str) -> str:
    """Checks that a token is valid in an HTTP header. Errors never contain the token."""
    lines = [line.strip() for line in text.translate(INVISIBLE).splitlines() if line.strip()]
    if len(lines) > 1:
        lines = [line for line in lines if not line.startswith("#")]
    if not lines:
        raise Failure(f"{where} contains no token; create one with: gossip keys generate", USAGE)
    token = lines[0] if _fits_header(lines[0]) else bare_token(lines[0])
    if len(lines) > 1 or not _fits_header(token):
        raise Failure(f"{where} must contain only the token: one line of ASCII", USAGE)
    return token


def _fits_header(text: str) -> bool:
    return text.isascii() and text.isprintable()


def bare_token(token: str) -> str:
    """The token without quotes and a comment, unless too little would be left."""
    bare = _stripped(token)
    return bare if len(bare) >= TOKEN_LENGTH else token


def _stripped(token: str) -> str:
    if quoted := QUOTED.fullmatch(token):
        return quoted[2].strip()
    return COMMENT.split(token, maxsplit=1)[0].strip()


def is_token(given: bytes, token: str) -> bool:
    """Whether a client has sent the token, with or without quotes and a comment."""
    bare = bare_token(given.decode("latin-1"))
    return hmac.compare_digest(bare.encode("latin-1"), bare_token(token).encode())


def token_warnings(token: str, name: str) -> list[str]:
    """A warning if the token can be read in two ways."""
    if bare_token(token) != token:
        return [f"the {name} seems to have quotes or a comment; it is accepted with and without them"]
    if _stripped(token) != token:
        return [
            f"the {name} seems to have quotes or a comment; clients must send them too, "
            f"because the rest has fewer than {TOKEN_LENGTH} characters"
        ]
    return []

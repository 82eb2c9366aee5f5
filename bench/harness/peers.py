"""The names of the other libraries, with the versions that are built."""

import os
import re
import shutil
from functools import cache

from .programs import BENCH, C_PEERS, ROOT, run


def locked(file: str, pattern: str) -> str:
    """A version from a go.mod, a Cargo.lock or the Makefile."""
    return str(re.findall(pattern, (BENCH / file).read_text())[0])


def module(folder: str, name: str) -> str:
    """The version of a Go module."""
    return locked(f"go/{folder}/go.mod", rf"{name} v(\S+)")


def crate(folder: str, name: str) -> str:
    """The version of a crate."""
    return locked(f"peers/{folder}/Cargo.lock", rf'name = "{name}"\nversion = "(.+)"')


GO = f"Go memberlist {module('memberlist', 'hashicorp/memberlist')}"
FOCA = f"foca {crate('foca', 'foca')}"
AL8N = f"al8n memberlist {crate('al8n', 'memberlist')}"
"""memberlist's port to Rust, with a wire format of its own."""
CHITCHAT = f"chitchat {crate('chitchat', 'chitchat')}"
FORMER_COMMIT = os.environ.get("BENCH_FORMER", "").strip()
if FORMER_COMMIT == "release":
    FORMER_COMMIT = locked("../Makefile", r"(?m)^RELEASE \?= (\S+)")
FORMER = f"this library at {FORMER_COMMIT}"
OWN = ("gossip", FORMER) if FORMER_COMMIT else ("gossip",)
"""The versions of this library that take turns in the cases of broadcasts and of the map."""


def former_of(own: str) -> str:
    """The name of a contender of this library when it runs with the former commit."""
    return FORMER if own == "gossip" else f"{own} at {FORMER_COMMIT}"


def installed(title: str, peer: str) -> str:
    """The name of a peer in bench/c, with the version of its installed library."""
    if not shutil.which("pkg-config"):
        return title
    return f"{title} {run(['pkg-config', '--modversion', C_PEERS[peer][0]], ROOT).stdout}".strip()


@cache
def erlang() -> str:
    """The name of the installed Erlang."""
    if not shutil.which("erl"):
        return "Erlang"
    release = run(["erl", "-noshell", "-eval", "io:put_chars(erlang:system_info(otp_release)), halt()."], ROOT)
    return f"Erlang {release.stdout.strip()}"

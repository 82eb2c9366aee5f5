"""Tells programs whether to encrypt, and checks what they report. bench/c/encryption.h is their side."""

import atexit
import base64
import os
import shutil
import tempfile
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from .programs import Broken, check_wanted, last_line, run
from .runs import Command

OWN_CIPHER = "AES-256-GCM"
KEYED = "this library, encrypted"
"""The name of this library as a contender with a key."""


@cache
def secrets() -> Path:
    """A private folder with `pool.key`, which lasts until this process ends."""
    folder = Path(tempfile.mkdtemp(prefix="gossip-bench-"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    (folder / "pool.key").touch(0o600)
    (folder / "pool.key").write_bytes(base64.b64encode(os.urandom(32)) + b"\n")
    return folder


@cache
def certificate() -> tuple[Path, Path]:
    """A broker's certificate and its key. Clients find the certificate in `secrets`."""
    check_wanted("openssl", "openssl")
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -out server.crt -keyout server.key"
    created = run([*request.split(), "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"], secrets())
    if created.returncode != 0:
        raise Broken(f"openssl has created no certificate: {last_line(created.stderr)}")
    return secrets() / "server.crt", secrets() / "server.key"


@dataclass
class Wire:
    """How the processes of one contender talk to each other."""

    is_encrypted: bool = False
    ciphers: set[str] = field(default_factory=set)
    """Those that its processes have reported."""

    def command(self, program: Command) -> Command:
        """The command that runs a program in this way, whatever the user's variables are."""
        return ["env", f"BENCH_SECRETS={secrets() if self.is_encrypted else ''}", *program]

    def check(self, cipher: str) -> None:
        """Records the cipher that a process has reported. Raises `Broken` if it contradicts the name of the row."""
        if cipher and not self.is_encrypted:
            raise Broken(f"it encrypts with {cipher}, but its row is unencrypted")
        if self.is_encrypted and not cipher:
            raise Broken("it does not encrypt, but its row says so")
        self.ciphers.add(cipher)

    def cipher(self) -> str:
        """What its processes have used; empty without encryption."""
        return " or ".join(sorted(self.ciphers))

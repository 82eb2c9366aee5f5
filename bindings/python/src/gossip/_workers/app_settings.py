"""Turns the arguments of `connect` into configurations. The core has the defaults, and reads the variables."""

import logging
import os
from base64 import b64encode
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any
lazy from difflib import get_close_matches
lazy from hashlib import sha256

from .. import _core
from .._base.log_records import get_logger, log
from .._process.node_logs import print_warnings
from .._values.config import CONFIG_KEYS, POOL_KEYS, Config, Key, PoolConfig

__all__ = [
    "ISOLATED",
    "as_given_now",
    "as_texts",
    "isolated_folder",
    "isolated_folders",
    "logger",
    "resolve",
    "resolve_with",
]

ISOLATED = "GOSSIP_TEST_ISOLATED"
"""The variable that names the folder of `gossip.testing.isolated`."""

isolated_folders: list[str] = []
"""The folders of the open blocks in this process, because a test may clear the environment."""

_inherited_folder = os.environ.get(ISOLATED)

ISOLATED_PORT = 17946
"""Away from the ports of a development server, which may listen on every address, and below the ephemeral ports."""

LEAVE_TIMEOUT = 3.5
"""Seconds. With the second that a shutdown gives to handlers, a process stops within 5 s."""

logger = get_logger("gossip.connect")
print_warnings(logger)

_KEYS = {key.name: key for key in [*POOL_KEYS, *CONFIG_KEYS, Key("preset", "text", "", "", "lan")]}

_DEPLOYMENT = "seeds keys key_file min_hosts min_members worker_ports advertise_addr cidrs_allowed".split()
"""The settings that an isolated test ignores."""


def as_given_now(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Omits `None`, and makes paths absolute, because the program may change its directory before the node opens."""
    given = {name: value for name, value in settings.items() if value is not None}
    for name in ("key_file", "map_file"):
        path: Any = given.get(name)
        if isinstance(path, os.PathLike) or isinstance(path, str) and path.strip():
            given[name] = str(Path(path).absolute())
    return given


def as_texts(settings: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Formats the settings for the core. Raises `TypeError` for an unknown name or a wrong type."""
    texts = []
    for name, value in settings.items():
        if name in ("meta", "leave_timeout"):
            continue
        if name == "keys":
            texts.append((name, value if isinstance(value, str) else _in_base64(value)))
            continue
        if (key := _KEYS.get(name)) is None:
            raise TypeError(f"unknown setting {name!r}; {_advice(name)}")
        given: Any = os.fspath(value) if isinstance(value, os.PathLike) else value
        text = given if key.kind == "list" and isinstance(given, str) else key.to_text(given)
        texts.append((f"{name}_ms" if key.kind == "duration" else name, text))
    return texts


def isolated_folder() -> str | None:
    """The folder of the innermost block of `gossip.testing.isolated`, in this process or else in a parent."""
    return next(reversed(isolated_folders), None) or os.environ.get(ISOLATED) or _inherited_folder


def resolve(app: str, settings: Mapping[str, Any]) -> tuple[Config, PoolConfig]:
    """Adds the defaults and the environment, and warns of misspelt variables."""
    variables = list(os.environb.items())
    if folder := isolated_folder():
        settings, variables = _isolated(app, settings, folder), []
    return resolve_with(app, settings, variables)


def resolve_with(
    app: str, settings: Mapping[str, Any], variables: list[tuple[bytes, bytes]]
) -> tuple[Config, PoolConfig]:
    """Like `resolve`, with these variables instead of the environment."""
    node, pool, keys, warnings = _core.connect_settings(app, as_texts(settings), variables)
    for warning in warnings:
        log(logger, logging.WARNING, "a variable is ignored", warning)
    return (
        Config(**_values(node), leave_timeout=settings.get("leave_timeout", LEAVE_TIMEOUT)),
        PoolConfig.lan(1, **_values(pool), keys=keys, meta=settings.get("meta", b"")),
    )


def _in_base64(keys: Sequence[bytes]) -> str:
    return b",".join(map(b64encode, PoolConfig.lan(1, keys=keys).keys)).decode()


def _values(texts: list[tuple[str, str]]) -> dict[str, Any]:
    return {name: text if _KEYS[name].kind in ("text", "list") else _KEYS[name].from_text(text) for name, text in texts}


def _advice(name: str) -> str:
    similar = get_close_matches(name, [*_KEYS, "keys", "leave_timeout"], 1)
    return f"did you mean {similar[0]!r}?" if similar else "see the fields of Config and PoolConfig"


def _isolated(app: str, settings: Mapping[str, Any], folder: str) -> dict[str, Any]:
    """Gives each application of a test its own loopback address, label and map file."""
    digest = sha256(os.fsencode(f"{folder}/{app}")).digest()[:8]
    return {
        **{name: value for name, value in settings.items() if name not in _DEPLOYMENT},
        "bind_addr": "127.{}.{}.{}".format(*(1 + byte % 254 for byte in digest)),
        "bind_port": ISOLATED_PORT,
        "label": digest.hex(),
        **({} if settings.get("map_size") == 0 else {"map_file": os.path.join(folder, digest.hex())}),
    }

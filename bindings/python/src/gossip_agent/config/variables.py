"""Finds the environment variables that seem meant for the agent, but have no effect."""

import re
from collections.abc import Collection, Mapping

from ..binding import CONFIG_KEYS, POOL_KEYS, connect_warnings
from .hints import meant_by

__all__ = ["ignored_variables"]

PREFIX = "GOSSIP_"
NAME = re.compile(r"[\s\ufeff]*(gossip_[\w.-]*)", re.IGNORECASE)
VALUE_IN_NAME = "write NAME=VALUE"
"""The end of the core's warning about a line such as `GOSSIP_KEY: c2VjcmV0=`, which puts the value into the name."""
OF_OTHER_TOOLS = re.compile(r"GOSSIP_(AGENT|(TEST|SIM)_\w+)")
"""The commands and the tests read these."""
OF_KUBERNETES = re.compile(r"\w+_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)")
"""A pod gets these, and `NAME_PORT`, for each service of its namespace, such as `gossip` or `gossip-agent`."""
OTHER_NAMES = {
    "key": "keys secret secret_key encrypt encrypt_key encryption_key keyring",
    "key_file": "key_path keyring_file",
    "bind": "bind_addr bind_address bind_port port addr address host listen",
    "advertise": "advertise_addr advertise_address advertise_port",
    "config": "config_file config_path",
    "control": "control_socket socket",
    "log_level": "log",
}
MEANINGS = {other: name for name, others in OTHER_NAMES.items() for other in others.split()}


def ignored_variables(environ: Mapping[str, str], known: Collection[str], need_app: Collection[str]) -> list[str]:
    """A warning for each one. It never contains the value, which may be a key."""
    warnings = [
        f"the variable {name} is ignored without --app; {_option(name)}" for name in need_app if name in environ
    ]
    for name, value in sorted(environ.items()):
        found = NAME.match(name)
        if not found or name in known or OF_OTHER_TOOLS.fullmatch(name) or _is_of_kubernetes(name, value):
            continue
        if of_core := [line for line in connect_warnings(name) if line.endswith(VALUE_IN_NAME)]:
            warnings += of_core
            continue
        if found[1] == name:
            hint = _hint(name, known)
        else:
            hint = "remove the spaces or other characters around its name, and write NAME=VALUE"
        warnings.append(f"the variable {found[1]} is ignored; {hint}")
    return warnings


def _is_of_kubernetes(name: str, value: str) -> bool:
    is_link = name.endswith("_PORT") and value.startswith(("tcp://", "udp://", "sctp://"))
    return is_link or OF_KUBERNETES.fullmatch(name) is not None


def _word(name: str) -> str:
    return name[len(PREFIX) :].lower()


def _hint(name: str, known: Collection[str]) -> str:
    word, words = _word(name), list(map(_word, known))
    if meant := word if word in words else meant_by(word, [*words, *MEANINGS]):
        return f"did you mean {PREFIX}{MEANINGS.get(meant, meant).upper()}?"
    return _option(name)


def _option(name: str) -> str:
    word = _word(name)
    if meant := meant_by(word, [key.name for key in CONFIG_KEYS]):
        return f"use --set {meant}=VALUE"
    if meant := meant_by(word, ["preset", *(key.name for key in POOL_KEYS)]):
        return f"use --pool ID,{meant}=VALUE"
    return "see gossip agent --help for the variables and options"

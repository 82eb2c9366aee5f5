"""The agent's settings. In order of priority: command line, environment, configuration file, defaults."""

import argparse
import os
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from gossip import Config, GossipError, PoolConfig

from ..binding import CONFIG_KEYS, POOL_KEYS, Key, app_configs, parse_amount, parse_word
from ..status import USAGE, Failure
from .files import access_warnings, group_warnings, resolve_path
from .hints import meant_by
from .keys import keys_of_variable, read_keys, shared_keys
from .tokens import TOKEN_LENGTH, bare_token, parse_token, read_token, token_warnings
from .toml import read_toml
from .values import LOG_LEVELS, SEPARATORS, blank, duration, log_level, value_of
from .variables import ignored_variables
from .volumes import real_path

__all__ = ["ACCESS", "ENVIRONMENT", "MESSAGE_TEXT", "Settings", "duration", "given", "load", "one_pool"]

ACCESS = ("token", "local", "open", "off")
"""Who may read over HTTP on the gossip port."""

MESSAGE_TEXT = ("auto", "always", "never")
"""When the output shows the start of each message. Messages may contain secrets, and logs are kept."""

OF_WORKERS = {
    "GOSSIP_WORKER_PORTS": "with --app: the ports of a host's workers",
    "GOSSIP_MAP_FILE": "with --app: the file in which they save the map",
    "GOSSIP_MIN_HOSTS": "with --app: the number of hosts whose maps a worker needs",
}

ENVIRONMENT = {
    "GOSSIP_CONFIG": "the configuration file",
    "GOSSIP_NAME": "the node's name",
    "GOSSIP_BIND": "the address to listen on",
    "GOSSIP_ADVERTISE": "the address at which other members reach this node",
    "GOSSIP_SEEDS": "seeds of all pools, separated by commas or line breaks",
    "GOSSIP_META": "metadata in all pools",
    "GOSSIP_KEY": "keys of all pools in base64, separated by commas, the primary key first",
    "GOSSIP_KEY_FILE": "a file with these keys",
    "GOSSIP_ALLOW_UNENCRYPTED": "true lets pools without a key talk to other hosts",
    "GOSSIP_HTTP": "who may read over HTTP on the gossip port",
    "GOSSIP_TOKEN": "token that allows reading and commands over HTTP",
    "GOSSIP_TOKEN_FILE": "a file with this token",
    "GOSSIP_READ_TOKEN": "token that allows only reading over HTTP (default: a random one)",
    "GOSSIP_READ_TOKEN_FILE": "a file with this token",
    "GOSSIP_CONTROL": "the control socket",
    "GOSSIP_LOG_LEVEL": "the lowest log level to print",
    "GOSSIP_MESSAGE_TEXT": "when to print the start of each message",
    "GOSSIP_READY_TIMEOUT": "how long an agent that finds no other node waits until it is ready",
    **OF_WORKERS,
}

PRESETS = {"lan": PoolConfig.lan, "wan": PoolConfig.wan, "local": PoolConfig.local}
# The agent has a `log_level` of its own, which covers its node.
NODE_KEYS = {key.name: key for key in CONFIG_KEYS if key.name != "log_level"}
NODE_KEYS["leave_timeout"] = Key("leave_timeout", "duration", "", "", "5000")
KEYS_OF_POOLS = {key.name: key for key in POOL_KEYS if key.name != "key_file"}
MORE_OF_POOLS = ("id", "preset", "seeds", "key_file")
AGENT_KEYS = (
    "http",
    "http_port",
    "token_file",
    "read_token_file",
    "control",
    "json",
    "log_level",
    "message_text",
    "ready_timeout",
)
TABLES: dict[str, Collection[str]] = {
    "[node]": NODE_KEYS,
    "[agent]": AGENT_KEYS,
    "[[pool]]": (*KEYS_OF_POOLS, *MORE_OF_POOLS),
}
READY_TIMEOUT = 30.0
READY_LONGEST = 86400.0
"""The longest wait of a pool."""
KEYS_IN = ("GOSSIP_KEY", "GOSSIP_KEY_FILE")
UNUSED = ("packet_queue", "query_timeout")
"""The agent has no packet receiver, and its pools ask it no questions."""


@dataclass(frozen=True)
class Settings:
    """All settings of an agent."""

    config: Config
    pools: tuple[PoolConfig, ...]
    http: str = "token"
    token: str | None = None
    control: str | None = None
    json: bool = False
    log_level: str = "warning"
    key_files: Mapping[int, str] = field(default_factory=dict)
    """The key file of each pool that has one."""
    read_token: str | None = None
    token_files: tuple[str, ...] = ()
    ready_timeout: float = READY_TIMEOUT
    message_text: str = "auto"
    http_port: int | None = None
    """A further port for HTTP alone. A worker's gossip port changes with each start."""
    ignored: tuple[str, ...] = ()
    """Warnings about settings that have no effect."""

    @property
    def warnings(self) -> list[str]:
        """Warnings about settings that are valid but probably unintended."""
        found = [*self.ignored, *shared_keys((pool, pool.keys) for pool in self.pools)]
        for path in dict.fromkeys(self.key_files.values()):
            found += access_warnings(path, "key file")
        for path in self.token_files:
            found += access_warnings(path, "token file") + group_warnings(path, "token file")
        for name, token in (("token", self.token), ("read token", self.read_token)):
            found += token_warnings(token or "", name)
        return found

    def needs_restart_for(self, new: "Settings") -> list[str]:
        """The names of the settings that differ and that a reload cannot apply."""

        def changed(before: object, after: object, names: Iterable[str]) -> list[str]:
            return [name for name in names if getattr(before, name) != getattr(after, name)]

        found = changed(self, new, (name.removesuffix("_file") for name in AGENT_KEYS))
        found += changed(self.config, new.config, NODE_KEYS)
        before, after = ({pool.id: pool for pool in each.pools} for each in (self, new))
        found += [f"pool {id}" for id in sorted(before.keys() ^ after.keys())]
        fixed = [name for name in KEYS_OF_POOLS if name not in ("keys", "meta", "seeds")]
        for id in sorted(before.keys() & after.keys()):
            found += [f"{name} of pool {id}" for name in changed(before[id], after[id], fixed)]
        return found


def given(option: str | None, variable: str, environ: Mapping[str, str], flag: str = "") -> str | None:
    """A setting from the command line, or else from the environment. A blank value raises `Failure`."""
    value, name = (environ.get(variable), variable) if option is None else (option, flag or _flag(variable))
    if value is not None and not (value := value.strip()):
        raise Failure(f"{name} is blank; give it a value, or leave it out", USAGE)
    if value and option is None and variable.endswith(("_FILE", "_CONFIG")):
        _check_path(value, variable)
    return value


def _check_path(path: str, variable: str) -> None:
    """A shell removes comments and quotes from an environment file, but other readers don't."""
    if any(word.startswith("#") for word in path.split()):
        text = "has a comment, which systemd and docker --env-file keep as a part of the path"
        raise Failure(f"{variable} {text}; move the comment to a line of its own", USAGE)
    if {path[0], path[-1]} & {'"', "'"}:
        text = "has quotes, which docker --env-file keeps as a part of the path"
        raise Failure(f"{variable} {text}; remove the quotes", USAGE)


def _flag(variable: str) -> str:
    return "--" + variable.removeprefix("GOSSIP_").lower().replace("_", "-")


def load(arguments: argparse.Namespace, environ: Mapping[str, str]) -> Settings:
    """Merges the sources. A `Failure` names the invalid setting and its source."""
    path = given(arguments.config, "GOSSIP_CONFIG", environ)
    table = read_file(path) if path else {}
    node = _values(table.get("node", {}), NODE_KEYS, (), f"[node] of {path}")
    pools = _file_pools(table.get("pool", []), path)
    agent = _agent(table.get("agent", {}), path)

    if app := given(arguments.app, "", {}, "--app"):
        _drop_overridden([node, *pools.values()], environ)
    _flags_of_node(node, arguments, environ)
    flags = [_pool_flag(text, "--pool") for text in arguments.pool]
    _put_pools(pools, flags, arguments, environ)
    named = dict.fromkeys(name for values in (node, *pools.values()) for name in values if name in UNUSED)
    ignored = [f"{name} has no effect in the agent; leave it out" for name in named]
    ignored += ignored_variables(environ, ENVIRONMENT, () if app else OF_WORKERS)
    for name in ("http", "control", "log_level", "message_text"):
        if value := given(getattr(arguments, name), f"GOSSIP_{name.upper()}", environ):
            agent[name] = value
    if arguments.http_port is not None:
        agent["http_port"] = _port(arguments.http_port, "--http-port")
    agent["json"] = arguments.json or agent.get("json", False)
    token, token_file = _token("token", agent, arguments, environ)
    reader, reader_file = _token("read_token", agent, arguments, environ)
    if text := given(arguments.ready_timeout, "GOSSIP_READY_TIMEOUT", environ):
        source = "--ready-timeout" if arguments.ready_timeout else "GOSSIP_READY_TIMEOUT"
        agent["ready_timeout"] = duration(text, source)
        # Like every option, --pool overrides the environment.
        kept = [values["id"] for values in flags if "ready_timeout" in values and not arguments.ready_timeout]
        for id, values in sorted(pools.items()):
            if id not in kept and values.pop("ready_timeout", None):
                ignored.append(f"ready_timeout of pool {id} has no effect, because {source} overrides it")
    if (app or node.get("worker_ports")) and "ready_timeout" in agent:
        # Only this setting makes a worker give up its seeds.
        for values in pools.values():
            values.setdefault("ready_timeout", min(agent["ready_timeout"], READY_LONGEST))
    if (ready_timeout := agent.pop("ready_timeout", READY_TIMEOUT)) > READY_LONGEST:
        ignored.append("the agent's ready_timeout is limited to 24 h; to wait without a limit, set min_members")
    return replace(
        _checked(node, pools, agent, token, reader, app),
        ready_timeout=ready_timeout,
        ignored=tuple(ignored),
        token_files=tuple(path for path in (token_file, reader_file) if path),
    )


def _drop_overridden(tables: Iterable[dict[str, Any]], environ: Mapping[str, str]) -> None:
    """`connect` prefers its arguments to its variables, but the agent prefers variables to its file."""
    for values in tables:
        for variable in OF_WORKERS:
            if environ.get(variable, "").strip():
                values.pop(variable.removeprefix("GOSSIP_").lower(), None)


def one_pool(text: str, key_file: str | None, environ: Mapping[str, str]) -> PoolConfig:
    """A pool without seeds, from an `--as` argument and the agent's usual sources of keys."""
    pools: dict[int, dict[str, Any]] = {}
    arguments = argparse.Namespace(key_file=key_file, seed=[], meta=None, allow_unencrypted=False)
    variables = {name: environ[name] for name in (*KEYS_IN, "GOSSIP_ALLOW_UNENCRYPTED") if name in environ}
    _put_pools(pools, [_pool_flag(text, "--as")], arguments, variables)
    [values] = pools.values()
    return _pool(values).replace(seeds=(), map_file="")


def read_file(path: str) -> dict[str, Any]:
    """The tables of a configuration file."""
    table = read_toml(path)
    for name in table:
        if name not in ("node", "pool", "agent"):
            raise _unknown(name, ("node", "pool", "agent"), f"configuration file {path}", TABLES)
    return table


def _file_pools(tables: Any, path: str | None) -> dict[int, dict[str, Any]]:
    if not isinstance(tables, list):
        raise Failure(f"pool of {path} is a single table; write [[pool]] before each pool", USAGE)
    pools: dict[int, dict[str, Any]] = {}
    for number, table in enumerate(tables, 1):
        where = f"[[pool]] {number} of {path}"
        if isinstance(table, dict) and ("keys" in table or "key" in table):
            raise Failure(f"{where} contains keys; put them in a separate file and set key_file", USAGE)
        values = _values(table, KEYS_OF_POOLS, MORE_OF_POOLS, where)
        id = values.get("id")
        if isinstance(id, str):
            id = values["id"] = parse_amount(id, "")
        if not isinstance(id, int) or isinstance(id, bool):
            raise Failure(f"{where} needs an id from 0 to 255", USAGE)
        if id in pools:
            raise Failure(f"{where} has id {id}, which is already in use", USAGE)
        if isinstance(file := values.get("map_file"), str):
            if "\0" in file:
                raise Failure(f"map_file of {where} is {file!r}, must not contain a NUL character", USAGE)
            # Never from the working directory: a backup of that name would be restored and overwritten.
            file = os.path.expanduser(file.strip())
            values["map_file"] = file and os.path.join(os.path.dirname(path or ""), file)
        for name in ("key_file", "dns_config_path"):
            if not isinstance(values.get(name, ""), str):
                raise Failure(f"{name} of {where} is {values[name]!r}, must be text", USAGE)
            if path and values.get(name):
                values[name] = resolve_path(values[name], path)
        pools[id] = values
    return pools


def _values(table: Any, keys: Mapping[str, Key], more: Iterable[str], where: str) -> dict[str, Any]:
    """Converts the values of a TOML table for the configuration classes."""
    if not isinstance(table, dict):
        raise Failure(f"{where} is {type(table).__name__}, must be a table", USAGE)
    values = {}
    for name, value in table.items():
        if name in more:
            pass
        elif name in keys:
            value = value_of(keys[name], value, where) if isinstance(value, str) else value
            if isinstance(value, list) and ("" in value or SEPARATORS.fullmatch("".join(map(str, value)))):
                raise blank(f"an item in {name}", where)
        else:
            raise _unknown(name, [*keys, *more], where, TABLES)
        values[name] = value
    return values


def _unknown(name: str, known: Collection[str], where: str, elsewhere: Mapping[str, Collection[str]]) -> Failure:
    """The error for an unknown setting. `elsewhere` has the settings that belong in other places."""
    if places := " or ".join(place for place, names in elsewhere.items() if name in names):
        hint = f"; move it to {places}"
    elif meant := meant_by(name, known):
        hint = f"; did you mean {meant!r}?"
    else:
        found = ((meant_by(name, names), place) for place, names in elsewhere.items())
        hint = next((f"; did you mean {meant!r} in {place}?" for meant, place in found if meant), "")
    return Failure(f"{where} has no setting {name!r}{hint}", USAGE)


def _agent(table: Any, path: str | None) -> dict[str, Any]:
    agent = _values(table, {}, AGENT_KEYS, f"[agent] of {path}")
    for name, value in agent.items():
        if name == "ready_timeout":
            agent[name] = duration(str(value), f"{name} in [agent] of {path}")
            continue
        if name == "http_port":
            agent[name] = _port(str(value), f"{name} in [agent] of {path}")
            continue
        kind, expected = (bool, "true or false, without quotes") if name == "json" else (str, "text in quotes")
        if not isinstance(value, kind):
            raise Failure(f"{name} in [agent] of {path} is {value!r}, must be {expected}", USAGE)
        if isinstance(value, str) and not value.strip():
            raise blank(name, f"[agent] of {path}")
        if name == "control" and "\0" in str(value):
            raise Failure(f"control in [agent] of {path} contains a NUL character", USAGE)
    for name in ("token_file", "read_token_file"):
        if path and name in agent:
            agent[name] = resolve_path(agent[name], path)
    return agent


def _port(text: str, what: str) -> int:
    if (port := parse_amount(text, "")) is None or not 0 < port <= 65535:
        raise Failure(f"{what} is {text!r}, must be a port from 1 to 65535", USAGE)
    return port


def _flags_of_node(node: dict[str, Any], arguments: argparse.Namespace, environ: Mapping[str, str]) -> None:
    if name := given(arguments.name, "GOSSIP_NAME", environ):
        node["name"] = name
    if bind := given(arguments.bind, "GOSSIP_BIND", environ):
        host, port = _hosts_port(bind, "--bind" if arguments.bind else "GOSSIP_BIND")
        node.pop("bind_addr", None)
        if host:
            node["bind_addr"] = host.split(",")
        node["bind_port"] = 7946 if port is None else port
    if advertise := given(arguments.advertise, "GOSSIP_ADVERTISE", environ):
        node["advertise_addr"], port = _host_port(
            advertise, "--advertise" if arguments.advertise else "GOSSIP_ADVERTISE"
        )
        node["advertise_port"] = port or 0
    for text in arguments.set:
        key, equals, value = text.partition("=")
        if not equals:
            raise Failure(f"--set is {text!r}, must be KEY=VALUE", USAGE)
        if key not in NODE_KEYS:
            raise _unknown(key, NODE_KEYS, "--set", {"--pool": (*KEYS_OF_POOLS, "preset", "key_file")})
        node[key] = value_of(NODE_KEYS[key], value, "--set")


def _hosts_port(text: str, what: str) -> tuple[str, int | None]:
    """Addresses separated by commas, and their common port. Brackets may enclose one address or several."""
    found = [_host_port(item.strip(), what) for item in re.split(r",(?![^\[]*\])", text)]
    if len(ports := {port for _, port in found if port is not None}) > 1:
        raise Failure(f"{what} is {text!r}, must have the same port for all addresses", USAGE)
    return ",".join(host for host, _ in found), next(iter(ports), None)


def _host_port(text: str, what: str) -> tuple[str, int | None]:
    host, colon, port = text.rpartition(":")
    if not colon or port.endswith("]") or (":" in host and not host.endswith("]")):
        host, colon = text, ""
    host = host.removeprefix("[").removesuffix("]")
    if "[" in host or "]" in host or (colon and not (re.fullmatch("[0-9]{1,20}", port) and int(port) <= 65535)):
        raise Failure(f"{what} is {text!r}, must be ADDRESS, :PORT or ADDRESS:PORT with a port from 0 to 65535", USAGE)
    return host, int(port) if colon else None


def _pool_flag(text: str, flag: str) -> dict[str, Any]:
    """Parses `ID,KEY=VALUE,...`. `seed` and other list settings can be repeated."""
    first, *parts = text.split(",")
    if (id := parse_amount(first, "")) is None:
        raise Failure(f"{flag} is {text!r}, must begin with an id from 0 to 255", USAGE)
    values: dict[str, Any] = {"id": id}
    for part in parts:
        name, equals, value = part.partition("=")
        if not equals:
            raise Failure(f"{flag} {text!r} has {part!r}, must be KEY=VALUE", USAGE)
        if name == "seed":
            values.setdefault("seeds", []).append(value)
        elif name in ("preset", "key_file", "map_file"):
            if not value.strip():
                raise blank(name, f"{flag} {text!r}")
            values[name] = value.strip()
        elif name not in KEYS_OF_POOLS:
            raise _unknown(
                name,
                [*KEYS_OF_POOLS, "seed", "preset", "key_file"],
                f"{flag} {text!r}",
                {"--set": NODE_KEYS} if flag == "--pool" else {},
            )
        elif KEYS_OF_POOLS[name].kind == "list":
            values.setdefault(name, []).extend(value_of(KEYS_OF_POOLS[name], value, f"{flag} {text!r}"))
        else:
            values[name] = value_of(KEYS_OF_POOLS[name], value, f"{flag} {text!r}")
    return values


def _put_pools(
    pools: dict[int, dict[str, Any]],
    flags: list[dict[str, Any]],
    arguments: argparse.Namespace,
    environ: Mapping[str, str],
) -> None:
    """Overrides the pools of the file with the environment, then with the command line."""
    for values in flags or ([] if pools else [{"id": 1}]):
        pools.setdefault(values["id"], {"id": values["id"]})
    common = _common_of_environment(environ, with_keys=arguments.key_file is None)
    for values in pools.values():
        _put(values, common)
    for values in flags:
        _put(pools[values["id"]], values)
    if arguments.seed:
        own = {values["id"]: values["seeds"] for values in flags if "seeds" in values}
        for id, values in pools.items():
            values["seeds"] = list(dict.fromkeys([*own.get(id, ()), *arguments.seed]))
    common = {}
    if arguments.meta is not None:
        common["meta"] = arguments.meta
    if arguments.allow_unencrypted:
        common["allow_unencrypted"] = True
    if file := given(arguments.key_file, "", {}, "--key-file"):
        common["key_file"] = file
    for values in pools.values():
        _put(values, common)


def _put(values: dict[str, Any], more: Mapping[str, Any]) -> None:
    if "keys" in more or "key_file" in more:
        values.pop("keys", None)
        values.pop("key_file", None)
    values.update(more)


def _common_of_environment(environ: Mapping[str, str], with_keys: bool) -> dict[str, Any]:
    common: dict[str, Any] = {}
    if with_keys:
        text, file = (given(None, name, environ) for name in KEYS_IN)
        if text and file:
            raise Failure("GOSSIP_KEY and GOSSIP_KEY_FILE are both set; unset one of them", USAGE)
        if text:
            common["keys"] = keys_of_variable(text, "GOSSIP_KEY")
        elif file:
            common["key_file"] = file
    # These may be blank, which counts as not set.
    if text := environ.get("GOSSIP_ALLOW_UNENCRYPTED", "").strip():
        common["allow_unencrypted"] = value_of(KEYS_OF_POOLS["allow_unencrypted"], text, "GOSSIP_ALLOW_UNENCRYPTED")
    if seeds := _split_seeds(environ.get("GOSSIP_SEEDS", "")):
        common["seeds"] = seeds
    if meta := environ.get("GOSSIP_META", "").rstrip("\r\n"):
        common["meta"] = meta
    return common


def _split_seeds(text: str) -> list[str]:
    """Seeds separated by commas, or by line breaks as in `GOSSIP_SEEDS=$(cat seeds)`."""
    return [seed for part in re.split(r"[,\r\n]", text.removeprefix("\ufeff")) if (seed := part.strip())]


def _token(
    name: str, agent: Mapping[str, Any], arguments: argparse.Namespace, environ: Mapping[str, str]
) -> tuple[str | None, str | None]:
    """A token, and the file that it came from."""
    token, file, variable = None, f"{name}_file", f"GOSSIP_{name.upper()}"
    if path := given(getattr(arguments, file), f"{variable}_FILE", environ):
        token = read_token(path, _flag(f"{variable}_FILE") if getattr(arguments, file) else f"{variable}_FILE")
    elif text := given(None, variable, environ):
        token = parse_token(text, variable)
    elif path := agent.get(file):
        token = read_token(path, f"{file} in the configuration file")
    if token is not None and len(token) < TOKEN_LENGTH:
        raise Failure(
            f"the {name.replace('_', ' ')} has {len(token)} characters, must be {TOKEN_LENGTH} or more; "
            "create one with: gossip keys generate",
            USAGE,
        )
    return token, path


def _checked(
    node: dict[str, Any],
    pools: Mapping[int, dict[str, Any]],
    agent: dict[str, Any],
    token: str | None,
    read_token: str | None,
    app: str | None,
) -> Settings:
    if (http := parse_word(agent.get("http", "token"))) not in ACCESS:
        raise Failure(f"http is {http!r}, must be one of {', '.join(ACCESS)}", USAGE)
    if (level := log_level(agent.get("log_level", "warning"))) not in LOG_LEVELS:
        raise Failure(f"log_level is {level!r}, must be one of {', '.join(LOG_LEVELS)}", USAGE)
    if (message_text := parse_word(agent.get("message_text", "auto"))) not in MESSAGE_TEXT:
        raise Failure(f"message_text is {message_text!r}, must be one of {', '.join(MESSAGE_TEXT)}", USAGE)
    if http == "off" and "http_port" in agent:
        raise Failure("http is off, but http_port is set; leave out one of them", USAGE)
    if token is not None and read_token is not None and bare_token(token) == bare_token(read_token):
        raise Failure("the read token is the same as the token, which allows commands; use different tokens", USAGE)
    try:
        config, made = _configs(node, pools, app)
    except (GossipError, TypeError, ValueError) as error:
        raise Failure(str(error), USAGE) from None
    _refuse_shared_map_file(made)
    control = agent.get("control")
    files = {id: values["key_file"] for id, values in sorted(pools.items()) if "key_file" in values}
    return Settings(
        config,
        made,
        http,
        token,
        "off" if control and control.strip().lower() == "off" else control,
        agent["json"],
        level,
        files,
        read_token,
        message_text=message_text,
        http_port=agent.get("http_port"),
    )


def _refuse_shared_map_file(pools: Iterable[PoolConfig]) -> None:
    owners: dict[str, int] = {}
    for pool in pools:
        if pool.map_file and (first := owners.setdefault(real_path(pool.map_file), pool.id)) != pool.id:
            raise Failure(f"pools {first} and {pool.id} have the map_file {pool.map_file}; give each its own", USAGE)


def _configs(
    node: dict[str, Any], pools: Mapping[int, dict[str, Any]], app: str | None
) -> tuple[Config, tuple[PoolConfig, ...]]:
    if app is None:
        return Config(**node), tuple(_pool(values) for _, values in sorted(pools.items()))
    (id, preset, values), *others = map(_pool_arguments, pools.values())
    if others or (id, preset) != (1, "lan"):
        raise Failure(
            "with --app, the agent has only pool 1 with the preset lan; leave out other pools and presets", USAGE
        )
    config, pool = app_configs(app, node | values)
    return config, (pool,)


def _pool(values: dict[str, Any]) -> PoolConfig:
    id, preset, values = _pool_arguments(values)
    try:
        return PRESETS[preset](id, **values)
    except (GossipError, TypeError, ValueError) as error:
        raise Failure(f"pool {id}: {error}", USAGE) from None


def _pool_arguments(values: dict[str, Any]) -> tuple[int, str, dict[str, Any]]:
    """The id, the preset, and the keywords of `PoolConfig`."""
    values = dict(values)
    id, preset, seeds = values.pop("id"), values.pop("preset", "lan"), values.get("seeds", [])
    if not isinstance(preset, str) or (preset := parse_word(preset)) not in PRESETS:
        raise Failure(f"preset of pool {id} is {preset!r}, must be one of {', '.join(PRESETS)}", USAGE)
    if not isinstance(seeds, list) or not all(isinstance(seed, str) and seed.strip() for seed in seeds):
        raise Failure(f"seeds of pool {id} are {seeds!r}, must be a list such as ['10.0.0.1:7946']", USAGE)
    values["seeds"] = _split_seeds(",".join(seeds))
    if (path := values.pop("key_file", None)) is not None:
        if not path:
            raise blank("key_file", f"pool {id}")
        values["keys"] = read_keys(path)
    if isinstance(map_file := values.get("map_file"), str):
        if not map_file:
            raise blank("map_file", f"pool {id}")
        values["map_file"] = os.path.expanduser(map_file)
    if isinstance(meta := values.get("meta"), str):
        # Keeps the shell's bytes, even if they are not valid in this locale.
        values["meta"] = meta.encode("utf-8", "surrogateescape")
    return id, preset, values

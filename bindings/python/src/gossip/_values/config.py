"""Configurations, as frozen dataclasses.

Names and defaults are repeated here for editors and type checkers, and a test compares them with the core. The core
does all validation.
"""

from collections.abc import Callable, Iterable, Sequence
from os import PathLike, fspath
from typing import Any, NamedTuple, Self, Unpack, final
lazy from dataclasses import replace

from .. import _core
from .._base.record import record
from ..errors import ConfigError, KeyringError
from .address import SHORT_MAX, Endpoint, Seconds, joined, seconds
lazy from .config_keywords import ConfigChanges, PoolChanges, PresetChanges

__all__ = ["Config", "PoolConfig"]


class Key(NamedTuple):
    """One row of the core's table."""

    name: str
    kind: str
    range: str
    about: str
    default: str
    unit: str = ""

    def to_text(self, value: Any) -> str:
        """Formats a value for the core."""
        match self.kind:
            case "flag" if isinstance(value, bool):
                return str(value).lower()
            case "count" if isinstance(value, int) and not isinstance(value, bool):
                return str(value)
            case "duration":
                return str(self._millis(value))
            case "text" if isinstance(value, str):
                return value
            case "list" if isinstance(value, Sequence) and not isinstance(value, bytes | bytearray):
                return ",".join(self._item(item) for item in value)
        expected = {"flag": "bool", "count": "int", "text": "str", "list": "a sequence"}[self.kind]
        raise TypeError(f"{self.name} must be {expected}, not {type(value).__name__}")

    def _item(self, item: Any) -> str:
        # A seed may be a tuple such as `node.address`. Objects of `ipaddress` are converted to text.
        if self.name == "seeds" and isinstance(item, tuple):
            return joined(item)
        if item is None or isinstance(item, int | float | bytes | bytearray | Sequence) and not isinstance(item, str):
            raise TypeError(f"{self.name} must contain str, not {type(item).__name__}")
        return str(item)

    def _millis(self, value: Any) -> int:
        try:
            millis = seconds(value, self.name) * 1000
        except ValueError:
            raise ConfigError(self.name, f"{value} s", "must be 0 or more seconds") from None
        if 0 < millis < 1:
            raise ConfigError(self.name, f"{value} s", "must be at least 1 ms, or 0")
        return round(min(millis, 1e15))

    def from_text(self, text: str) -> bool | int | float:
        """The value of a flag, count or duration."""
        match self.kind:
            case "flag":
                return text == "true"
            case "count":
                return int(text)
            case "duration":
                return int(text) / 1000
        raise TypeError(f"{self.name} must be a flag, count or duration, not {self.kind}")


class _DefaultAddresses(tuple[str, ...]):
    """The default of `bind_addr`, as opposed to the same addresses set by the program."""

    __slots__ = ()


_ADDRESSES = _DefaultAddresses(("0.0.0.0", "::"))

CONFIG_KEYS = [Key(*row) for row in _core.config_keys()]
POOL_KEYS = [Key(*row) for row in _core.pool_keys("lan")]

_POOL_TEXTS = [key for key in POOL_KEYS if key.name != "meta"]
"""The keys that are passed to the core as text."""

_PATHS = ("key_file", "map_file")


_SIZE_MAX = 20 << 20
"""A longer value is refused before it is copied."""

type Problem = tuple[str | None, str | None, str]
"""The field, the value and the rule that it breaks."""


def _normalize(config: Any, keys: list[Key], problems: list[Problem]) -> list[tuple[str, str]]:
    """Converts durations to floats and sequences to tuples. Returns the keys as text, and appends to `problems`."""
    texts = []
    for key in keys:
        value: Any = getattr(config, key.name)
        if key.name == "key_file" and value is None:
            continue
        if (size := _text_size(value)) > _SIZE_MAX:
            problems.append((key.name, f"{size} characters long", f"must be {key.range}"))
            continue
        if key.kind == "list" and isinstance(value, str):
            value = tuple(part.strip() for part in value.split(",")) if value else ()
        try:
            texts.append((f"{key.name}_ms" if key.kind == "duration" else key.name, key.to_text(value)))
        except ConfigError as error:
            problems.extend(error.problems)
            continue
        if key.kind == "duration":
            duration: Seconds = value
            object.__setattr__(config, key.name, seconds(duration))
        elif key.kind == "list" and not isinstance(value, _DefaultAddresses):
            value = tuple(joined(item) if isinstance(item, tuple) else item for item in value)
            object.__setattr__(config, key.name, value)
    return texts


def _text_size(value: Any) -> int:
    texts: Sequence[Any] = value if isinstance(value, list | tuple) else (value,)
    return sum(len(text) for text in texts if isinstance(text, str))


def _refuse(problems: list[Problem], check: Callable[[], object]) -> None:
    """Raises one `ConfigError` for the given problems and those that `check` finds."""
    refused = [field for field, _, _ in problems if field]
    try:
        check()
    except ConfigError as error:
        # The core used defaults for the refused fields, so conflicts with them would only confuse.
        problems.extend(problem for problem in error.problems if not any(field in problem[2] for field in refused))
    except KeyringError as error:
        # Without other problems, it stays a `KeyringError`.
        if not problems:
            raise
        problems.append(("keys", None, str(error)))
    if problems:
        first, *more = problems
        raise ConfigError(*first, more)


@final
@record()
class Config:
    """The settings of a node. Durations are seconds or `timedelta`, with a resolution of 1 ms.

    An invalid value raises `ConfigError`, which names the field. The default of `bind_addr` includes IPv6.

    >>> import gossip
    >>> gossip.Config().bind_addr
    ('0.0.0.0', '::')
    >>> gossip.Config(threads=0)
    Traceback (most recent call last):
    ...
    gossip.errors.ConfigError: threads is "0", must be a whole number from 1 to 64
    """

    name: str = ""
    """The node's name, which must be unique in each pool. The default is the host name."""
    bind_addr: str | Sequence[str] = _ADDRESSES
    """IP addresses to listen on, all with the same port.

    If you don't set it, it is `("0.0.0.0", "::")`: every interface, with IPv6 if that is available. Listeners and
    `packets` then give the address of every peer as a pair.
    """
    bind_port: int = 7946
    """The TCP and UDP port. 0 chooses one that is free for both."""
    advertise_addr: str = ""
    """The IP address to announce. The default is the bound address, or a private address of this host."""
    advertise_port: int = 0
    """The port to announce. 0 means the bound port."""
    threads: int = 2
    """Threads for the network."""
    sniff_timeout: Seconds = 3.0
    """A connection that sends nothing for this long goes to the native listener."""
    max_sniffing: int = 1024
    """The limit of connections that haven't sent their first bytes. Further ones are closed and counted."""
    max_sniffing_per_source: int = 64
    """The same for one source address."""
    listener_backlog: int = 0
    """The limit of queued connections for each listener. Further ones are closed and counted.

    With 0, a listener has room for 128, and for up to 2048 while the process has enough free file descriptors.
    """
    packet_queue: int = 4096
    """The limit of queued datagrams for `packets`. Further ones are dropped and counted."""
    udp_recv_buffer: int = 2097152
    """The receive buffer to request for each UDP socket, in bytes."""
    leave_timeout: Seconds = 5.0
    """The time limit for leaving the pools at the end of a `with` block."""
    worker_ports: str = ""
    """A range such as `7947-7999`, which makes the node a *worker*: one of several processes with the same settings.

    It binds the lowest free port of the range, adds its process id and a random suffix to its name, and joins the other
    workers of its host. It also listens on `bind_port` whenever that is free. `"0"` means any free port.
    """
    log_level: str = ""
    """A level such as `debug`. The node then writes its log up to that level to standard error, instead of to `logging`."""

    def __post_init__(self) -> None:
        # A program may convert a value of its own to the type of the default.
        if isinstance(self.bind_addr, _DefaultAddresses) and self.bind_addr != _ADDRESSES:
            object.__setattr__(self, "bind_addr", tuple(self.bind_addr))
        problems: list[Problem] = []
        values = _normalize(self, CONFIG_KEYS, problems)
        try:
            object.__setattr__(self, "leave_timeout", seconds(self.leave_timeout, "leave_timeout"))
        except ValueError:
            problems.append(("leave_timeout", f"{self.leave_timeout} s", "must be 0 or more seconds"))
        _refuse(problems, lambda: _core.check_config(values))

    def replace(self, **changes: Unpack[ConfigChanges]) -> Self:
        """A copy with some fields changed."""
        return replace(self, **changes)

    def _values(self) -> list[tuple[str, str]]:
        values = _normalize(self, CONFIG_KEYS, [])
        return [(name, text) for name, text in values if name != "bind_addr" or not self._has_default_bind_addr()]

    def _has_default_bind_addr(self) -> bool:
        return isinstance(self.bind_addr, _DefaultAddresses)


@final
@record(hidden="keys")
class PoolConfig:
    """The settings of a pool, with memberlist's names.

    Start with a preset, such as `PoolConfig.lan(1)`, and pass changes as keywords. The defaults shown here are those of
    `lan`. Durations are seconds or `timedelta`, with a resolution of 1 ms; 0 turns an interval off. An invalid value
    raises `ConfigError`, which names the field.

    >>> import gossip
    >>> gossip.PoolConfig.wan(1, gossip_nodes=5).probe_interval
    5.0
    >>> gossip.PoolConfig.lan(1, keys=[bytes(32)])
    PoolConfig(id=1, ...)
    """

    id: int
    """The pool's number on its node, 0 to 255; with the framing `prefix` also on the wire."""
    name: str = ""
    """This node's name in the pool. The default is `Config.name`."""
    framing: str = "prefix"
    """How the pool is reached: `prefix` (nodes that share their port), `bare` (stock
    memberlist), or `label:TEXT` (stock memberlist with a label)."""
    label: str = ""
    """memberlist label of a prefix pool: nodes with other labels are refused."""
    next_label: str = ""
    """The label to which the cluster is changing: `label:TEXT`, or `bare` for none.

    It is accepted, and used for peers that use it.
    """
    former_label: str = ""
    """The label from which the cluster is changing, in the same format. It is still accepted."""
    skip_inbound_label_check: bool = False
    """Set this if a proxy removes the label from incoming traffic."""
    keys: Sequence[bytes] = ()
    """AES keys of 16, 24 or 32 bytes, the primary key first. Without keys, the pool keeps to its host."""
    gossip_verify_incoming: bool = True
    """With keys, refuse unencrypted traffic. Turn it off only while you introduce encryption."""
    gossip_verify_outgoing: bool = True
    """With keys, encrypt outgoing traffic. Turn it off only while you introduce encryption."""
    remote_migration: str = "encrypted"
    """When other members may change this node's keys, encryption or label.

    `never`; `encrypted`, if they have a key; or `always`, which also accepts unencrypted changes of the label.
    """
    enable_compression: bool = True
    """Compress messages if that makes them smaller."""
    protocol_version: int = 2
    """The memberlist protocol version that this node speaks."""
    delegate_protocol_version: int = 0
    """The version of the application's own protocol that this node speaks."""
    delegate_protocol_min: int = 0
    """The lowest version of that protocol that this node understands."""
    delegate_protocol_max: int = 0
    """The highest version of that protocol that this node understands."""
    meta: bytes = b""
    """Metadata announced at the start, at most 512 bytes."""
    probe_interval: Seconds = 1.0
    """Period in which one member is probed: the time scale of failure detection."""
    probe_timeout: Seconds = 0.5
    """How long to wait for a direct ack before other members are asked to probe."""
    indirect_checks: int = 3
    """How many members are asked to probe a member that doesn't respond."""
    disable_tcp_pings: bool = False
    """Never ping silent members over TCP."""
    crash_detection: bool = True
    """Notice the end of a member's process within milliseconds, through idle TCP connections."""
    awareness_max_multiplier: int = 8
    """The largest factor by which an unhealthy node slows down its probes."""
    suspicion_mult: int = 4
    """Multiplies the time a suspect has to refute."""
    suspicion_max_timeout_mult: int = 6
    """Multiplies that time again if no other member confirms the suspicion."""
    retransmit_mult: int = 4
    """Multiplies the number of times a broadcast is sent."""
    gossip_interval: Seconds = 0.2
    """Period of gossip: how fast broadcasts travel."""
    gossip_nodes: int = 3
    """Members gossiped to in each period."""
    gossip_to_the_dead_time: Seconds = 30.0
    """How long dead members are remembered and still receive gossip, so that they can refute."""
    push_pull_interval: Seconds = 30.0
    """The base interval of the push/pull with a random member."""
    tcp_timeout: Seconds = 10.0
    """The time limit for each of connecting, writing and reading over TCP."""
    seeds: str | Sequence[Endpoint] = ()
    """Nodes to join at the start, and again whenever they aren't members: `host`, `host:port` or `name/host:port`.

    Host names are resolved for each attempt. The start doesn't wait for this.
    """
    reconnect_interval: Seconds = 30.0
    """How often missing seeds and lost members are tried again; 0 tries the seeds once."""
    reconnect_timeout: Seconds = 86400.0
    """How long the pool tries to reconnect to a failed member. 0 turns this off."""
    ready_timeout: Seconds = 0.0
    """How long a node whose seeds don't respond waits before it announces its topics. With 0, call `wait_ready`."""
    min_members: int = 0
    """The node isn't ready until it has listed this many members, itself included. No timeout ends that wait."""
    sticky_keys: bool = True
    """A `call` with a key is not taken if its owner is overloaded or declines it, instead of moving on."""
    prefer_idle_servers: bool = False
    """A `call` without a key prefers the servers at which this node has the least open work."""
    dead_node_reclaim_time: Seconds = 0.0
    """After this time, a dead member's name can move without a check of the old address. 0 always checks."""
    require_node_names: bool = False
    """Refuse to talk to addresses without a node name."""
    dns_config_path: str = ""
    """A file like `resolv.conf`, whose name servers resolve seeds. The default is the system's resolver."""
    cidrs_allowed: str | Sequence[str] = ()
    """Networks that members' addresses must lie in; empty allows all."""
    max_members: int = 65536
    """The limit of known members, including recently dead ones. Further ones are ignored."""
    udp_buffer_size: int = 1400
    """The size up to which messages are packed into a datagram, in bytes."""
    handoff_queue_depth: int = 1024
    """The limit of queued incoming datagrams. Further ones are dropped and counted."""
    broadcast_mode: str = "auto"
    """How broadcasts spread.

    With `relay`, members forward them, so that each member receives them once. With `plain`, as in Go, they don't.
    `auto` uses `relay` while all members support it.
    """
    broadcast_queue_depth: int = 1024
    """The limit of queued outgoing broadcasts. Further ones are refused."""
    map_size: int = 0
    """The size limit of the shared map in bytes, the same on all members. 0 turns the map off.

    An entry counts 200 bytes plus its key and value.
    """
    message_queue_depth: int = 4096
    """The limit of messages queued for the delegate. Further ones are dropped and counted."""
    query_timeout: Seconds = 1.0
    """How long a delegate may take to answer before the default is used."""
    metric_labels: str | Sequence[str] = ()
    """Labels `name=value` added to each line of the pool's metrics, at most 16."""
    queue_check_interval: Seconds = 30.0
    """How often the length of the queue of membership updates is sampled. 0 turns this off."""
    key_file: str | PathLike[str] | None = None
    """A file with the keys in base64, one per line, the primary key first.

    `register_pool` reads it instead of `keys`, or creates it from `keys` if it doesn't exist. Each change of the keys
    is saved there before it takes effect, and fails if it can't be saved. Simulated pools ignore it.
    An empty path is an error, so that an unset variable can't turn encryption off.
    """
    map_file: str | PathLike[str] = ""
    """A file in which this node saves the shared entries and deletions, so that they survive a restart of all members.

    It needs `map_size`. `register_pool` locks and restores it, and raises `ConfigError` if it can't. Each node and pool
    needs its own file, except that the workers of a host share one. Simulated pools keep it in memory.
    """
    subscription_queue_size: int = 4 << 20
    """The bytes of unread publications that each subscription can hold, from 1 MiB to 1 GiB."""
    map_save_interval: Seconds = 1.0
    """The shortest pause between two saves to `map_file`, each of which writes the whole map.

    A leave and a shutdown save at once. If all members crash, they lose the changes of up to this time.
    """
    min_hosts: int = 0
    """The node isn't ready until it has the maps of so many hosts among its seeds. No timeout ends that wait.

    With 0, a node that has seeds and a map needs more than half of the seed hosts, or a ready member on one of them.
    1 turns the wait off.
    """
    allow_unencrypted: bool = False
    """Lets a pool without keys talk to other hosts. Any host that reaches the port can then join.

    Simulated pools don't need it.
    """

    def __post_init__(self) -> None:
        if isinstance(self.id, bool) or not isinstance(self.id, int):
            raise TypeError(f"id must be int, not {type(self.id).__name__}")
        problems: list[Problem] = []
        if not 0 <= self.id <= 255:
            problems.append(("id", str(self.id), "must be from 0 to 255"))
        if (size := _size(self.meta, "meta must be bytes")) > SHORT_MAX:
            raise ConfigError("meta", f"{size} bytes", "must be at most 512 bytes")
        object.__setattr__(self, "meta", bytes(memoryview(self.meta)))
        if isinstance(self.keys, str | bytes | bytearray | memoryview) or not isinstance(self.keys, Iterable):
            raise TypeError(f"keys must be a list, such as [key], not {type(self.keys).__name__}")
        object.__setattr__(self, "keys", tuple(_key(key) for key in self.keys))
        for name in _PATHS:
            if isinstance(path := getattr(self, name), PathLike):
                object.__setattr__(self, name, fspath(path))
        # Python gives the other bytes of a file name as lone surrogates (PEP 383).
        if isinstance(self.map_file, str) and any("\ud800" <= letter <= "\udfff" for letter in self.map_file[:4096]):
            raise ConfigError("map_file", ascii(self.map_file[:4096]), "must be valid UTF-8; use a link to that path")
        values = _normalize(self, _POOL_TEXTS, problems)
        _refuse(problems, lambda: _core.check_pool(self.id & 255, values, self.meta, self.keys))

    @classmethod
    def lan(cls, id: int, /, **changes: Unpack[PresetChanges]) -> Self:
        """memberlist's conservative preset for a local network."""
        return cls(id=id, **changes)

    @classmethod
    def wan(cls, id: int, /, **changes: Unpack[PresetChanges]) -> Self:
        """memberlist's preset for wide-area networks, with longer intervals and timeouts."""
        return cls(id=id, **{**_preset("wan"), **changes})

    @classmethod
    def local(cls, id: int, /, **changes: Unpack[PresetChanges]) -> Self:
        """memberlist's preset for one machine: fast, and few retransmissions."""
        return cls(id=id, **{**_preset("local"), **changes})

    def further_pool(self, id: int, /) -> Self:
        """The configuration of another pool on the same nodes, with this pool's seeds, keys and other settings.

        Its label is `LABEL/ID`. It has the default framing, and neither a `map_file` nor `min_hosts` or `min_members`.
        """

        def derived(setting: str) -> str:
            return setting and f"{'label:' if setting == 'bare' else setting}/{id}"

        return self.replace(
            id=id,
            framing="prefix",
            label=f"{self.label}/{id}",
            next_label=derived(self.next_label),
            former_label=derived(self.former_label),
            map_file="",
            min_hosts=1,
            min_members=0,
        )

    def replace(self, **changes: Unpack[PoolChanges]) -> Self:
        """A copy with some fields changed."""
        return replace(self, **changes)

    def _values(self) -> list[tuple[str, str]]:
        values = _normalize(self, _POOL_TEXTS, [])
        # The core would warn about an empty `map_file`, but here that is the default.
        return [(name, text) for name, text in values if text or name != "map_file"]

    def _spec(self) -> tuple[int, list[tuple[str, str]], bytes, Sequence[bytes]]:
        return self.id, self._values(), self.meta, self.keys


def _key(key: Any) -> bytes:
    if (size := _size(key, "each key must be bytes")) > SHORT_MAX:
        raise KeyringError(f"key is {size} bytes, must be 16, 24 or 32")
    return bytes(memoryview(key))


def _size(value: Any, rule: str) -> int:
    try:
        return memoryview(value).nbytes
    except TypeError:
        raise TypeError(f"{rule}, not {type(value).__name__}") from None


def _preset(name: str) -> dict[str, Any]:
    """The values in which a preset differs from `lan`."""
    rows = [Key(*row) for row in _core.pool_keys(name)]
    return {
        key.name: key.from_text(key.default)
        for key, lan in zip(rows, POOL_KEYS, strict=True)
        if key.default != lan.default
    }

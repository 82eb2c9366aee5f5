"""The keywords of presets and of `replace`, for type checkers.

A test compares them with the fields of the configurations.
"""

from collections.abc import Sequence
from os import PathLike
from typing import TypedDict

from .address import Endpoint, Seconds

__all__ = ["ConfigChanges", "ConnectSettings", "PoolChanges", "PresetChanges"]


class ConfigChanges(TypedDict, total=False):
    """Fields of `Config`."""

    name: str
    bind_addr: str | Sequence[str]
    bind_port: int
    advertise_addr: str
    advertise_port: int
    threads: int
    sniff_timeout: Seconds
    max_sniffing: int
    max_sniffing_per_source: int
    listener_backlog: int
    packet_queue: int
    udp_recv_buffer: int
    worker_ports: str
    log_level: str
    leave_timeout: Seconds


class _PoolSettings(TypedDict, total=False):
    """Fields of `PoolConfig`, except the id and the keys."""

    name: str
    framing: str
    label: str
    next_label: str
    former_label: str
    skip_inbound_label_check: bool
    gossip_verify_incoming: bool
    gossip_verify_outgoing: bool
    remote_migration: str
    enable_compression: bool
    protocol_version: int
    delegate_protocol_version: int
    delegate_protocol_min: int
    delegate_protocol_max: int
    meta: bytes
    probe_interval: Seconds
    probe_timeout: Seconds
    indirect_checks: int
    disable_tcp_pings: bool
    crash_detection: bool
    awareness_max_multiplier: int
    suspicion_mult: int
    suspicion_max_timeout_mult: int
    retransmit_mult: int
    gossip_interval: Seconds
    gossip_nodes: int
    gossip_to_the_dead_time: Seconds
    push_pull_interval: Seconds
    tcp_timeout: Seconds
    seeds: str | Sequence[Endpoint]
    reconnect_interval: Seconds
    reconnect_timeout: Seconds
    ready_timeout: Seconds
    min_members: int
    sticky_keys: bool
    prefer_idle_servers: bool
    dead_node_reclaim_time: Seconds
    require_node_names: bool
    dns_config_path: str
    cidrs_allowed: str | Sequence[str]
    max_members: int
    udp_buffer_size: int
    handoff_queue_depth: int
    broadcast_mode: str
    broadcast_queue_depth: int
    map_size: int
    message_queue_depth: int
    query_timeout: Seconds
    metric_labels: str | Sequence[str]
    queue_check_interval: Seconds
    key_file: str | PathLike[str] | None
    map_file: str | PathLike[str]
    subscription_queue_size: int
    map_save_interval: Seconds
    min_hosts: int
    allow_unencrypted: bool


class PresetChanges(_PoolSettings, total=False):
    """Fields of `PoolConfig`, except the id."""

    keys: Sequence[bytes]


class PoolChanges(PresetChanges, total=False):
    """Fields of `PoolConfig`."""

    id: int


class ConnectSettings(ConfigChanges, _PoolSettings, total=False):
    """The keywords of `connect`."""

    keys: str | Sequence[bytes]
    preset: str

"""The state of a record in a pickle, which another version of the package may read.

It is a list of the values that `ORDER` names. If the record has further fields, a `dict` of those follows.
"""

from collections.abc import Mapping
from pickle import UnpicklingError
from typing import Any

__all__ = ["restore", "state_of"]

ORDER = {
    "BroadcastRoom": "pool_id",
    "BroadcastsLost": "pool_id",
    "Check": "kind result took errno detail",
    "Config": """
        name bind_addr bind_port advertise_addr advertise_port threads sniff_timeout max_sniffing
        max_sniffing_per_source listener_backlog packet_queue udp_recv_buffer leave_timeout
    """,
    "DeclaredDead": "pool_id",
    "Diagnosis": "name address member took checks findings text",
    "EntryChanged": "pool_id key value member own",
    "Explanation": """
        member is_self since heard acked rtt silence accusers dead_in more_accusers buried_by refutations refuted path
        health_score is_isolated observer text
    """,
    "Healed": "pool_id returned missing",
    "Isolated": "pool_id",
    "MapEntry": "key value writer own written_at expires_at",
    "Member": "name host port state meta incarnation protocol delegate_protocol",
    "MemberConflict": "pool_id member other",
    "MemberJoined": "pool_id member",
    "MemberLeft": "pool_id member",
    "MemberRestarted": "pool_id member",
    "MemberSuspected": "pool_id member",
    "MemberUpdated": "pool_id member",
    "Message": "data source reliable pool_id sender encrypted received origin",
    "Migrated": "pool_id kind step by",
    "MigrationProgress": "step member trouble reason done total",
    "MigrationReport": "kind reached until members by_hand lost missing text",
    "Missing": "member trouble reason",
    "Origin": "node instance sequence name",
    "Overflow": "dropped",
    "Packet": "data address",
    "PingCompleted": "pool_id member rtt payload",
    "PoolConfig": """
        id name framing label next_label former_label skip_inbound_label_check keys gossip_verify_incoming
        gossip_verify_outgoing remote_migration enable_compression protocol_version delegate_protocol_version
        delegate_protocol_min delegate_protocol_max meta probe_interval probe_timeout indirect_checks disable_tcp_pings
        crash_detection awareness_max_multiplier suspicion_mult suspicion_max_timeout_mult retransmit_mult
        gossip_interval gossip_nodes gossip_to_the_dead_time push_pull_interval tcp_timeout seeds reconnect_interval
        reconnect_timeout dead_node_reclaim_time require_node_names dns_config_path cidrs_allowed max_members
        udp_buffer_size handoff_queue_depth broadcast_mode broadcast_queue_depth map_size message_queue_depth
        query_timeout metric_labels queue_check_interval
    """,
    "PoolEnded": "pool_id",
    "PoolStats": """
        packets_received bytes_received packets_sent bytes_sent inbox_dropped inbox_no_buffer inbox_abandoned
        send_dropped refused sources_refused messages_received messages_dropped notices_abandoned broadcasts_refused
        questions_defaulted callback_errors push_pulls push_pulls_refused merges_refused streams_failed streams_dropped
        streams_refused alives suspicions deaths refutations conflicts facts_invalid not_allowed probes probes_degraded
        probes_failed probes_saved_by_stream timeouts_degraded acks_unmatched pings_misdirected broadcasts_too_long
        overflows stalls broadcasts_queued members_alive members_suspect members_dead members_left health_score counters
    """,
    "PortStats": """
        packets_received bytes_received packets_unknown_pool packets_pool_full packets_no_receiver packets_receiver_full
        packets_no_buffer receive_errors packets_sent bytes_sent send_would_block send_no_socket send_errors
        connections_accepted connections_over_limit connections_over_source_limit connections_no_descriptor
        connections_ended_early connections_silent connections_unknown_pool connections_pool_full
        connections_no_listener connections_listener_full accept_errors counters
    """,
    "QueueStats": "accepted dropped pending limit",
    "RemoteState": "pool_id data join sender source",
    "SeedsTried": "pool_id result",
    "UnansweredProbe": "ago patience asked nacked tcp tcp_error end late relayed_by",
}
"""Stored pickles depend on this table. Don't change it, and don't add new fields or records."""

ABSENT = {
    ("PoolConfig", 46): {"map_size", "crash_detection"},
    ("PoolConfig", 47): {"crash_detection"},
    ("RemoteState", 3): {"sender", "source"},
}
"""The fields that a shorter list lacks, by its length."""


def state_of(record: Any) -> list[Any]:
    """Returns the state to pickle."""
    named = {name: getattr(record, name) for name in record.__slots__}
    values = [named.pop(name) for name in ORDER.get(type(record).__name__, "").split()]
    return [*values, named] if named else values


def restore(record: Any, state: list[Any], defaults: Mapping[str, Any]) -> None:
    """Sets the fields of a new record. Raises `UnpicklingError` if a value can't be known."""
    kind = type(record).__name__
    absent = ABSENT.get((kind, len(state)), set())
    names = [name for name in ORDER.get(kind, "").split() if name not in absent]
    values = dict(defaults)
    if len(state) == len(names) + 1 and isinstance(state[-1], dict):
        values.update(state[-1])
    elif len(state) != len(names):
        raise UnpicklingError(f"this {kind} has {len(state)} values, not {len(names)}; {_ADVICE}")
    values.update(zip(names, state, strict=False))
    for name in record.__slots__:
        if name not in values:
            raise UnpicklingError(f"this {kind} lacks the field {name}; {_ADVICE}")
        object.__setattr__(record, name, values[name])


_ADVICE = "read it with the version of gossip that pickled it"

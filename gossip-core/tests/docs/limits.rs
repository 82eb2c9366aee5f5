//! The tables of fixed limits in `docs/reference/limits.md` match the constants in the source.

use gossip_core::internal::limits::{
    ADDRS_PER_SEED, CALL_MEMORY, CALLBACK_BYTES_MAX, DEFERRING_FACTOR, EVENT_BYTES_MAX, LOST_MAX,
    MODEST_DEFERRING_FACTOR, RECORD_LENGTHS, RECORD_OVERHEAD, TUNNEL_BYTES_MAX,
};
use gossip_core::internal::net::udp::buffers::{IN_TRANSIT, SLOT, SLOTS, SLOTS_PER_PLACE};
use gossip_core::internal::pool::api::descriptors::connection_budgets;
use gossip_core::internal::pool::api::publication::LOG_SIZE;
use gossip_core::internal::pool::api::settings::{ADDED_SEEDS_MAX, SEEDS_MAX};
use gossip_core::internal::runtime::log::WAITING_MAX as LOG_RECORDS_MAX;
use gossip_core::internal::wire::limits::{ACK_PAYLOAD_MAX, META_MAX, USER_MESSAGE_MAX};
use gossip_core::{
    MAP_KEY_MAX, MAP_VALUE_MAX, MAX_ANNOUNCED_TOPICS, MAX_HEADER_NAME_LEN, MAX_HEADERS, MAX_HEADERS_LEN,
    MAX_PUBLICATION_LEN, MAX_REQUEST_LEN, MAX_SUBJECT_LEN, MAX_TOPIC_LEN, USER_STATE_MAX,
};

use crate::generated::{check, with_unit};

fn size(bytes: usize) -> String {
    with_unit(&bytes.to_string(), &[(1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")])
}

/// The value of several limits that share a row.
#[track_caller]
fn common(limits: &[usize]) -> usize {
    assert!(limits.iter().all(|limit| *limit == limits[0]), "{limits:?} differ, so give each its own row");
    limits[0]
}

fn fraction(part: usize, whole: usize) -> String {
    match whole / part {
        2 => "half".to_owned(),
        4 => "a quarter".to_owned(),
        16 => "a sixteenth".to_owned(),
        divisor => format!("1/{divisor}"),
    }
}

#[track_caller]
fn check_table<const N: usize>(name: &str, head: [&str; N], rows: &[[&str; N]]) {
    let line = |cells: &[&str; N]| format!("| {} |\n", cells.join(" | "));
    let table: String = [head, ["---"; N]].iter().chain(rows).map(line).collect();
    check("reference/limits.md", name, &table);
}

#[test]
fn the_sizes_of_data_are_those_of_the_source() {
    let name = size(common(&[MAP_KEY_MAX, MAX_TOPIC_LEN, MAX_SUBJECT_LEN]));
    let value = size(common(&[MAP_VALUE_MAX, MAX_REQUEST_LEN, MAX_PUBLICATION_LEN]));
    let (headers, header_name) = (size(MAX_HEADERS_LEN), size(MAX_HEADER_NAME_LEN));
    let metadata = size(common(&[META_MAX, ACK_PAYLOAD_MAX]));
    let message = size(common(&[USER_MESSAGE_MAX, USER_STATE_MAX]));
    let rows: &[[&str; 2]] = &[
        [
            "a key of the [map](../guides/map.md), a topic, a subject",
            &format!("1 to {name} of UTF-8, without a zero byte"),
        ],
        [
            "a value of the map, a [request](../guides/calls.md), a reply, a [publication](../guides/publish.md)",
            &format!("{value} each"),
        ],
        [
            "the [headers](../guides/calls.md#headers-and-tracing) of a request or publication",
            &format!(
                "{MAX_HEADERS} headers, with {headers} in all. A header's name has at most {header_name}"
            ),
        ],
        [
            "a member's metadata; the bytes that a node adds to its responses to pings",
            &format!("{metadata} each"),
        ],
        [
            "a [reliable message](../memberlist/messages.md#messages); a program's [state](../memberlist/messages.md#state)",
            &format!(
                "{message} each. A node that receives a larger one counts it in `gossip_pool_refused_total`"
            ),
        ],
        [
            "a best-effort message, a broadcast",
            "[what fits into one datagram](../memberlist/messages.md#messages) of `udp_buffer_size`",
        ],
    ];
    check_table("sizes", ["what", "limit"], rows);
}

#[test]
fn the_limits_on_members_seeds_and_topics_are_those_of_the_source() {
    let rows: &[[&str; 3]] = &[
        [
            "members of a pool, including recently dead ones",
            "`max_members`. The [practical size](performance.md#capacity) is far smaller",
            "further nodes are ignored, and counted as `members_full`",
        ],
        [
            "lost members to which the pool tries to reconnect",
            &LOST_MAX.to_string(),
            "the oldest is forgotten, and counted as `lost_full`",
        ],
        ["seeds in the configuration", &SEEDS_MAX.to_string(), "an error"],
        [
            "seeds from `gossip_pool_add_seeds`",
            &ADDED_SEEDS_MAX.to_string(),
            "the pool keeps those that you added last",
        ],
        [
            "addresses of one host name in `gossip_pool_join`",
            &ADDRS_PER_SEED.to_string(),
            &format!("the join tries a random {ADDRS_PER_SEED}"),
        ],
        [
            "topics that a node announces in one pool",
            &format!("{MAX_ANNOUNCED_TOPICS}, or fewer if its name and metadata are very long"),
            "a warning. A further topic gets only the requests that name this member",
        ],
        [
            "an update about another member",
            "one datagram of `udp_buffer_size`",
            "the node doesn't pass it on, and counts it as `news_too_long`",
        ],
    ];
    check_table("members", ["what", "limit", "beyond the limit"], rows);
}

#[test]
fn the_limits_on_queues_and_memory_are_those_of_the_source() {
    let usual_inbox = size(CALL_MEMORY * DEFERRING_FACTOR);
    let largest_inbox = size(CALL_MEMORY * MODEST_DEFERRING_FACTOR);
    // The subject ends with a zero byte.
    let per_publication = size(RECORD_OVERHEAD + RECORD_LENGTHS + 1);
    let (datagrams, per_datagram) = (size(SLOTS * SLOT), size(SLOTS_PER_PLACE * SLOT));
    let in_transit = size(IN_TRANSIT * SLOTS_PER_PLACE * SLOT);
    let rows: &[[&str; 3]] = &[
        [
            "events in an [event queue](../guides/events.md#when-the-queue-is-full): messages, states, questions and log \
             records",
            &format!(
                "the numbers of events and bytes that you gave the queue. If you gave no number of bytes, \
                 it is {}",
                size(EVENT_BYTES_MAX)
            ),
            "`events_full`",
        ],
        [
            "messages and states that wait for your callbacks",
            &format!("`message_queue_depth`, and {}", size(CALLBACK_BYTES_MAX)),
            "`delegate_full`",
        ],
        [
            "requests that a pool has sent; requests that it has received; replies that it still stores",
            &format!("about {} each, which the members and topics share", size(CALL_MEMORY)),
            "requests with the result *not taken*",
        ],
        [
            "received reliable messages that wait for your program",
            &format!(
                "usually {usual_inbox}, and at most {largest_inbox}. Further messages wait at their senders"
            ),
            "*not taken*, if your program has stopped reading",
        ],
        [
            "publications that a node keeps until its subscribers have them",
            &size(LOG_SIZE),
            "`gossip_pool_publications_dropped_total`",
        ],
        [
            "unread publications of one subscription",
            &format!(
                "`subscription_queue_size`. Each publication also counts its subject, its headers and about \
                 {per_publication}"
            ),
            "`gossip_pool_publications_dropped_total`",
        ],
        ["broadcasts that wait to be sent", "`broadcast_queue_depth`", "`broadcast_refused`"],
        ["received datagrams that wait for a pool", "`handoff_queue_depth`", "`inbox_full`"],
        [
            "received datagrams of your own protocols that wait for your program",
            "`packet_queue`",
            "`gossip_receiver_dropped_total`",
        ],
        [
            "memory for all received datagrams",
            &format!(
                "{per_datagram} times the larger of the two settings above, plus {in_transit}. It is never less \
                 than {datagrams}. `packet_queue` counts only if your program has opened the packet receiver"
            ),
            "`no_buffer`",
        ],
        [
            "log records that wait for your log function",
            &LOG_RECORDS_MAX.to_string(),
            "the next record says how many were dropped",
        ],
    ];
    check_table("queues", ["what", "limit", "counted as"], rows);
}

#[test]
fn the_limits_on_connections_are_those_of_the_source() {
    const DESCRIPTORS: usize = 1024;

    let [outgoing, incoming, tunnels @ ..] = connection_budgets(DESCRIPTORS);
    let [outgoing, incoming, tunnels] =
        [outgoing, incoming, common(&tunnels)].map(|budget| fraction(budget, DESCRIPTORS));
    let [_, _, most_tunnels @ ..] = connection_budgets(usize::MAX);
    let rows: &[[&str; 3]] = &[
        [
            "connections whose first bytes haven't arrived",
            "`max_sniffing`. Once that is reached, `max_sniffing_per_source` from each address",
            "`gossip_port_connections_closed_total`",
        ],
        [
            "connections that wait for your program to accept them",
            "[`listener_backlog`](details/port.md#the-backlog-of-a-listener) for each listener",
            "`gossip_listener_dropped_total`",
        ],
        [
            "connections for requests and reliable messages, in the whole process",
            &format!(
                "{outgoing} of the limit on file descriptors for outgoing connections, and {incoming} for \
                 incoming ones. Beyond that, idle connections are closed, and the members share the remaining \
                 connections in turn"
            ),
            "",
        ],
        [
            "[tunnels](../operations/network.md#if-udp-is-blocked) of the whole process, in each direction",
            &format!("{tunnels} of the limit on file descriptors, and at most {}", common(&most_tunnels)),
            "`gossip_pool_tunnels_crowded_out_total`",
        ],
        [
            "datagrams that wait in one tunnel",
            &size(TUNNEL_BYTES_MAX),
            "`gossip_pool_tunnel_datagrams_total`",
        ],
    ];
    check_table("connections", ["what", "limit", "counted as"], rows);
}

//! The types of events, and how a program selects them.

use std::ffi::{CStr, c_char};

use gossip_core::{EventKind, EventKinds};

use crate::boundary::entry::or_on_panic;

/// The types of events. A name such as `member` stands for the getter `gossip_event_member`. The
/// numbers never change; ignore types that you don't know.
#[repr(C)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum gossip_event_type_t {
    /// The result of `gossip_event_type` for NULL.
    GOSSIP_EVENT_NONE = 0,
    /// `member` has joined or rejoined. Also sent for this node when it starts.
    GOSSIP_EVENT_JOIN = 1,
    /// `member` has left or was declared dead. Its state says which.
    GOSSIP_EVENT_LEAVE = 2,
    /// `member` has changed its metadata, or is this node and has changed its address.
    GOSSIP_EVENT_UPDATE = 3,
    /// The node `other_member` claims the name of `member`, and was refused.
    GOSSIP_EVENT_CONFLICT = 4,
    /// A message or broadcast has arrived: `data`, `from`, `is_reliable`, `message`.
    GOSSIP_EVENT_MESSAGE = 5,
    /// The state of another node has arrived: `data`, `is_join`, `state_sender`.
    GOSSIP_EVENT_REMOTE_STATE = 6,
    /// `member` has acknowledged a direct probe: `rtt_ns`, and its ack payload as `data`.
    GOSSIP_EVENT_PING_COMPLETE = 7,
    /// `dropped` events were dropped since the last OVERFLOW, because the queue was full. This
    /// event has no pool. Membership changes are never dropped.
    GOSSIP_EVENT_OVERFLOW = 8,
    /// The pool has been shut down. Only results of calls and log records may follow.
    GOSSIP_EVENT_SHUTDOWN = 9,
    /// The pool needs your state for a push/pull: `is_join`. Answer with
    /// `gossip_event_reply_bytes`. The default is the state of `gossip_pool_set_local_state`.
    GOSSIP_EVENT_ASK_LOCAL_STATE = 10,
    /// May a join merge these `members`? Answer with `gossip_event_reply_verdict`. The default is
    /// no.
    GOSSIP_EVENT_ASK_MERGE = 11,
    /// May `member` be in the pool? Answer with `gossip_event_reply_verdict`. The default is no.
    GOSSIP_EVENT_ASK_ALIVE = 12,
    /// May the member named `data`, which doesn't respond over UDP, be pinged over TCP? Answer with
    /// `gossip_event_reply_verdict`. The default is yes.
    GOSSIP_EVENT_ASK_TCP_PING = 13,
    /// This node can't reach any other member or seed. It keeps trying. A full queue keeps the
    /// latest ISOLATED or HEALED.
    GOSSIP_EVENT_ISOLATED = 14,
    /// This node is no longer isolated, or lost members are back: `returned`, `missing`.
    GOSSIP_EVENT_HEALED = 15,
    /// The member named `data` has changed this node's keys, encryption or label: `migration_kind`,
    /// `step`. A pool with a `key_file` has already saved its keys. Save any other change for the next
    /// start. A full queue keeps the latest.
    GOSSIP_EVENT_MIGRATED = 16,
    /// The first attempt after `gossip_pool_add_seeds` has finished: `joined`. Never dropped.
    GOSSIP_EVENT_SEEDS_TRIED = 17,
    /// A node has logged a `record`. Only sent after `gossip_set_log_queue`.
    GOSSIP_EVENT_LOG = 18,
    /// This node may have missed broadcasts, for example in a long pause, and no member stores them
    /// any more. Fetch the data that you keep up to date with broadcasts. Never dropped.
    GOSSIP_EVENT_BROADCASTS_LOST = 19,
    /// An asynchronous call has finished: `tag`, `result`. Never dropped.
    GOSSIP_EVENT_RESULT = 20,
    /// The process of `member` was restarted, so it has lost its state. Only members that run this
    /// library are recognised. Never dropped.
    GOSSIP_EVENT_RESTART = 21,
    /// `member` has become suspect. Off by default: see `gossip_pool_config_set_queue_events`.
    GOSSIP_EVENT_SUSPECT = 22,
    /// The broadcast queue has room again after it refused a broadcast. Never dropped.
    GOSSIP_EVENT_BROADCAST_ROOM = 23,
    /// An `entry` of the shared map was written or is gone. If `entry` is NULL, read the whole map.
    /// The first ENTRY event is of this kind, and comes when the node has loaded the map. Another
    /// comes whenever ENTRY events were dropped.
    GOSSIP_EVENT_ENTRY = 24,
    /// Other members had declared this node dead while it was paused or cut off. Drop any data that
    /// they may have taken over. Never dropped.
    GOSSIP_EVENT_DECLARED_DEAD = 25,
    /// A request for a topic of `gossip_pool_serve` has arrived: `topic`, `data`, `message`,
    /// `deadline_ms`. Answer it once, from any thread, with `gossip_event_reply_bytes` or
    /// `gossip_event_reply_verdict`. Freeing it unanswered fails the request.
    GOSSIP_EVENT_REQUEST = 26,
    /// A server of some topic has come, gone or restarted, so call `gossip_pool_servers` again. Never
    /// dropped. The queues of `gossip_connect` and `gossip_open` receive it. For other queues, turn it
    /// on with `gossip_pool_config_set_queue_events`.
    GOSSIP_EVENT_SERVERS = 27,
    /// A publication for the subscription with `tag` has arrived: `subject`, `data`, `sender_name`,
    /// `header`.
    GOSSIP_EVENT_PUBLICATION = 28,
    /// The subscription with `tag` may have missed publications. It continues, so fetch the data that
    /// you keep up to date with it. Never dropped.
    GOSSIP_EVENT_PUBLICATIONS_LOST = 29,
}

use gossip_event_type_t::*;

/// Each type in the order of the numbers, with its name and, if it can be switched off, its kind in the core.
const TYPES: &[(gossip_event_type_t, &CStr, Option<EventKind>)] = &[
    (GOSSIP_EVENT_NONE, c"none", None),
    (GOSSIP_EVENT_JOIN, c"join", Some(EventKind::Joined)),
    (GOSSIP_EVENT_LEAVE, c"leave", Some(EventKind::Left)),
    (GOSSIP_EVENT_UPDATE, c"update", Some(EventKind::Updated)),
    (GOSSIP_EVENT_CONFLICT, c"conflict", Some(EventKind::Conflict)),
    (GOSSIP_EVENT_MESSAGE, c"message", Some(EventKind::Message)),
    (GOSSIP_EVENT_REMOTE_STATE, c"remote_state", Some(EventKind::RemoteState)),
    (GOSSIP_EVENT_PING_COMPLETE, c"ping_complete", Some(EventKind::Pinged)),
    (GOSSIP_EVENT_OVERFLOW, c"overflow", None),
    (GOSSIP_EVENT_SHUTDOWN, c"shutdown", None),
    (GOSSIP_EVENT_ASK_LOCAL_STATE, c"ask_local_state", None),
    (GOSSIP_EVENT_ASK_MERGE, c"ask_merge", None),
    (GOSSIP_EVENT_ASK_ALIVE, c"ask_alive", None),
    (GOSSIP_EVENT_ASK_TCP_PING, c"ask_tcp_ping", None),
    (GOSSIP_EVENT_ISOLATED, c"isolated", Some(EventKind::Isolated)),
    (GOSSIP_EVENT_HEALED, c"healed", Some(EventKind::Healed)),
    (GOSSIP_EVENT_MIGRATED, c"migrated", Some(EventKind::Migrated)),
    (GOSSIP_EVENT_SEEDS_TRIED, c"seeds_tried", Some(EventKind::SeedsTried)),
    (GOSSIP_EVENT_LOG, c"log", None),
    (GOSSIP_EVENT_BROADCASTS_LOST, c"broadcasts_lost", Some(EventKind::BroadcastsLost)),
    (GOSSIP_EVENT_RESULT, c"result", None),
    (GOSSIP_EVENT_RESTART, c"restart", Some(EventKind::Restarted)),
    (GOSSIP_EVENT_SUSPECT, c"suspect", Some(EventKind::Suspected)),
    (GOSSIP_EVENT_BROADCAST_ROOM, c"broadcast_room", Some(EventKind::BroadcastRoom)),
    (GOSSIP_EVENT_ENTRY, c"entry", Some(EventKind::Entry)),
    (GOSSIP_EVENT_DECLARED_DEAD, c"declared_dead", Some(EventKind::DeclaredDead)),
    (GOSSIP_EVENT_REQUEST, c"request", None),
    (GOSSIP_EVENT_SERVERS, c"servers", Some(EventKind::Servers)),
    (GOSSIP_EVENT_PUBLICATION, c"publication", None),
    (GOSSIP_EVENT_PUBLICATIONS_LOST, c"publications_lost", None),
];

impl gossip_event_type_t {
    pub(crate) fn name(self) -> &'static CStr {
        TYPES[self as usize].1
    }
}

/// The types that a queue receives by default.
pub(crate) const DEFAULT_TYPES: u64 = !(1 << GOSSIP_EVENT_SUSPECT as u64 | 1 << GOSSIP_EVENT_SERVERS as u64);

/// The kinds of the core for a mask of event types.
pub(crate) fn kinds_of(mask: u64) -> EventKinds {
    let selected = TYPES.iter().filter(|(number, ..)| mask >> *number as u64 & 1 == 1);
    selected.filter_map(|(.., kind)| *kind).chain([EventKind::Ended]).collect()
}

/// Returns the name of an event type, such as `join` or `ask_merge`, or `unknown`.
///
/// Memory: the string is static. Threads: any. Blocks: no.
#[unsafe(no_mangle)]
pub extern "C" fn gossip_event_type_name(event_type: i32) -> *const c_char {
    let kind = || usize::try_from(event_type).ok().and_then(|index| TYPES.get(index));
    or_on_panic(c"unknown", || kind().map_or(c"unknown", |(_, name, _)| name)).as_ptr()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mask_selects_exactly_its_types() {
        assert!(kinds_of(u64::MAX).contains(EventKind::Servers));
        for bit in 28..64 {
            assert_eq!(kinds_of(1 << bit), kinds_of(0), "bit {bit}");
            assert!(
                kinds_of(1 << GOSSIP_EVENT_SERVERS as u64 | 1 << bit).contains(EventKind::Servers),
                "bit {bit}"
            );
        }
    }

    #[test]
    fn the_table_is_in_the_order_of_the_numbers() {
        for (number, (kind, name, _)) in TYPES.iter().enumerate() {
            assert_eq!(*kind as usize, number);
            assert_eq!(
                format!("{kind:?}"),
                format!("GOSSIP_EVENT_{}", name.to_string_lossy().to_uppercase())
            );
        }
        for number in [-1, i32::try_from(TYPES.len()).unwrap()] {
            // SAFETY: the names are static C strings.
            assert_eq!(unsafe { CStr::from_ptr(gossip_event_type_name(number)) }, c"unknown");
        }
    }
}

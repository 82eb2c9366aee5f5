//! Kinds of events and questions, by the names of the hooks of `gossip.Delegate`.

use gossip_core::{Asks, EventKind, EventKinds, Notice};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;

const KINDS: &[(&str, EventKind)] = &[
    ("notify_join", EventKind::Joined),
    ("notify_leave", EventKind::Left),
    ("notify_update", EventKind::Updated),
    ("notify_conflict", EventKind::Conflict),
    ("notify_isolated", EventKind::Isolated),
    ("notify_healed", EventKind::Healed),
    ("notify_broadcasts_lost", EventKind::BroadcastsLost),
    ("notify_migrated", EventKind::Migrated),
    ("notify_seeds", EventKind::SeedsTried),
    ("notify_msg", EventKind::Message),
    ("merge_remote_state", EventKind::RemoteStateFrom),
    ("merge_remote_state_from", EventKind::RemoteStateFrom),
    ("notify_entry", EventKind::Entry),
    ("notify_restart", EventKind::Restarted),
    ("notify_declared_dead", EventKind::DeclaredDead),
    ("notify_suspect", EventKind::Suspected),
    ("notify_broadcast_room", EventKind::BroadcastRoom),
    ("notify_ping_complete", EventKind::Pinged),
    ("notify_shutdown", EventKind::Ended),
];

/// Hooks that need no kind: questions, and overflows, which a queue always reports.
const OTHERS: [&str; 5] =
    ["notify_overflow", "local_state", "notify_alive", "notify_merge", "allow_tcp_ping"];

/// The kinds of these names.
pub(crate) fn named(names: &[String]) -> PyResult<EventKinds> {
    names.iter().try_fold(EventKinds::NONE, |kinds, name| {
        match KINDS.iter().find(|(known, _)| known == name) {
            Some((_, kind)) => Ok(kinds.with(*kind)),
            None if OTHERS.contains(&name.as_str()) => Ok(kinds),
            None => Err(PyValueError::new_err(format!("{name:?} must name a hook"))),
        }
    })
}

/// The questions that these hooks answer.
pub(crate) fn asks(hooks: &[String]) -> Asks {
    let has = |name: &str| hooks.iter().any(|hook| hook == name);
    Asks {
        local_state: has("local_state"),
        admit_alive: has("notify_alive"),
        admit_merge: has("notify_merge"),
        allow_stream_ping: has("allow_tcp_ping"),
    }
}

/// The hook for a notice; `None` if Python has none.
pub(crate) fn name(notice: &Notice) -> Option<&'static str> {
    Some(match notice {
        Notice::Joined(_) => "notify_join",
        Notice::Left(_) => "notify_leave",
        Notice::Updated(_) => "notify_update",
        Notice::Conflict { .. } => "notify_conflict",
        Notice::Isolated => "notify_isolated",
        Notice::Healed { .. } => "notify_healed",
        Notice::BroadcastsLost => "notify_broadcasts_lost",
        Notice::Migrated(_) => "notify_migrated",
        Notice::SeedsTried(_) => "notify_seeds",
        Notice::Message(_) => "notify_msg",
        Notice::RemoteState { .. } | Notice::RemoteStateFrom(_) => "merge_remote_state",
        Notice::Entry(_) => "notify_entry",
        Notice::Restarted(_) => "notify_restart",
        Notice::DeclaredDead => "notify_declared_dead",
        Notice::Suspected(_) => "notify_suspect",
        Notice::BroadcastRoom => "notify_broadcast_room",
        Notice::Pinged { .. } => "notify_ping_complete",
        Notice::Overflow { .. } => "notify_overflow",
        Notice::Ended => "notify_shutdown",
        _ => return None,
    })
}

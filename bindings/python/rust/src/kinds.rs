//! Kinds of events and questions, by the names of the hooks of `gossip.Delegate`.

use gossip_core::{Asks, EventKind, EventKinds, Notice};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;

/// A notice goes to the first hook of its kind. Messages come first, because they are the most frequent.
const KINDS: &[(&str, EventKind)] = &[
    ("notify_msg", EventKind::Message),
    ("notify_join", EventKind::Joined),
    ("notify_leave", EventKind::Left),
    ("notify_update", EventKind::Updated),
    ("notify_conflict", EventKind::Conflict),
    ("notify_isolated", EventKind::Isolated),
    ("notify_healed", EventKind::Healed),
    ("notify_broadcasts_lost", EventKind::BroadcastsLost),
    ("notify_migrated", EventKind::Migrated),
    ("notify_seeds", EventKind::SeedsTried),
    ("merge_remote_state", EventKind::RemoteState),
    ("merge_remote_state_from", EventKind::RemoteState),
    ("notify_entry", EventKind::Entry),
    ("notify_restart", EventKind::Restarted),
    ("notify_declared_dead", EventKind::DeclaredDead),
    ("notify_servers", EventKind::Servers),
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
    // Every kind wants an overflow.
    if matches!(notice, Notice::Overflow { .. }) {
        return Some("notify_overflow");
    }
    KINDS.iter().find(|(_, kind)| EventKinds::NONE.with(*kind).want(notice)).map(|(name, _)| *name)
}

//! Selects the events that an application receives.

use crate::pool::api::action::Notice;

/// A kind of event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum EventKind {
    /// [`Notice::Joined`].
    Joined,
    /// [`Notice::Left`].
    Left,
    /// [`Notice::Updated`].
    Updated,
    /// [`Notice::Conflict`].
    Conflict,
    /// [`Notice::Message`]. Without it, reliable messages are refused.
    Message,
    /// [`Notice::RemoteState`].
    RemoteState,
    /// [`Notice::Pinged`]: one for each probe, about once a second.
    Pinged,
    /// [`Notice::Isolated`].
    Isolated,
    /// [`Notice::Healed`].
    Healed,
    /// [`Notice::Migrated`].
    Migrated,
    /// [`Notice::SeedsTried`].
    SeedsTried,
    /// [`Notice::Ended`]. A delegate always receives it.
    Ended,
    /// [`Notice::BroadcastsLost`].
    BroadcastsLost,
    /// [`Notice::Restarted`].
    Restarted,
    /// [`Notice::Suspected`]. Not part of [`EventKinds::ALL`].
    Suspected,
    /// [`Notice::BroadcastRoom`].
    BroadcastRoom,
    /// [`Notice::Entry`].
    Entry,
    /// [`Notice::DeclaredDead`].
    DeclaredDead,
    /// [`Notice::Servers`]. Not part of [`EventKinds::ALL`].
    Servers,
}

/// A set of event kinds. Overflow is always reported.
///
/// ```
/// use gossip_core::{EventKind, EventKinds};
///
/// let members = EventKinds::from_iter([EventKind::Joined, EventKind::Left, EventKind::Updated]);
/// assert!(members.contains(EventKind::Left) && !members.contains(EventKind::Pinged));
/// assert!(!EventKinds::ALL.without(EventKind::Pinged).contains(EventKind::Pinged));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct EventKinds(u64);

impl EventKinds {
    /// The default: every kind, including those of later versions, except [`Suspected`](EventKind::Suspected)
    /// and [`Servers`](EventKind::Servers). Add these with [`with`](Self::with).
    pub const ALL: Self = Self(u64::MAX).without(EventKind::Suspected).without(EventKind::Servers);

    /// No kind.
    pub const NONE: Self = Self(0);

    /// Adds `kind`.
    #[must_use]
    pub const fn with(self, kind: EventKind) -> Self {
        Self(self.0 | 1 << kind as u64)
    }

    /// Removes `kind`.
    #[must_use]
    pub const fn without(self, kind: EventKind) -> Self {
        Self(self.0 & !(1 << kind as u64))
    }

    /// Whether `kind` is in the set.
    pub const fn contains(self, kind: EventKind) -> bool {
        self.0 & 1 << kind as u64 != 0
    }

    /// The kinds that are in either set.
    #[must_use]
    pub const fn union(self, others: Self) -> Self {
        Self(self.0 | others.0)
    }

    /// Whether a program with these kinds receives `notice`.
    #[doc(hidden)]
    pub fn want(self, notice: &Notice) -> bool {
        self.contains(match notice {
            Notice::Joined(_) => EventKind::Joined,
            Notice::Left(_) => EventKind::Left,
            Notice::Updated(_) => EventKind::Updated,
            Notice::Conflict { .. } => EventKind::Conflict,
            Notice::Message(_) => EventKind::Message,
            Notice::RemoteState(_) => EventKind::RemoteState,
            Notice::Restarted(_) => EventKind::Restarted,
            Notice::Suspected(_) => EventKind::Suspected,
            Notice::Entry(_) => EventKind::Entry,
            Notice::DeclaredDead => EventKind::DeclaredDead,
            Notice::Servers => EventKind::Servers,
            Notice::BroadcastRoom => EventKind::BroadcastRoom,
            Notice::Pinged { .. } => EventKind::Pinged,
            Notice::Isolated => EventKind::Isolated,
            Notice::Healed { .. } => EventKind::Healed,
            Notice::Migrated(_) => EventKind::Migrated,
            Notice::SeedsTried(_) => EventKind::SeedsTried,
            Notice::Ended => EventKind::Ended,
            Notice::BroadcastsLost => EventKind::BroadcastsLost,
            Notice::Overflow { .. } => return true,
        })
    }
}

impl Default for EventKinds {
    fn default() -> Self {
        Self::ALL
    }
}

impl FromIterator<EventKind> for EventKinds {
    fn from_iter<I: IntoIterator<Item = EventKind>>(kinds: I) -> Self {
        kinds.into_iter().fold(Self::NONE, Self::with)
    }
}

//! The facts about a worker that decide whether it asks for the seed port, or gives way.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, watch};

use crate::net::worker::own_listeners::{ListenerKey, OwnListeners};

/// The seed port is in use, and its holder has no doors for this application.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UnknownHolder {
    /// The socket that can't be bound.
    pub(crate) addr: SocketAddr,
    pub(crate) protocol: &'static str,
}

/// Any thread may change it. The task of the seed port reads it.
#[derive(Debug, Default)]
pub(crate) struct SeedRole {
    /// A checksum of the label of the first pool, or 0 without one.
    application: AtomicU32,
    listeners: Mutex<OwnListeners>,
    is_agent: AtomicBool,
    has_joined: AtomicBool,
    changes: Notify,
    unknown_holder: watch::Sender<Option<UnknownHolder>>,
}

impl SeedRole {
    /// Only workers with the same label hand the port over to each other.
    pub(crate) fn set_application(&self, label: &[u8]) {
        self.application.store(crc32fast::hash(label).max(1), Relaxed);
        self.changes.notify_one();
    }

    /// The listeners are those of an agent, and not of the application.
    pub(crate) fn mark_as_agent(&self) {
        self.set(&self.is_agent, true);
    }

    pub(crate) fn is_agent(&self) -> bool {
        self.is_agent.load(Relaxed)
    }

    /// The first pool has another member.
    pub(crate) fn mark_as_joined(&self) {
        self.set(&self.has_joined, true);
    }

    pub(crate) fn has_joined(&self) -> bool {
        self.has_joined.load(Relaxed)
    }

    /// It changes when such a holder appears or disappears.
    pub(crate) fn unknown_holder(&self) -> watch::Receiver<Option<UnknownHolder>> {
        self.unknown_holder.subscribe()
    }

    pub(super) fn set_unknown_holder(&self, holder: Option<UnknownHolder>) {
        self.unknown_holder
            .send_if_modified(|old| std::mem::replace(old, holder).is_some() != holder.is_some());
    }

    pub(in crate::net) fn on_opened(&self, key: ListenerKey) {
        self.listeners().on_opened(key);
        self.changes.notify_one();
    }

    pub(in crate::net) fn on_closed(&self, key: ListenerKey) {
        self.listeners().on_closed(key);
        self.changes.notify_one();
    }

    pub(super) fn listeners(&self) -> MutexGuard<'_, OwnListeners> {
        self.listeners.lock()
    }

    pub(super) fn application(&self) -> Option<u32> {
        Some(self.application.load(Relaxed)).filter(|checksum| *checksum != 0)
    }

    pub(super) fn serves_clients(&self) -> bool {
        !self.listeners().is_empty() && !self.is_agent.load(Relaxed)
    }

    /// A worker asks only after its join. It may need the holder for that, and one with the wrong key never gets so far.
    pub(super) fn asks(&self) -> bool {
        self.serves_clients() && self.has_joined.load(Relaxed)
    }

    /// Waits for a change since the previous call.
    pub(super) async fn changed(&self) {
        self.changes.notified().await;
    }

    fn set(&self, flag: &AtomicBool, value: bool) {
        if flag.swap(value, Relaxed) != value {
            self.changes.notify_one();
        }
    }
}

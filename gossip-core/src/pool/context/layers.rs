//! The layers around a pool's messages, which can change while it runs: keys, encryption and label.
//!
//! A cluster can turn on encryption or change its label without an outage if each node first accepts both forms, then
//! sends the new one, and then requires it (Go: `GossipVerifyIncoming`, `GossipVerifyOutgoing`; Go has no such steps
//! for labels).
//!
//! A node that knows only one label drops packets with the other. So a pool that accepts the next label remembers which
//! addresses last used it, and uses it for them too. It passes updates and indirect probes between the two groups. A
//! pool that has switched to the next label uses it for every address; otherwise two nodes that each followed the other
//! would keep the former label.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use crate::wire::budget::Budget;
use crate::wire::label::WhichLabel;
use crate::wire::layers::Wire;

/// The most addresses whose label is remembered.
const SPEAKERS_MAX: usize = 65_536;

#[derive(Debug)]
pub(crate) struct Layers {
    own: Arc<Wire>,
    /// The layers with the next label, if the pool accepts one.
    next: Option<Arc<Wire>>,
    /// Addresses that last sent with the next label.
    speakers: BTreeSet<SocketAddr>,
    generation: u64,
}

impl Layers {
    pub(crate) fn new(wire: Wire, accepts_next: bool) -> Self {
        let mut layers = Self { own: Arc::new(wire), next: None, speakers: BTreeSet::new(), generation: 0 };
        layers.accept_next(accepts_next);
        layers
    }

    pub(crate) fn own(&self) -> &Arc<Wire> {
        &self.own
    }

    /// The layers for sending to `peer`.
    pub(crate) fn to(&self, peer: SocketAddr) -> &Arc<Wire> {
        self.next.as_ref().filter(|_| self.speakers.contains(&peer)).unwrap_or(&self.own)
    }

    pub(crate) fn generation(&self) -> u64 {
        self.generation
    }

    /// A datagram from `from` was accepted with one of the two labels.
    pub(crate) fn on_label(&mut self, from: SocketAddr, which: WhichLabel) {
        match which {
            WhichLabel::Own => drop(self.speakers.remove(&from)),
            WhichLabel::Other => drop(self.remember(from)),
        }
    }

    /// `peer` has closed a connection without a response. Switches it to the other label, and returns true if that is
    /// the next one, which is worth another attempt. A peer that closed on the next label may have had another reason.
    pub(crate) fn try_next_label(&mut self, peer: SocketAddr) -> bool {
        !self.speakers.remove(&peer) && self.remember(peer)
    }

    fn remember(&mut self, speaker: SocketAddr) -> bool {
        self.next.is_some() && self.speakers.len() < SPEAKERS_MAX && self.speakers.insert(speaker)
    }

    pub(super) fn change(&mut self, wire: Wire) {
        self.own = Arc::new(wire);
        self.accept_next(self.next.is_some());
        self.generation += 1;
    }

    pub(crate) fn set_budget(&mut self, budget: Budget) {
        self.own = Arc::new(Wire { budget, ..Wire::clone(&self.own) });
        self.accept_next(self.next.is_some());
    }

    /// The labels have changed. `accepts_next` says whether the second label is a next one rather than a former one.
    pub(crate) fn forget_speakers(&mut self, accepts_next: bool) {
        self.speakers.clear();
        self.accept_next(accepts_next);
    }

    fn accept_next(&mut self, accepts_next: bool) {
        self.next = self.own.with_labels_swapped().filter(|_| accepts_next).map(Arc::new);
    }
}

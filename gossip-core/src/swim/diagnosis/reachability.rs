//! Records the evidence for [unreachable nodes](super::unreachable), and compares it with the member list.

use std::net::SocketAddr;

use crate::base::time::Time;
use crate::swim::diagnosis::evidence::ProbeEnd;
use crate::swim::diagnosis::unreachable::{Observed, UnreachableNode};
use crate::swim::node::{Node, State};
use crate::swim::roster::Record;
use crate::swim::swim::Swim;

/// The failures before a warning. A failed connection takes fewer lost packets than a silent check.
const SILENCES_TO_WARN: u32 = 2;
const FAILED_CONNECTIONS_TO_WARN: u32 = 3;

/// Whether this node has never received a datagram from the advertised address of a member.
fn is_unheard(record: &Record) -> bool {
    record.last_heard() == Time::ZERO && record.last_acked() == Time::ZERO
}

impl Swim {
    /// `node` has sent its state on a connection with `peer`.
    pub(crate) fn note_sender(&mut self, now: Time, node: &Node, peer: SocketAddr) {
        let is_member = self.roster.get(node.name.as_bytes()).is_some_and(|record| record.state.is_live());
        let observations = &mut self.alarms.observations;
        if node.addr.socket_addr() == peer {
            observations.forget(node.name.as_bytes());
        } else if !is_member && node.name != self.name {
            let seen_at = Some(peer.ip().to_canonical());
            observations.update(node, |it| (it.node.seen_at, it.responded) = (seen_at, Some(now)));
        }
    }

    /// A pending member has answered none of the pings.
    pub(in crate::swim) fn note_silent_address(&mut self, now: Time, node: &Node) {
        // While this host has lost its own address, all other addresses are silent.
        if !self.alarms.address_lost {
            self.alarms.observations.on_failure(now, node, SILENCES_TO_WARN);
        }
    }

    /// The connection for a ping of `node` could not be established.
    pub(crate) fn note_failed_connection(&mut self, now: Time, node: &Node) {
        let is_pending = self.is_checking(node.addr.socket_addr());
        let observations = &mut self.alarms.observations;
        let Some(record) = self.roster.get(node.name.as_bytes()).filter(|it| it.state.is_live()) else {
            if is_pending {
                observations.update(node, |it| it.has_failed = true);
            }
            return;
        };
        if !is_unheard(record) || self.alarms.address_lost {
            return;
        }
        let silence = record.history.as_ref().and_then(|history| history.silence.as_ref());
        if let Some(relayed) = silence.filter(|silence| matches!(silence.end, ProbeEnd::Relayed(_))) {
            observations.on_relayed_answer(relayed.ended, node);
        }
        if observations.is_relayed(node) {
            observations.on_failure(now, node, FAILED_CONNECTIONS_TO_WARN);
        }
    }

    /// The nodes that are running, but don't respond at their advertised addresses.
    pub(crate) fn unreachable_nodes(&self, now: Time) -> impl Iterator<Item = &UnreachableNode> {
        let has_failed = |it: &&Observed| it.has_failed && !self.is_in_first_check(it);
        self.doubtful_nodes(now).filter(has_failed).map(|it| &it.node)
    }

    /// Whether `unreachable_nodes` may soon have further ones.
    pub(crate) fn checks_advertised_addresses(&self, now: Time) -> bool {
        // A check has three pings. It may begin late, or go on unnoticed if a member has the same address.
        let is_new = |at| now < at + self.tuning.probe_timeout.saturating_mul(8);
        self.doubtful_nodes(now)
            .any(|it| self.is_in_first_check(it) || !it.has_failed && it.responded.is_some_and(is_new))
    }

    fn is_in_first_check(&self, observed: &Observed) -> bool {
        observed.failures == 0 && self.is_checking(observed.node.advertised)
    }

    fn doubtful_nodes(&self, now: Time) -> impl Iterator<Item = &Observed> {
        let is_doubtful = |observed: &Observed| match self.roster.get(observed.node.name.as_bytes()) {
            Some(record) if record.state == State::Alive => {
                observed.is_relayed
                    && is_unheard(record)
                    && record.node.addr.socket_addr() == observed.node.advertised
            }
            // A member that is suspect or gone is explained otherwise, unless it has responded since.
            record => record.is_none_or(|record| observed.responded > Some(record.since)),
        };
        self.alarms.observations.nodes.iter().filter(move |it| it.is_running(now) && is_doubtful(it))
    }
}

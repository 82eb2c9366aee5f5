//! Notices nodes that are running, but don't respond at the address that they advertise.
//!
//! A node is known to run if it sends its state or a ping, or if it answers another member. Its address has failed if
//! the check of a pending member finds it silent. If other members have vouched for it, a failed connection is the evidence.
//! This only observes the usual checks, and sends nothing.
//!
//! A node may have crashed just after its response. So one failure is reported only briefly, to those who ask. The log
//! waits until the node has responded again, and its address has failed again.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use crate::base::limit::{Limiter, warn_limited};
use crate::base::name::NodeName;
use crate::base::printable::Line;
use crate::base::time::Time;
use crate::swim::node::Node;

/// The most nodes that are observed. One name is enough for an operator to find the cause.
const OBSERVED_MAX: usize = 64;

/// How long a response counts, if the address has failed only once.
const RESPONSE_COUNTS: Duration = Duration::from_secs(15);

/// The same after further failures. Members try a missing seed several times meanwhile.
const REPEATED_RESPONSE_COUNTS: Duration = Duration::from_secs(90);

/// A node that is running, but doesn't respond at its advertised address. It prints as a sentence with the remedy.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnreachableNode {
    /// Its name.
    pub name: NodeName,
    /// The address that it advertises.
    pub advertised: SocketAddr,
    /// The address at which it has responded, or from which it has connected. `None` if only other members reach it.
    pub seen_at: Option<IpAddr>,
}

impl UnreachableNode {
    fn hint(&self) -> &'static str {
        match self.seen_at {
            Some(ip) if ip == self.advertised.ip() => {
                "open that port for TCP and UDP, and for workers all worker_ports; if the port is translated, set advertise_port on that node"
            }
            Some(_) => {
                "set advertise_addr (GOSSIP_ADVERTISE) on that node to an address that all members can reach; if the address is right, open that port, and for workers all worker_ports"
            }
            None => {
                "set advertise_addr (GOSSIP_ADVERTISE) on that node to an address that all members can reach, or check the routes and firewalls between the two"
            }
        }
    }
}

impl fmt::Display for UnreachableNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.seen_at {
            Some(ip) => write!(f, "{} is running at {ip}", Line(&self.name))?,
            None => write!(f, "{} responds to other members", Line(&self.name))?,
        }
        write!(f, ", but this node cannot reach its advertised address {}; {}", self.advertised, self.hint())
    }
}

#[derive(Debug, Default)]
pub(in crate::swim) struct Observations {
    pub(super) nodes: Vec<Observed>,
    limiter: Limiter,
}

#[derive(Debug)]
pub(super) struct Observed {
    pub(super) node: UnreachableNode,
    /// When it was last known to run.
    pub(super) responded: Option<Time>,
    /// It has answered other members, so it may become a member without a response to this node.
    pub(super) is_relayed: bool,
    pub(super) has_failed: bool,
    /// The failures that followed a response, and the time of the last one.
    pub(super) failures: u32,
    counted: Option<Time>,
}

impl Observed {
    fn is_about(&self, node: &Node) -> bool {
        self.node.advertised == node.addr.socket_addr() && self.node.name == node.name
    }

    pub(super) fn is_running(&self, now: Time) -> bool {
        let counts = if self.failures > 1 { REPEATED_RESPONSE_COUNTS } else { RESPONSE_COUNTS };
        self.responded.is_some_and(|at| now < at + counts)
    }
}

impl Observations {
    /// Changes what is known about `node`, which is observed from now on.
    pub(super) fn update(&mut self, node: &Node, change: impl FnOnce(&mut Observed)) {
        if let Some(observed) = self.nodes.iter_mut().find(|it| it.is_about(node)) {
            return change(observed);
        }
        let oldest = self.nodes.iter().enumerate().min_by_key(|(_, it)| it.responded);
        if let Some((position, _)) = oldest.filter(|_| self.nodes.len() >= OBSERVED_MAX) {
            self.nodes.remove(position);
        }
        let node =
            UnreachableNode { name: node.name.clone(), advertised: node.addr.socket_addr(), seen_at: None };
        let mut observed = Observed {
            node,
            responded: None,
            is_relayed: false,
            has_failed: false,
            failures: 0,
            counted: None,
        };
        change(&mut observed);
        self.nodes.push(observed);
    }

    pub(super) fn on_failure(&mut self, now: Time, node: &Node, failures_to_warn: u32) {
        let Some(observed) = self.nodes.iter_mut().find(|it| it.is_about(node)) else { return };
        observed.has_failed = true;
        // In a large pool, minutes pass between two probes of a member.
        let is_recent = observed.is_relayed || observed.is_running(now);
        if observed.responded <= observed.counted || !is_recent {
            return;
        }
        observed.counted = Some(now);
        observed.failures = observed.failures.saturating_add(1);
        if observed.failures >= failures_to_warn {
            let (node, hint) = (&observed.node, observed.node.hint());
            warn_limited!(
                self.limiter, now, reason: hint, "a node is running, but its advertised address cannot be reached",
                hint: hint, member = %node.name, advertised = %node.advertised,
                seen_at = node.seen_at.map(tracing::field::display)
            );
        }
    }

    pub(super) fn is_relayed(&self, node: &Node) -> bool {
        self.nodes.iter().any(|it| it.is_relayed && it.is_about(node))
    }

    /// A node that isn't a member has sent a ping.
    pub(in crate::swim) fn on_ping(&mut self, now: Time, name: &[u8]) {
        for observed in self.nodes.iter_mut().filter(|it| it.node.name.as_bytes() == name) {
            observed.responded = observed.responded.and(Some(now));
        }
    }

    /// A node has answered another member.
    pub(in crate::swim) fn on_relayed_answer(&mut self, at: Time, node: &Node) {
        self.update(node, |it| (it.responded, it.is_relayed) = (it.responded.max(Some(at)), true));
    }

    /// The node has answered at its advertised address, or has left.
    pub(in crate::swim) fn forget(&mut self, name: &[u8]) {
        self.nodes.retain(|it| it.node.name.as_bytes() != name);
    }
}

//! The checked configuration of the rules. `pool/api/config.rs` explains each value.

use std::time::Duration;

use crate::base::networks::Networks;
use crate::swim::node::Versions;
use crate::wire::message::feature;

/// The shortest pause between two rounds of messages, however short the configured intervals are.
pub(crate) const PAUSE_MIN: Duration = Duration::from_millis(10);

/// Protection against wrong suspicions. Pools have both; the simulator turns them off to measure their effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Guards {
    /// A ping to a suspect tells it of the suspicion: Lifeguard's buddy system.
    pub buddy: bool,
    /// The checks in `suspicions` and `arrivals` that memberlist does not have.
    pub verify_reports: bool,
}

/// The settings of the membership rules, taken from a pool's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tuning {
    /// The protocol versions that this node announces.
    pub versions: Versions,
    /// This node relays broadcasts.
    pub relay: bool,
    /// This node takes part in the shared map. Needs `relay`.
    pub map: bool,
    /// Whether it also saves that in a file.
    pub map_file: bool,
    /// Zero turns probes off.
    pub probe_interval: Duration,
    /// How long a probe waits for a direct ack.
    pub probe_timeout: Duration,
    /// How many members are asked to ping a node that hasn't responded.
    pub indirect_checks: usize,
    /// Whether such a node is also pinged over TCP.
    pub stream_pings: bool,
    /// The health score stays below this bound.
    pub awareness_max: u32,
    /// Scales the shortest suspicion.
    pub suspicion_mult: u32,
    /// The longest suspicion, as a multiple of the shortest.
    pub suspicion_max_timeout_mult: u32,
    /// The protections against false deaths that are in use.
    pub guards: Guards,
    /// Scales how often a broadcast is sent.
    pub retransmit_mult: u32,
    /// Zero turns gossip off.
    pub gossip_interval: Duration,
    /// How many members get gossip in each interval.
    pub gossip_nodes: usize,
    /// How long dead members get gossip and are remembered.
    pub gossip_to_the_dead: Duration,
    /// Zero turns periodic push/pulls off.
    pub push_pull_interval: Duration,
    /// The time limit of an exchange over TCP.
    pub stream_timeout: Duration,
    /// The time within which the application must admit a node.
    pub query_timeout: Duration,
    /// After this time, the name of a dead member may move; zero is never.
    pub dead_node_reclaim: Duration,
    /// Empty allows all.
    pub allowed_networks: Networks,
    /// Nodes in the table, dead ones and this one included.
    pub max_members: usize,
}

/// `gossip_nodes`, `gossip_interval` and `retransmit_mult` of the presets `lan`, `wan` and `local`.
const PRESETS: [(usize, Duration, u32); 3] = [
    (3, Duration::from_millis(200), 4),
    (4, Duration::from_millis(500), 4),
    (3, Duration::from_millis(100), 2),
];

impl Tuning {
    /// Whether a large pool may gossip less. A user who has tuned gossip gets what the settings say. Probes and push/pulls
    /// must be on, because they bring the news to the few members that have missed it.
    pub(super) fn allows_quiet_updates(&self) -> bool {
        PRESETS.contains(&(self.gossip_nodes, self.gossip_interval, self.retransmit_mult))
            && !self.probe_interval.is_zero()
            && !self.push_pull_interval.is_zero()
            && self.guards.verify_reports
    }

    /// The [`feature`] bits that this node announces.
    pub(super) fn features(&self) -> u8 {
        let file = if self.map_file { feature::FILE } else { 0 };
        match (self.relay, self.map) {
            (false, _) => 0,
            (true, false) => feature::RELAY | feature::BROADCAST_SYNC,
            (true, true) => feature::RELAY | feature::BROADCAST_SYNC | feature::MAP | feature::ROLL | file,
        }
    }
}

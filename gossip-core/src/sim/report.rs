//! The statistics of a run, as plain data that can be compared between runs.

use std::fmt;
use std::time::Duration;

use crate::base::time::Time;
use crate::sim::network::fabric::HostTraffic;
use crate::sim::network::ports::HostId;

/// The statistics of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The seed of the run.
    pub seed: u64,
    /// The number of nodes.
    pub hosts: usize,
    /// Virtual time that has passed.
    pub elapsed: Duration,
    /// Time that nodes were up, summed over all nodes.
    pub uptime: Duration,
    /// The number of events that the simulator has run.
    pub events: u64,
    /// A hash over all events: equal runs have equal fingerprints.
    pub fingerprint: u64,
    /// The crashes in their order, with the times until they were detected.
    pub detections: Vec<Detection>,
    /// Suspicions of nodes that were running and not paused, counted once for each observer.
    pub suspicions: u64,
    /// Nodes that were declared dead although they were running and not paused, counted once for each observer.
    pub false_alarms: u64,
    /// The total traffic of all nodes.
    pub traffic: HostTraffic,
}

/// A crash, and how long the other nodes took to detect it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Detection {
    /// The node that crashed.
    pub host: HostId,
    /// When it crashed.
    pub at: Time,
    /// For each node that declared the node dead, the time since the crash, shortest first.
    pub after: Vec<Duration>,
}

impl Detection {
    /// The time until the first node declared the node dead.
    pub fn first(&self) -> Option<Duration> {
        self.after.first().copied()
    }

    /// The median of the times in `after`.
    pub fn median(&self) -> Option<Duration> {
        self.after.get(self.after.len() / 2).copied()
    }

    /// The longest of the times in `after`.
    pub fn last(&self) -> Option<Duration> {
        self.after.last().copied()
    }
}

impl Report {
    /// False positives per hour of a node's uptime.
    pub fn false_alarms_per_node_hour(&self) -> f64 {
        self.false_alarms as f64 * 3600.0 / self.uptime.as_secs_f64().max(1.0)
    }

    /// Bytes sent over UDP and TCP, per second of a node's uptime.
    pub fn bytes_per_node_second(&self) -> f64 {
        let bytes = self.traffic.datagram_bytes + self.traffic.stream_bytes;
        bytes as f64 / self.uptime.as_secs_f64().max(1.0)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "seed {}: {} nodes, {:?}, {} events", self.seed, self.hosts, self.elapsed, self.events)?;
        writeln!(f, "  fingerprint      {:016x}", self.fingerprint)?;
        writeln!(f, "  suspicions       {}", self.suspicions)?;
        writeln!(
            f,
            "  false alarms     {} ({:.3} per node-hour)",
            self.false_alarms,
            self.false_alarms_per_node_hour()
        )?;
        writeln!(f, "  bytes            {:.0} per node-second", self.bytes_per_node_second())?;
        for crash in &self.detections {
            let first = crash.first();
            let median = crash.median();
            let last = crash.last();
            writeln!(
                f,
                "  crash of {} at {:?}: first {first:?}, median {median:?}, last {last:?}",
                crash.host.index(),
                crash.at
            )?;
        }
        Ok(())
    }
}

/// The cause of a scenario's failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The seed of the run.
    pub seed: u64,
    /// The virtual time of the failure.
    pub at: Time,
    /// The error message.
    pub what: String,
}

impl HostTraffic {
    pub(crate) fn plus(self, other: &Self) -> Self {
        Self {
            datagrams: self.datagrams + other.datagrams,
            datagram_bytes: self.datagram_bytes + other.datagram_bytes,
            dropped: self.dropped + other.dropped,
            doubled: self.doubled + other.doubled,
            corrupted: self.corrupted + other.corrupted,
            unroutable: self.unroutable + other.unroutable,
            streams: self.streams + other.streams,
            stream_bytes: self.stream_bytes + other.stream_bytes,
        }
    }
}

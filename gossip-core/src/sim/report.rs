//! What a run cost and how well it went: plain data, comparable between runs.

use std::fmt;
use std::time::Duration;

use crate::base::time::Time;
use crate::sim::network::fabric::Traffic;
use crate::sim::network::ports::HostId;

/// A run, summed up.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    pub seed: u64,
    pub hosts: usize,
    /// Virtual time that has passed.
    pub elapsed: Duration,
    /// Time that hosts were up, summed over all hosts.
    pub uptime: Duration,
    pub events: u64,
    /// A hash over all events: equal runs have equal fingerprints.
    pub fingerprint: u64,
    /// Each crash and who found it when, in the order of crashing.
    pub detections: Vec<Detection>,
    /// Suspicions of nodes that were up and awake, each observer counted.
    pub suspicions: u64,
    /// Nodes that were up and awake but declared dead, each observer counted.
    pub false_alarms: u64,
    /// What all hosts sent together.
    pub traffic: Traffic,
}

/// A crash and who found it when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Detection {
    pub host: HostId,
    pub at: Time,
    /// From the crash until another declared it dead, shortest first.
    pub after: Vec<Duration>,
}

impl Detection {
    /// Until the first declared it dead.
    pub fn first(&self) -> Option<Duration> {
        self.after.first().copied()
    }

    /// Until half of those who ever did had declared it dead.
    pub fn median(&self) -> Option<Duration> {
        self.after.get(self.after.len() / 2).copied()
    }

    /// Until the last of those who ever did had declared it dead.
    pub fn last(&self) -> Option<Duration> {
        self.after.last().copied()
    }
}

impl Report {
    /// False alarms for each hour that one node was up.
    pub fn false_alarms_per_node_hour(&self) -> f64 {
        self.false_alarms as f64 * 3600.0 / self.uptime.as_secs_f64().max(1.0)
    }

    /// Bytes sent, datagrams and streams, in each second that one node was up.
    pub fn bytes_per_node_second(&self) -> f64 {
        let bytes = self.traffic.datagram_bytes + self.traffic.stream_bytes;
        bytes as f64 / self.uptime.as_secs_f64().max(1.0)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "seed {}: {} hosts, {:?}, {} events", self.seed, self.hosts, self.elapsed, self.events)?;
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

/// What made a scenario fail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub seed: u64,
    pub at: Time,
    pub what: String,
}

impl Traffic {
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

//! The statistics of a pool, from its machine, its driver, its port and its callbacks.

use std::time::Duration;

use crate::base::histogram::{Histogram, Seconds};
use crate::base::rows::{duration_rows, rows};
use crate::net::stats::Counter;
use crate::net::wait::queue::QueueStats;
use crate::pool::api::stats::Stats;
use crate::runtime::events::backlog::Depth;

/// The counters and gauges of a pool.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct PoolStats {
    /// The protocol's counters.
    pub machine: Stats,
    /// Datagrams dropped because the pool's inbox was full.
    pub inbox_dropped: u64,
    /// Datagrams dropped because the port had no buffer left for this pool.
    pub inbox_no_buffer: u64,
    /// Datagrams and connections that were still queued when the pool ended.
    pub inbox_abandoned: u64,
    /// Datagrams not sent because the socket did not accept them.
    pub send_dropped: u64,
    /// Inbound connections closed because the pool's queue was full.
    pub streams_dropped: u64,
    /// Inbound connections closed because too many were being served.
    pub streams_refused: u64,
    /// Messages and other events dropped because the delegate's queue was full. Membership changes are never dropped.
    pub messages_dropped: u64,
    /// Events that were still queued for the delegate when the pool ended.
    pub notices_abandoned: u64,
    /// Broadcasts refused because the queue was full, they were too large, or the node had left.
    pub broadcasts_refused: u64,
    /// Callbacks that panicked.
    pub callback_panics: u64,
    /// Questions answered too late or by default.
    pub questions_defaulted: u64,
    /// How often the process was paused for so long that a timer was 50 ms late.
    pub stalls: u64,
    /// 1 while the key file doesn't match the keys in use, so that this node couldn't rejoin after a restart (gauge).
    pub key_file_mismatch: u64,

    /// How long the pool's task worked without a break. Everything else in the pool waits meanwhile.
    pub turn_duration: Histogram<Seconds>,
    /// How long rounds of gossip took, from choosing members to sending, including other work that was due.
    pub gossip_duration: Histogram<Seconds>,

    /// Datagrams queued for the pool's task (gauge).
    pub inbox: Level,
    /// The highest level of `inbox` at the start of a turn.
    pub inbox_peak: u64,
    /// Connections queued for the pool's task (gauge).
    pub stream_inbox: Level,
    /// Inbound connections that are being served (gauge).
    pub streams_inbound: Level,
    /// Outbound connections (gauge).
    pub streams_outbound: u64,
    /// The capacity of the broadcast queue.
    pub broadcasts_limit: u64,
    /// Calls that wait for room for a broadcast (gauge).
    pub broadcasters_waiting: u64,
    /// Events queued for the delegate (gauge). Membership changes can exceed the limit.
    pub delegate: Level,
    /// The highest level of `delegate`.
    pub delegate_peak: u64,
    /// Bytes of messages and states queued for the delegate (gauge).
    pub delegate_bytes: Level,
    /// Questions queued for the delegate (gauge).
    pub questions: Level,
    /// The pool's [`Events`](crate::Events) queue, if it has one. Pools that share a queue each report all of it.
    pub events: Option<QueueStats>,
}

/// How full a bounded queue is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Level {
    /// The current level.
    pub now: u64,
    /// The capacity.
    pub limit: u64,
}

impl From<Level> for u64 {
    fn from(level: Level) -> Self {
        level.now
    }
}

impl PoolStats {
    /// All counters and gauges by name, with the count and sum of each histogram. Later versions keep these names and
    /// may add more.
    pub fn rows(&self) -> Vec<(String, u64)> {
        let mut rows = self.machine.rows();
        rows.extend(rows!(self,
            inbox_dropped inbox_no_buffer inbox_abandoned send_dropped streams_dropped streams_refused
            messages_dropped notices_abandoned broadcasts_refused callback_panics questions_defaulted stalls
            key_file_mismatch inbox inbox_peak stream_inbox streams_inbound streams_outbound broadcasts_limit broadcasters_waiting
            delegate delegate_peak delegate_bytes questions;
            machine turn_duration gossip_duration events));
        rows.extend(duration_rows("turn_duration", &self.turn_duration));
        rows.extend(duration_rows("gossip_duration", &self.gossip_duration));
        let events = self.events.unwrap_or_default();
        rows.push(("events".to_owned(), events.pending as u64));
        rows.push(("events_dropped".to_owned(), events.dropped));
        rows
    }
}

/// The counters outside the machine; `PoolStats` explains them.
#[derive(Debug, Default)]
pub(crate) struct RuntimeCounters {
    pub(crate) send_dropped: Counter,
    pub(crate) streams_refused: Counter,
    pub(crate) messages_dropped: Counter,
    pub(crate) notices_abandoned: Counter,
    pub(crate) packets_abandoned: Counter,
    pub(crate) callback_panics: Counter,
    pub(crate) questions_defaulted: Counter,
    pub(crate) stalls: Counter,
}

/// The counters of a driver and its machine.
#[derive(Debug, Clone, Default)]
pub(crate) struct DriverStats {
    pub(crate) machine: Stats,
    pub(crate) turns: TurnStats,
    /// Datagrams and connections queued for the driver.
    pub(crate) packets_waiting: usize,
    pub(crate) streams_waiting: usize,
    /// Open connections: the inbound ones, and all.
    pub(crate) streams_inbound: usize,
    pub(crate) streams_open: usize,
    /// Calls that wait for room for a broadcast.
    pub(crate) broadcasts_waiting: usize,
    pub(crate) broadcasts_refused: u64,
    pub(crate) has_key_file_mismatch: bool,
    /// The queues of the delegate. A running driver reads them, because it needs their locks.
    pub(crate) callbacks: Option<(Depth, usize)>,
}

/// How long the turns of a driver took.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TurnStats {
    /// Every turn, from its first input to its end.
    pub(crate) all: Histogram<Seconds>,
    /// The time spent on timers in turns that included a round of gossip.
    pub(crate) gossip: Histogram<Seconds>,
    /// The largest number of queued datagrams at the start of a turn.
    pub(crate) packets_peak: usize,
}

impl TurnStats {
    /// Records the duration of a turn, and the number of datagrams queued at its start.
    pub(crate) fn note(&mut self, took: Duration, packets: usize) {
        self.all.time(took);
        self.packets_peak = self.packets_peak.max(packets);
    }
}

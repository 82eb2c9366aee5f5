//! Collects the statistics of a pool.

use crate::net::port::POOL_STREAMS;
use crate::runtime::driver::streams::INBOUND_MAX;
use crate::runtime::events::callbacks::{BYTES_MAX, QUESTIONS_MAX};
use crate::runtime::node::pool::PoolInner;
use crate::runtime::stats::{DriverStats, Level, PoolStats};

impl PoolInner {
    /// Combines the driver's counters with those kept outside it.
    pub(crate) fn stats(&self, driver_stats: DriverStats) -> PoolStats {
        let DriverStats { machine, turns, .. } = driver_stats;
        let port = self.port_counters.snapshot();
        let counters = &self.resources.counters;
        let config = self.config.config();
        let (delegate, questions) = driver_stats.callbacks.unwrap_or_else(|| self.callbacks.depth());
        let queue = |waiting: usize, limit: usize| Level { now: waiting as u64, limit: limit as u64 };
        PoolStats {
            inbox_dropped: port.packets_dropped,
            inbox_no_buffer: port.packets_no_buffer,
            inbox_abandoned: counters.packets_abandoned.get(),
            send_dropped: counters.send_dropped.get(),
            streams_dropped: port.streams_dropped,
            streams_refused: counters.streams_refused.get(),
            messages_dropped: counters.messages_dropped.get(),
            notices_abandoned: counters.notices_abandoned.get(),
            broadcasts_refused: driver_stats.broadcasts_refused,
            callback_panics: counters.callback_panics.get(),
            questions_defaulted: counters.questions_defaulted.get(),
            stalls: counters.stalls.get(),
            key_file_mismatch: driver_stats.has_key_file_mismatch.into(),
            turn_duration: turns.all,
            gossip_duration: turns.gossip,
            inbox: queue(driver_stats.packets_waiting, config.handoff_queue_depth),
            inbox_peak: turns.packets_peak as u64,
            stream_inbox: queue(driver_stats.streams_waiting, POOL_STREAMS),
            streams_inbound: queue(driver_stats.streams_inbound, INBOUND_MAX),
            streams_outbound: (driver_stats.streams_open - driver_stats.streams_inbound) as u64,
            broadcasts_limit: config.broadcast_queue_depth as u64,
            broadcasters_waiting: driver_stats.broadcasts_waiting as u64,
            delegate: queue(delegate.queue.pending, config.message_queue_depth),
            delegate_peak: delegate.peak as u64,
            delegate_bytes: queue(delegate.bytes, BYTES_MAX),
            questions: queue(questions, QUESTIONS_MAX),
            events: self.callbacks.delegate_queue(),
            machine,
        }
    }
}

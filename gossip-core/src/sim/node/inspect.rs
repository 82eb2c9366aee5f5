//! The checks of a node: its member list and gauges after every event, and overdue work at intervals.

use crate::base::time::Time;
use crate::pool::machine::Machine;
use crate::pool::machine::relay_limits::{MISSING_MAX, OUTBOX_MAX, STORE_MAX, origins_max};
use crate::sim::checks::members::GroundTruth;
use crate::sim::node::{LATENESS, SimNode};
use crate::swim::node::State;

impl SimNode {
    /// Checks the invariants after an event, and reports any violation that the node has recorded.
    pub(crate) fn check(
        &mut self,
        now: Time,
        stalled_until: Option<Time>,
        truth: &mut GroundTruth,
    ) -> Result<(), String> {
        if let Some(what) = self.violation.take() {
            return Err(what);
        }
        if !self.turn.is_drained {
            return Ok(());
        }
        let Some(machine) = &self.machine else { return Ok(()) };
        if self.observer.is_some() {
            let result = self.map_observer.check(now, machine, stalled_until, &mut truth.expiries);
            result.map_err(|what| format!("in its map, {what}"))?;
        } else if machine.map().is_ok() {
            truth.expiries.note_unobserved(stalled_until);
        }
        if self.checked_version.replace(machine.version()) == Some(machine.version()) {
            return Ok(());
        }
        let Some(local) = machine.local() else { return Err("does not know itself".to_owned()) };
        truth.claim(local.name(), local.incarnation);
        // A node that leaves stays alive until it has delivered its data.
        let has_announced = machine.has_left() && local.state != State::Alive;
        let believed = if has_announced { State::Left } else { State::Alive };
        if local.state != believed {
            return Err(format!("holds itself {}, not {believed}", local.state));
        }
        let Some(observer) = &mut self.observer else { return Ok(()) };
        let counted = observer.check(now, machine.members(), truth)?;
        self.check_stats(machine, counted)
    }

    /// Checks that queues and tables are within their limits, and that the gauges match the `counted` members.
    fn check_stats(&self, machine: &Machine, counted: [u64; 4]) -> Result<(), String> {
        let stats = machine.stats();
        if stats.members != counted {
            return Err(format!("counts {:?} members, lists {counted:?}", stats.members));
        }
        let nodes: u64 = counted.iter().sum();
        let limit = self.pool.config().broadcast_queue_depth as u64 + nodes;
        if stats.broadcasts_queued > limit {
            return Err(format!("{} broadcasts wait, at most {limit} may", stats.broadcasts_queued));
        }
        let limits = [
            ("bytes of stored messages", stats.relay_kept_bytes, STORE_MAX),
            ("bytes of relay packets that wait", stats.relay_outbox_bytes, OUTBOX_MAX),
            ("missing messages", stats.relay_wanted, MISSING_MAX),
            ("origins of messages", stats.relay_origins, origins_max(self.pool.config())),
        ];
        for (what, count, limit) in limits {
            if count > limit as u64 {
                return Err(format!("{count} {what}, at most {limit} may be"));
            }
        }
        let open = self.connections.len();
        if open > EXCHANGES_MAX {
            return Err(format!("{open} exchanges are open, at most {EXCHANGES_MAX} may be"));
        }
        Ok(())
    }

    /// Describes the first task or exchange that is overdue.
    pub(crate) fn overdue(&mut self, now: Time) -> Option<String> {
        if self.is_paused() {
            return None;
        }
        let machine = self.machine.as_deref()?;
        // An exchange that waits for the application's state is not open yet.
        self.asks.retain(|_, deadline| *deadline + LATENESS >= now);
        let known = self.tasks.len() + self.connections.len() + 2 * self.asks.len();
        if machine.outstanding() > known {
            return Some(format!("{} things are outstanding, {known} at most can be", machine.outstanding()));
        }
        let tuning = self.pool.tuning();
        let timeout = tuning.stream_timeout;
        // A ping over a stream lasts as long as the round of its probe.
        let round = tuning.probe_interval * tuning.awareness_max;
        let patience = (timeout * 3 + self.pool.config().query_timeout * 2).max(round + LATENESS);
        for (id, connection) in &self.connections {
            // An idle exchange waits for the next message. A link or a watch may stay open for any time.
            let limit = (connection.begun + patience).max(connection.deadline + timeout);
            let exchange = &connection.exchange;
            if !exchange.is_idle() && !exchange.is_link() && exchange.poll_timeout().is_some() && now > limit
            {
                return Some(format!("{id:?} ({:?}) should have ended by {limit:?}", connection.side));
            }
        }
        for (id, &begun) in &self.tasks {
            let limit = begun + timeout * 30;
            if now > limit {
                return Some(format!("{id:?} should have been done by {limit:?}"));
            }
        }
        None
    }
}

/// Go's limit on inbound push/pulls, plus as many outbound ones.
const EXCHANGES_MAX: usize = 256;

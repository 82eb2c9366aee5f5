//! A map file is *behind* if it is new, or if its host stopped while another host kept running. Such a file may lack later
//! writes, however many hosts have one like it. `minimums.rs` says what that means for a new node.
//!
//! The host keeps a note beside the file. The last node of a host writes it at the end of its leave, and a ready node
//! removes it. A crash leaves no note.

use crate::base::time::Time;
use crate::pool::context::Freshness;
use crate::pool::machine::Machine;
use crate::pool::machine::readiness::state::Behind;
use crate::swim::node::State;
use crate::swim::roster::Record;

impl Machine {
    pub(in crate::pool::machine) fn note_file_behind(&mut self, is_behind: bool) {
        // A script without seeds may have created the file, and leaves no note.
        let is_behind = is_behind || self.map.as_ref().is_some_and(|map| !map.has_shared_entries());
        let freshness = if is_behind { Freshness::Behind } else { Freshness::Current };
        self.with_map(|map, _| map.add_freshness(freshness));
    }

    /// Whether the file is behind, if that has changed.
    pub(in crate::pool::machine) fn poll_behind(&mut self, now: Time) -> Option<bool> {
        // A command, or a node without seeds, may only be reading an outdated file.
        if self.context.is_command() || self.context.config.seeds.is_empty() {
            return None;
        }
        if self.has_left() {
            return self.behind_after_leave(now);
        }
        if self.startup.behind.has_removed_note {
            return None;
        }
        if self.may_serve() || self.map.as_ref()?.is_loaded() {
            self.startup.behind.ready_since.get_or_insert(now);
        }
        self.startup.behind.has_removed_note = self.has_saved_since(self.startup.behind.ready_since?);
        self.startup.behind.has_removed_note.then_some(false)
    }

    fn behind_after_leave(&mut self, now: Time) -> Option<bool> {
        let ready_since = self.startup.behind.ready_since?;
        let begun = *self.startup.behind.leave_begun.get_or_insert(now);
        if self.leaves.is_in_progress() {
            return None;
        }
        self.startup.behind = Behind::default();
        let context = &self.context;
        let heirs = self.map.as_ref()?.heirs().live(&context.swim);
        let staying: Vec<_> = heirs.filter(|it| it.state == State::Alive && !it.is_command()).collect();
        if staying.iter().any(|record| self.is_running_neighbour(record, begun)) {
            return None;
        }
        if context.counts_hosts() && staying.iter().any(|record| self.keeps_serving(record, begun)) {
            return Some(true);
        }
        self.has_saved_since(ready_since).then_some(false)
    }

    /// Whether the file has all that the map had at `time`.
    fn has_saved_since(&self, time: Time) -> bool {
        self.map.as_ref().is_some_and(|map| map.unsaved_since().is_none_or(|change| change > time))
    }

    /// Such a worker keeps the file current, and writes the note if it leaves after it was ready. A frozen one does neither.
    fn is_running_neighbour(&self, record: &Record, leave_begun: Time) -> bool {
        self.context.is_local_worker_addr(record.node.addr.socket_addr())
            && (self.has_taken_map(record) || record.last_heard() >= leave_begun)
    }

    /// Whether this member is on another host, and has been running during the leave. One that is still starting counts
    /// if it has taken the map, because it can then become ready and write without this host.
    fn keeps_serving(&self, record: &Record, leave_begun: Time) -> bool {
        let is_settled = record.since + self.context.config.tcp_timeout < leave_begun;
        let has_answered = record.last_heard() >= leave_begun;
        self.is_on_other_host(record) && (self.has_taken_map(record) || is_settled && has_answered)
    }

    fn has_taken_map(&self, record: &Record) -> bool {
        self.map.as_ref().is_some_and(|map| map.was_taken_by(&record.node.name))
    }
}

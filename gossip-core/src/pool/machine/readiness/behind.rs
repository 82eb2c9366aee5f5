//! The empty file `NAME.behind`, which says that another host kept running after the map file was last saved.
//!
//! A host whose saves fail can't store a new roll, but even a full disk has room for an empty file. A host with that note doesn't
//! count as a witness for its roll.
//!
//! The note also replaces the roll where there is none: after an update from 0.2.0, while members of that version run, and after a
//! rollback. `minimums.rs` says what it means then.

use crate::base::time::Time;
use crate::pool::context::Freshness;
use crate::pool::machine::Machine;
use crate::pool::machine::readiness::state::Behind;
use crate::pool::parts::map::has_other_host;

impl Machine {
    pub(in crate::pool::machine) fn note_file_behind(&mut self, is_behind: bool) {
        // A file without entries may be new.
        let is_behind = is_behind || self.map.as_ref().is_some_and(|map| !map.has_shared_entries());
        let freshness = if is_behind { Freshness::Behind } else { Freshness::Current };
        self.with_map(|map, _| map.add_freshness(freshness));
    }

    /// Whether the file is behind, if that has changed.
    pub(in crate::pool::machine) fn poll_behind(&mut self, now: Time) -> Option<bool> {
        if self.map.as_mut()?.roll_mut().take_stored_offline_write(&self.context) {
            return Some(false);
        }
        // A command, or a node without seeds, may only be reading an outdated file.
        if self.context.is_command() || self.context.config.seeds.is_empty() {
            return None;
        }
        // Beside a roll that names this host, the note would say that its saves have failed.
        if self.map.as_mut()?.roll_mut().take_stored_return() && !self.startup.behind.has_written_note {
            self.startup.behind.has_removed_note = true;
            return Some(false);
        }
        let (has_left, state, map) = (self.has_left(), &mut self.startup.behind, self.map.as_ref()?);
        if has_left && map.roll().has_signed_off() {
            let Behind { ready_since, has_removed_note, .. } = std::mem::take(state);
            return (ready_since.is_some() || has_removed_note).then_some(true);
        }
        if map.has_save_failed() && map.unsaved_since().is_some() {
            let is_due = self.startup.has_served && !state.has_written_note && has_other_host(&self.context);
            if is_due {
                *state = Behind { has_written_note: true, ..Behind::default() };
            }
            return is_due.then_some(true);
        }
        if self.startup.has_served && !has_left {
            state.ready_since.get_or_insert(now);
        }
        let ready_since = state.ready_since.filter(|_| !state.has_removed_note)?;
        state.has_removed_note = map.unsaved_since().is_none_or(|change| change > ready_since);
        state.has_written_note &= !state.has_removed_note;
        state.has_removed_note.then_some(false)
    }
}

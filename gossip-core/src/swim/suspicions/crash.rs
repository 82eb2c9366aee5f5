//! Records that a member's process has ended. `pool/parts/crashes` finds that out.

use std::borrow::Cow;

use tracing::debug;

use crate::base::addr::NodeAddr;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::boot_ids::Process;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::roster::Record;
use crate::swim::swim::Swim;
use crate::wire::encode::encode_crashed;
use crate::wire::message::{Alive, Dead};

impl Swim {
    /// The live member that a report of a crash is about. The boot id identifies the process, so the incarnation
    /// matters only if that number is unknown.
    pub(crate) fn reported_process(&self, dead: &Dead<'_>, boot_id: u64) -> Option<&Record> {
        let record = self.roster.get(&dead.node)?;
        let is_meant = match record.boot_ids().compare(boot_id) {
            Process::Unknown => dead.incarnation >= record.incarnation,
            process => process == Process::Same,
        };
        (is_meant && record.state.is_live() && record.node.name != self.name).then_some(record)
    }

    /// Declares a live member dead, without a suspicion.
    pub(crate) fn declare_crashed(
        &mut self,
        now: Time,
        name: &NodeName,
        incarnation: u32,
        witness: &NodeName,
    ) {
        debug!(member = %name, %witness, "the member's process has ended");
        let dead = Dead {
            incarnation,
            node: Cow::Borrowed(name.as_bytes()),
            from: Cow::Borrowed(witness.as_bytes()),
        };
        self.drop_suspicion(name.as_bytes());
        self.decline(now, &dead, None);
        let Some(record) = self.roster.get_mut(name.as_bytes()) else { return };
        record.history_mut().death = Death::Crash;
        // This replaces the ordinary message, so that a member that missed the report checks at once too.
        let boot_id = record.last_boot_id();
        self.broadcast(name.as_bytes(), None, |out| encode_crashed(&dead, boot_id, out));
    }

    /// Whether a new process at the address of a crashed member has come so soon that probes would have missed the
    /// crash. Programs that wait for the event *restarted* then get it with and without crash detection.
    pub(in crate::swim) fn is_quick_restart(&self, now: Time, alive: &Alive<'_>, addr: NodeAddr) -> bool {
        let Some(record) = self.roster.get(&alive.node) else { return false };
        // The known process has ended, so an unknown id is that of another.
        record.death() == Some(Death::Crash)
            && addr == record.node.addr
            && record.boot_ids().compare(alive.boot_id) != Process::Same
            && now.since(record.since) <= self.suspicion_terms().min + self.tuning.probe_interval
    }
}

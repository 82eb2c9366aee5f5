//! Processes that have ended, but aren't listed as live members.
//!
//! An announcement can arrive after its process has ended, for example if a node crashes just after a restart. The
//! process is then listed, and has to be checked although its FIN was seen earlier.

use std::collections::VecDeque;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::crashes::checks::Lead;
use crate::pool::parts::crashes::process::Process;

/// Only the latest ones are remembered. Probes find the others.
const REMEMBERED_MAX: usize = 64;

/// How many probe intervals an announcement may be late.
const REMEMBERED_INTERVALS: u32 = 10;

#[derive(Debug, Default)]
pub(super) struct EndedProcesses {
    /// The oldest first.
    list: VecDeque<EndedProcess>,
}

#[derive(Debug)]
struct EndedProcess {
    name: NodeName,
    boot_id: u64,
    lead: Lead,
    until: Time,
}

impl EndedProcesses {
    pub(super) fn add(&mut self, context: &Context, name: NodeName, boot_id: u64, lead: Lead) {
        if boot_id == 0 || self.list.iter().any(|ended| ended.boot_id == boot_id && ended.name == name) {
            return;
        }
        if self.list.len() == REMEMBERED_MAX {
            self.list.pop_front();
        }
        let until = context.now() + context.config.probe_interval.saturating_mul(REMEMBERED_INTERVALS);
        self.list.push_back(EndedProcess { name, boot_id, lead, until });
    }

    /// Removes and returns the processes that have become members meanwhile.
    pub(super) fn take_listed(&mut self, context: &Context) -> Vec<(Process, Lead)> {
        let mut listed = Vec::new();
        self.list.retain(|ended| {
            if ended.until < context.now() || ended.name == *context.swim.name() {
                return false;
            }
            let record = context.swim.roster().get(ended.name.as_bytes());
            match record.filter(|record| record.state.is_live() && record.last_boot_id() == ended.boot_id) {
                Some(record) => {
                    listed.push((Process::of(record), ended.lead.clone()));
                    false
                }
                None => true,
            }
        });
        listed
    }
}

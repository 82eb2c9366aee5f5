//! Sends the report of a crash to every member. Gossip alone would need several rounds; it repairs the losses.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::swim::effect::Body;

/// So many datagrams are sent at a time, with this pause, so that they fit the send buffer of the socket.
const BURST: usize = 128;
const BURST_PAUSE: Duration = Duration::from_millis(1);

#[derive(Debug, Default)]
pub(super) struct CrashReports {
    queue: VecDeque<CrashReport>,
    next_burst: Time,
}

#[derive(Debug)]
struct CrashReport {
    node: NodeName,
    incarnation: u32,
    boot_id: u64,
    /// The members that haven't been sent the report yet, and whether each verifies checksums.
    members: Vec<(SocketAddr, bool)>,
}

impl CrashReports {
    pub(super) fn add(&mut self, context: &mut Context, node: NodeName, boot_id: u64, incarnation: u32) {
        let mut members = Vec::new();
        for record in context.swim.roster().iter() {
            if record.state.is_live() && record.node.name != *context.swim.name() {
                members.push((record.node.addr.socket_addr(), record.node.understands(5)));
            }
        }
        // A member that has just moved may list the process too.
        let moving = context.swim.claimants().filter(|(name, _)| *name != node);
        members.extend(moving.map(|(_, addr)| (*addr, false)));
        // Each witness has its table in another random order, so together they reach everyone sooner.
        self.queue.push_back(CrashReport { node, incarnation, boot_id, members });
    }

    /// When [`send`](Self::send) has something to do.
    pub(super) fn due(&self) -> Option<Time> {
        (!self.queue.is_empty()).then_some(self.next_burst)
    }

    pub(super) fn send(&mut self, context: &mut Context) {
        if self.due().is_none_or(|due| due > context.now()) {
            return;
        }
        self.next_burst = context.now() + BURST_PAUSE;
        let mut sent = 0;
        while let Some(report) = self.queue.front_mut() {
            if sent == BURST && !report.members.is_empty() {
                return;
            }
            let Some((to, crc)) = report.members.pop() else {
                self.queue.pop_front();
                continue;
            };
            let CrashReport { incarnation, boot_id, .. } = *report;
            context.swim.post(to, crc, Body::Crashed { node: report.node.clone(), incarnation, boot_id });
            sent += 1;
        }
    }
}

//! Notifies every member that an operator has forgotten a node.
//!
//! Gossip isn't enough. Only members that knew the node pass the message on, and after a while they may be a few among
//! many newer ones.

use std::sync::Arc;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::swim::effect::Body;
use crate::swim::pings::{ForgetPing, PingFor};
use crate::swim::swim::Swim;

/// Members that are notified at a time.
const AT_ONCE: usize = 64;

/// Notifications of a member that doesn't acknowledge them.
const TRIES: u32 = 8;

impl Swim {
    /// Tells each member that the node `name` has left.
    pub(crate) fn notify_all_of_forgotten(&mut self, now: Time, name: NodeName, incarnation: u32) {
        let queued = &mut self.suspicions.forgetting.queued;
        if queued.iter().any(|(queued, _)| *queued == name) {
            return;
        }
        queued.push_back((name, incarnation));
        if queued.len() == 1 {
            self.list_unaware();
            self.notify_of_forgotten(now);
        }
    }

    fn list_unaware(&mut self) {
        let others =
            self.roster.iter().filter(|record| record.state.is_live() && record.node.name != self.name);
        self.suspicions.forgetting.unaware = others.map(|record| Arc::clone(&record.node)).collect();
    }

    fn notify_of_forgotten(&mut self, now: Time) {
        while self.suspicions.forgetting.open < AT_ONCE {
            let forgetting = &mut self.suspicions.forgetting;
            let Some((forgotten, incarnation)) = forgetting.queued.front().cloned() else { return };
            if let Some(to) = forgetting.unaware.pop() {
                forgetting.open += 1;
                self.send_forget(now, ForgetPing { to, forgotten, incarnation, tries: 1 });
            } else {
                forgetting.queued.pop_front();
                forgetting.unaware = Vec::new();
                if !forgetting.queued.is_empty() {
                    self.list_unaware();
                }
            }
        }
    }

    fn send_forget(&mut self, now: Time, ping: ForgetPing) {
        let seq = self.fresh_seq();
        let forgotten = ping.forgotten.clone();
        self.post_to(&ping.to, Body::Forget { seq, forgotten, incarnation: ping.incarnation });
        self.pings.insert(seq, PingFor::Forget(ping), Some(now + self.tuning.probe_timeout));
    }

    pub(in crate::swim) fn forget_acked(&mut self, now: Time, seq: u32) {
        self.pings.remove(seq);
        self.forget_ended(now);
    }

    pub(in crate::swim) fn forget_due(&mut self, now: Time, ping: ForgetPing) {
        let is_member =
            |name: &NodeName| self.roster.get(name.as_bytes()).is_some_and(|it| it.state.is_live());
        if ping.tries < TRIES && is_member(&ping.to.name) && !is_member(&ping.forgotten) {
            self.send_forget(now, ForgetPing { tries: ping.tries + 1, ..ping });
        } else {
            self.forget_ended(now);
        }
    }

    fn forget_ended(&mut self, now: Time) {
        self.suspicions.forgetting.open -= 1;
        self.notify_of_forgotten(now);
    }
}

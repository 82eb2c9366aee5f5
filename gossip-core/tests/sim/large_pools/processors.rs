//! Workers that share a few processors. A worker is paused until it has had the CPU time for what it has just done. So
//! the more the workers send, the later they respond, as on an overloaded machine.

use std::collections::BTreeMap;

use gossip_core::Time;
use gossip_core::sim::{HostId, World};

/// The CPU seconds that the sender and the receiver each need. They fit the totals of real pools of 32 and 120 workers.
const DATAGRAM: f64 = 50e-6;
const CONNECTION: f64 = 250e-6;

pub(super) struct Processors {
    cores: f64,
    accounts: BTreeMap<HostId, Account>,
    scheduled: Time,
}

#[derive(Default)]
struct Account {
    /// The CPU seconds of all that the worker has done, and those that it has been given.
    needed: f64,
    given: f64,
}

impl Processors {
    pub(super) fn new(cores: f64) -> Self {
        Self { cores, accounts: BTreeMap::new(), scheduled: Time::ZERO }
    }

    /// Divides the time since the last call equally among the workers that need some.
    pub(super) fn schedule(&mut self, world: &mut World, workers: impl Iterator<Item = HostId> + Clone) {
        let span = world.now().since(std::mem::replace(&mut self.scheduled, world.now())).as_secs_f64();
        let mut waiting = Vec::new();
        for id in workers {
            let account = self.accounts.entry(id).or_default();
            if !world.is_paused(id) {
                account.needed = needed(world, id);
            }
            if account.needed > account.given {
                waiting.push(id);
            }
        }
        let share = span * (self.cores / waiting.len() as f64).min(1.0);
        for id in waiting {
            let account = self.accounts.get_mut(&id).unwrap();
            account.given = account.needed.min(account.given + share);
            if account.given < account.needed {
                world.pause(id);
            } else if world.is_paused(id) {
                world.resume(id);
            }
        }
    }
}

fn needed(world: &World, id: HostId) -> f64 {
    let (stats, sent) = (world.machine(id).stats(), world.traffic(id));
    (sent.datagrams + stats.packets_received) as f64 * DATAGRAM
        + (sent.streams + stats.streams_accepted) as f64 * CONNECTION
}

//! Injects the faults of a plan, and records them in the history.

use std::time::Duration;

use gossip_core::Time;
use gossip_core::internal::base::rng::Rng;
use gossip_core::internal::pool::api::migration::Step as Stage;
use gossip_core::sim::fabric::{Packet, PacketFate};

use super::{Item, Run, Task};
use crate::history::{FaultKind, Join, ProcessId};
use crate::plan::{Host, Step, key};

/// The changes of keys and labels. No host takes a step before all have taken the previous one.
#[derive(Debug)]
pub struct Rotations {
    /// Each step has the generation of its key, or `None` if it changes the label.
    steps: Vec<(Stage, Option<u8>)>,
    /// How many steps each host has taken.
    taken: Vec<usize>,
    generation: u8,
}

impl Rotations {
    pub fn new(hosts: usize) -> Self {
        Self { steps: Vec::new(), taken: vec![0; hosts], generation: 0 }
    }
}

impl Run<'_> {
    pub(super) fn inject(&mut self, step: Step) {
        let now = self.world.now();
        self.log(|| format!("{step:?}"));
        match step {
            Step::Join { from, to } if self.is_member(from) && self.is_member(to) => {
                let task = self.world.join(self.id(from), self.id(to));
                self.add_task(from, task, Task::Join(self.history.joins.len()));
                self.history.joins.push(Join { from, to, begun: now, joined: Time::FAR });
            }
            Step::Reset(a, b) => {
                self.world.reset_connections(self.id(a), self.id(b));
                self.history.add_fault(FaultKind::Reset, a, Some(b), now, now);
            }
            Step::Forget(a, b) => self.forget(a, b),
            Step::Lose { from, to, share, both_ways, time } => {
                let mut rng = Rng::from_seed(self.world.rng().child_seed());
                let guard = self.world.rule(move |packet: &Packet<'_>| {
                    let path = (packet.from.index(), packet.to.index());
                    let is_affected = path == (from, to) || (both_ways && path == (to, from));
                    if is_affected && rng.chance(share) { PacketFate::Drop } else { PacketFate::Pass }
                });
                self.schedule(now + time, Item::Heal(guard));
                self.history.add_fault(FaultKind::Loss, from, Some(to), now, now + time);
                // TCP's backoff can keep a connection silent after the loss has ended.
                self.history.add_fault(FaultKind::Silence, from, Some(to), now + time, now + time);
            }
            Step::Pause(host, time) if self.is_running(host) => {
                self.world.pause(self.id(host));
                self.programs[host].paused_until = now + time;
                self.schedule(now + time, Item::Resume(self.programs[host].process));
                self.history.add_fault(FaultKind::Pause, host, None, now, now + time);
            }
            Step::Kill { host, is_power_loss } => {
                for peer in (0..self.programs.len()).filter(|peer| is_power_loss && *peer != host) {
                    self.forget(host, peer);
                }
                self.kill(host);
            }
            Step::Restart { host, toggles_links } => self.restart(host, toggles_links),
            Step::Leave { host, timeout, exits } if self.is_member(host) => {
                self.history.processes[self.programs[host].process].began_leave = now;
                let task = self.world.leave_within(self.id(host), timeout);
                self.add_task(host, task, Task::Leave { deadline: now + timeout, exits });
            }
            Step::StopAccepting(host) if self.is_running(host) => {
                self.world.stop_accepting(self.id(host));
                let stopped = &mut self.history.processes[self.programs[host].process].stopped_accepting;
                *stopped = now.min(*stopped);
            }
            Step::Rotate { is_key, interval } => {
                self.rotations.generation += u8::from(is_key);
                let generation = is_key.then_some(self.rotations.generation);
                self.rotations
                    .steps
                    .extend([Stage::Accept, Stage::Speak, Stage::Require].map(|stage| (stage, generation)));
                self.rotate(interval);
            }
            Step::Forge { from, to, forgery } => {
                _ = self.forger.lock().unwrap().planned.insert((from, to), forgery)
            }
            Step::Replay(host) => self.replay(host),
            // The host isn't running, or is leaving.
            Step::Call(_)
            | Step::Join { .. }
            | Step::Pause(..)
            | Step::Leave { .. }
            | Step::StopAccepting(_) => {}
        }
    }

    fn is_member(&self, host: Host) -> bool {
        self.is_running(host) && self.process(host).began_leave == Time::FAR
    }

    fn forget(&mut self, a: Host, b: Host) {
        let is_opening = |from, to| {
            let mut connections = self.world.connections(self.id(from));
            connections
                .any(|open| open.peer == self.id(to) && open.is_outbound && !open.is_link && !open.is_watch)
        };
        let kind = if is_opening(a, b) || is_opening(b, a) {
            FaultKind::SilentHandshake
        } else {
            FaultKind::Silence
        };
        let now = self.world.now();
        self.history.add_fault(kind, a, Some(b), now, now);
        self.world.forget_connections(self.id(a), self.id(b));
    }

    pub(super) fn resume(&mut self, process: ProcessId) {
        let host = self.history.processes[process].host;
        if self.programs[host].process == process && self.world.is_up(self.id(host)) {
            self.log(|| format!("{host} resumes"));
            self.world.resume(self.id(host));
        }
    }

    pub(super) fn kill(&mut self, host: Host) {
        if !self.world.is_up(self.id(host)) {
            return;
        }
        let now = self.world.now();
        self.world.kill(self.id(host));
        self.history.processes[self.programs[host].process].ended = now;
        self.history.add_fault(FaultKind::Down, host, None, now, Time::FAR);
        for task in std::mem::take(&mut self.programs[host].tasks).into_values() {
            if let Task::Call(call) = task {
                self.history.calls[call].ended = now;
            }
        }
    }

    fn restart(&mut self, host: Host, toggles_links: bool) {
        self.kill(host);
        let down =
            self.history.faults.iter_mut().rfind(|fault| fault.kind == FaultKind::Down && fault.host == host);
        down.unwrap().end = self.world.now();
        self.start(host, self.process(host).has_links != toggles_links);
        // The new process has the keys and labels of the hosts that are furthest ahead.
        let furthest = self.rotations.taken.iter().copied().max().unwrap();
        self.rotations.taken[host] = 0;
        for _ in 0..furthest {
            self.take_step(host);
        }
        let others: Vec<_> =
            (0..self.programs.len()).filter(|peer| *peer != host && self.is_member(*peer)).collect();
        if let Some(&peer) = others.get(self.world.rng().below(others.len())) {
            self.world.join(self.id(host), self.id(peer));
        }
    }

    /// Lets one of the hosts that are furthest behind take a step.
    pub(super) fn rotate(&mut self, interval: Duration) {
        let mut hosts: Vec<_> =
            (0..self.programs.len()).filter(|host| self.world.is_up(self.id(*host))).collect();
        self.world.rng().shuffle(&mut hosts);
        let Some(host) = hosts.into_iter().min_by_key(|host| self.rotations.taken[*host]) else { return };
        let now = self.world.now();
        if self.rotations.taken[host] == self.rotations.steps.len() {
            return;
        }
        if !self.is_running(host) {
            return self.schedule(self.programs[host].paused_until, Item::Rotate(interval));
        }
        self.take_step(host);
        self.history.add_fault(FaultKind::Rotation, host, None, now, now);
        let wait = self.world.rng().up_to(interval);
        self.schedule(now + wait, Item::Rotate(interval));
    }

    fn take_step(&mut self, host: Host) {
        let index = self.rotations.taken[host];
        self.rotations.taken[host] += 1;
        let (stage, generation) = self.rotations.steps[index];
        self.log(|| format!("{host} takes the step {stage:?} towards the key {generation:?}"));
        let Some(generation) = generation else {
            return self.world.relabel(self.id(host), stage, format!("label {}", index / 3).into()).unwrap();
        };
        let result = self.world.command(self.id(host), |machine, _| match stage {
            Stage::Accept => machine.add_key(key(generation)),
            Stage::Speak => machine.use_key(&key(generation)),
            Stage::Require => machine.remove_key(&key(generation - 1)),
        });
        result.unwrap();
    }

    /// This isn't recorded as a fault, because it must not delay any call.
    fn replay(&mut self, host: Host) {
        let forger = self.forger.lock().unwrap();
        let recordings = forger.connections.values().filter(|recording| recording.receiver == host);
        let recordings: Vec<_> =
            recordings.filter_map(|recording| Some((recording.caller, recording.calls()?))).collect();
        if let Some((caller, writes)) = recordings.get(self.world.rng().below(recordings.len())) {
            self.history.replays.extend(self.world.replay(self.id(*caller), self.id(host), writes));
        }
    }
}

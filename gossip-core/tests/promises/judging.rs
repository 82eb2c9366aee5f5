//! How a check records its result, and how long it waits for a promise that has a time limit.

use std::time::Duration;

use gossip_core::Time;
use gossip_core::sim::HostId;

use crate::findings::Fault;
use crate::process::Pid;
use crate::run::{Overdue, Run};
use crate::table::{Kind, Promise};

/// A promise that must be kept within some time.
pub struct Deadline {
    pub promise: Promise,
    /// The process that is owed something comes first. The others are those on which that depends.
    pub concerned: Vec<Pid>,
    pub begun: Time,
    pub limit: Duration,
}

impl Run {
    /// Records that a check could have failed now.
    pub fn arm(&mut self, promise: Promise) {
        *self.findings.armed.entry(promise).or_default() += 1;
    }

    /// Records a violation.
    pub fn breach(&mut self, promise: Promise, describe: impl FnOnce(&Self) -> String) {
        self.record((promise, promise.kind()), describe);
    }

    fn record(&mut self, fault: Fault, describe: impl FnOnce(&Self) -> String) {
        if !self.findings.broken.contains_key(&fault) {
            let what = describe(self);
            self.log(format_args!("BROKEN {fault:?}: {what}"));
            self.findings.broken.insert(fault, format!("at {:?}: {what}", self.now()));
        }
    }

    /// Records that a check could have failed now, and whether it has.
    pub fn check(&mut self, promise: Promise, is_kept: bool, describe: impl FnOnce(&Self) -> String) {
        self.arm(promise);
        if !is_kept {
            self.breach(promise, describe);
        }
    }

    /// Checks how long a call of `pid` took.
    pub fn check_duration(&mut self, promise: Promise, pid: Pid, took: Duration, limit: Duration) {
        self.check(promise, took <= limit, |run| {
            format!("the call of {} took {took:?}, not {limit:?}", run.processes[pid])
        });
        if took > limit {
            self.note_delay(promise, took - limit);
        }
    }

    fn note_delay(&mut self, promise: Promise, delay: Duration) {
        self.findings.worst_delay = self.findings.worst_delay.max(Some((delay, promise)));
    }

    /// Checks a promise whose time is up. Trouble may excuse a delay, but the promise must still be kept by the end of the
    /// run. `is_kept` returns `None` if it no longer applies.
    pub fn check_due(
        &mut self,
        promise: Promise,
        is_excused: bool,
        is_kept: impl Fn(&Self) -> Option<bool> + 'static,
        describe: impl Fn(&Self) -> String + 'static,
    ) {
        let Some(is_kept_now) = is_kept(self) else { return };
        if !is_excused {
            self.check(promise, is_kept_now, &describe);
        }
        if !is_kept_now {
            let (is_kept, describe) = (Box::new(is_kept), Box::new(describe));
            self.overdue.push(Overdue { promise, due: self.now(), is_excused, is_kept, describe });
        }
    }

    /// Runs once a second, so a delay is measured up to a second too long.
    pub fn look_at_overdue(&mut self) {
        for overdue in std::mem::take(&mut self.overdue) {
            if (overdue.is_kept)(self) == Some(false) {
                self.overdue.push(overdue);
            } else if !overdue.is_excused {
                self.note_delay(overdue.promise, self.now().since(overdue.due));
            }
        }
    }

    /// The network has been calm for long enough, so the overdue promises will never be kept.
    pub fn give_up_overdue(&mut self) {
        for Overdue { promise, due, describe, .. } in std::mem::take(&mut self.overdue) {
            self.record((promise, Kind::Eventually), |run| format!("{}, ever since {due:?}", describe(run)));
        }
    }

    /// Checks a promise at its deadline. `is_kept` returns `None` if it no longer applies.
    pub fn expect(
        &mut self,
        deadline: Deadline,
        is_kept: impl Fn(&Self) -> Option<bool> + 'static,
        describe: impl Fn(&Self) -> String + 'static,
    ) {
        self.expect_after(Duration::ZERO, deadline, is_kept, describe);
    }

    fn expect_after(
        &mut self,
        waited: Duration,
        deadline: Deadline,
        is_kept: impl Fn(&Self) -> Option<bool> + 'static,
        describe: impl Fn(&Self) -> String + 'static,
    ) {
        self.after((deadline.begun + deadline.limit + waited).since(self.now()), move |run| {
            let Some(is_kept_now) = is_kept(run) else { return };
            match run.delay(&deadline.concerned, deadline.begun) {
                Some(delay) if !is_kept_now && delay > waited => {
                    run.expect_after(delay, deadline, is_kept, describe)
                }
                delay => run.check_due(deadline.promise, delay.is_none(), is_kept, move |run| {
                    format!("{} after {:?}", describe(run), deadline.limit + waited)
                }),
            }
        });
    }

    /// By how much lost packets can have delayed what these processes began at `begun`. `None` if the manual's times
    /// don't apply to them.
    pub fn delay(&self, pids: &[Pid], begun: Time) -> Option<Duration> {
        let hosts = self.hosts_of(pids);
        let since = begun - self.limits.recovery;
        // MEMBERSHIP.md: the times assume that UDP and TCP work between all members
        if self.network.is_cut(&hosts, since) || self.network.lacks_datagrams(&hosts, since) {
            return None;
        }
        // An exchange that began a little earlier may still be waiting for a lost packet.
        Some(
            self.delay_by_tunnels()
                + self.network.delay_by_losses(&hosts, begun - self.limits.about_a_second),
        )
    }

    /// TUNNELS.md, rule 1: a node may first have to notice a firewall
    pub fn delay_by_tunnels(&self) -> Duration {
        if self.network.firewall.has_begun(self.now()) { self.limits.tunnel_found } else { Duration::ZERO }
    }

    /// Whether every packet between these processes has arrived since `begun`.
    pub fn is_perfect(&self, pids: &[Pid], begun: Time) -> bool {
        self.delay(pids, begun) == Some(Duration::ZERO)
    }

    /// Whether two of these processes couldn't reach each other at some time since `since`.
    pub fn is_cut(&self, pids: &[Pid], since: Time) -> bool {
        self.network.is_cut(&self.hosts_of(pids), since)
    }

    pub fn hosts_of(&self, pids: &[Pid]) -> Vec<HostId> {
        pids.iter().map(|&pid| self.processes[pid].host).collect()
    }

    pub fn have_stayed(&self, pids: &[Pid], since: Time) -> bool {
        pids.iter().all(|&pid| self.processes[pid].has_stayed_since(since))
    }

    /// Whether `pid` lists the process `other`, which has ended, and not a later one at the same address.
    pub fn lists_ended(&self, pid: Pid, other: Pid) -> bool {
        let ended = &self.processes[other];
        let listing = self.processes[pid].listed.get(&ended.host);
        let mut successors = self.processes[other + 1..].iter().filter(|later| later.host == ended.host);
        !ended.is_running()
            && listing.is_some_and(|listing| {
                listing.addr == ended.addr && successors.all(|later| later.started > listing.since)
            })
    }

    /// The process that ran on the same host before this one.
    pub fn predecessor(&self, pid: Pid) -> Option<Pid> {
        self.processes[..pid].iter().rposition(|old| old.host == self.processes[pid].host)
    }
}

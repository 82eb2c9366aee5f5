//! How a check records its result, and how long it waits for a promise that has a time limit.

use std::time::Duration;

use gossip_core::Time;
use gossip_core::sim::HostId;

use crate::known;
use crate::process::Pid;
use crate::run::Run;
use crate::table::Promise;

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

    /// Records a violation. The first of the `concerned` processes is the one that can observe it.
    pub fn breach(&mut self, promise: Promise, concerned: &[Pid], describe: impl FnOnce(&Self) -> String) {
        let cause = known::cause_of(self, promise, concerned);
        if !self.findings.broken.contains_key(&(promise, cause)) {
            let what = describe(self);
            self.log(format_args!("BROKEN {promise:?}: {what} (cause: {})", cause.unwrap_or("unknown")));
            self.findings.broken.insert((promise, cause), format!("at {:?}: {what}", self.now()));
        }
    }

    /// Records that a check could have failed now, and whether it has. It couldn't if a known cause would excuse it.
    pub fn check(
        &mut self,
        promise: Promise,
        concerned: &[Pid],
        is_kept: bool,
        describe: impl FnOnce(&Self) -> String,
    ) {
        if known::cause_of(self, promise, concerned).is_none() {
            self.arm(promise);
        }
        if !is_kept {
            self.breach(promise, concerned, describe);
        }
    }

    /// Checks a promise at its deadline. `is_kept` returns `None` if it no longer applies.
    pub fn expect(
        &mut self,
        deadline: Deadline,
        is_kept: impl Fn(&Self) -> Option<bool> + 'static,
        describe: impl FnOnce(&Self) -> String + 'static,
    ) {
        self.expect_after(Duration::ZERO, deadline, is_kept, describe);
    }

    fn expect_after(
        &mut self,
        waited: Duration,
        deadline: Deadline,
        is_kept: impl Fn(&Self) -> Option<bool> + 'static,
        describe: impl FnOnce(&Self) -> String + 'static,
    ) {
        self.after((deadline.begun + deadline.limit + waited).since(self.now()), move |run| {
            let Some(is_kept_now) = is_kept(run) else { return };
            let Some(delay) = run.delay(&deadline.concerned, deadline.begun) else { return };
            if !is_kept_now && delay > waited {
                return run.expect_after(delay, deadline, is_kept, describe);
            }
            run.check(deadline.promise, &deadline.concerned, is_kept_now, |run| {
                format!("{} after {:?}", describe(run), deadline.limit + waited)
            });
        });
    }

    /// By how much lost packets can have delayed what these processes began at `begun`. `None` if the manual's times
    /// don't apply to them.
    pub fn delay(&self, pids: &[Pid], begun: Time) -> Option<Duration> {
        let hosts = self.hosts_of(pids);
        let since = begun - self.limits.recovery;
        // concepts.md#when-to-use-something-else: Every member must be able to reach every other member over UDP and TCP
        if self.network.is_cut(&hosts, since) || self.network.lacks_datagrams(&hosts, since) {
            return None;
        }
        // An exchange that began a little earlier may still be waiting for a lost packet.
        Some(self.network.delay_by_losses(&hosts, begun - self.limits.about_a_second))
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

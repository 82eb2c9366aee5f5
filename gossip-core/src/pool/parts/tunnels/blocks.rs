//! Finds out which addresses UDP doesn't reach, and when it reaches them again: rules 1 to 3 of `design/TUNNELS.md`.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use tracing::debug;

use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::tunnels::timing::{OPENING_TIMEOUTS, probe_timeout};
use crate::swim::effect::Body;
use crate::swim::node::State;

/// The UDP pings of a trial. If a fifth of all packets is lost, one trial in 460 gets no ack.
const TRIAL_PINGS: u32 = 6;

/// They are this part of `probe_timeout` apart.
const TRIAL_PAUSE_DIVISOR: u32 = 16;

/// The limit on trials at a time. Further ones wait, unless the result of one covers them.
const TRIALS_MAX: usize = 16;

/// A new block makes the node test its other members, at most this often.
const SURVEY_INTERVAL: Duration = Duration::from_secs(30);

/// About so many members ping a blocked address in each pause. In a larger pool, the pauses grow up to the limit.
const RETRYING_MEMBERS: usize = 16;
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(30);

/// The limit on the addresses in a table, in addition to one for each known node.
const STRANGERS_MAX: usize = 1024;

/// How long the block of an address without a member is kept after its last use.
const KEPT_FOR: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct Blocks {
    blocked: BTreeMap<SocketAddr, Block>,
    /// The addresses that UDP reaches, although their host has a blocked address.
    reached: BTreeSet<SocketAddr>,
    /// All other hosts count as blocked. That outlasts their members, so it still holds after a partition.
    has_all_hosts: bool,
    /// The firewall of a new block may concern other members too.
    is_survey_due: bool,
    next_survey: Time,
    trials: BTreeMap<SocketAddr, Trial>,
    waiting_trials: BTreeMap<SocketAddr, NodeName>,
    /// The number of the pings for each address that is blocked or on trial.
    pings: BTreeMap<u32, SocketAddr>,
    /// The number of the pings to other hosts during a trial.
    witness_seq: u32,
    /// When another host last sent an ack over UDP. It is kept up to date only while this part isn't idle.
    other_host_acked: Option<Time>,
    /// The blocked address that was pinged last, and when the next one is due.
    last_retried: Option<SocketAddr>,
    next_retry: Time,
}

#[derive(Debug)]
struct Block {
    seq: u32,
    used: Time,
    /// Until when its datagrams use UDP anyway, because the node there has no tunnels or the application has refused one.
    on_udp_until: Time,
}

#[derive(Debug)]
struct Trial {
    name: NodeName,
    seq: u32,
    begun: Time,
    /// The pings so far. After the last one, the trial waits for a response over TCP.
    pings: u32,
    due: Time,
}

impl Blocks {
    /// Whether no address is blocked.
    pub(super) fn is_empty(&self) -> bool {
        self.blocked.is_empty() && !self.has_all_hosts
    }

    /// Whether no address is blocked or on trial.
    pub(super) fn is_idle(&self) -> bool {
        self.pings.is_empty() && !self.has_all_hosts
    }

    pub(super) fn contains(&self, addr: SocketAddr) -> bool {
        self.blocked.contains_key(&addr)
    }

    pub(super) fn has_all_hosts(&self) -> bool {
        self.has_all_hosts
    }

    pub(super) fn is_survey_due(&self) -> bool {
        self.is_survey_due
    }

    pub(super) fn take_survey(&mut self) -> bool {
        std::mem::take(&mut self.is_survey_due)
    }

    /// Whether the datagrams for `addr` need a tunnel. An address without evidence of its own is judged by its host.
    pub(super) fn wants_tunnel(&self, context: &Context, addr: SocketAddr) -> bool {
        if let Some(block) = self.blocked.get(&addr) {
            return block.on_udp_until <= context.now();
        }
        let is_covered =
            self.has_all_hosts && !context.is_own_host(addr.ip()) || self.has_block_on(addr.ip());
        is_covered && !self.reached.contains(&addr) && addr != context.swim.addr().socket_addr()
    }

    fn has_block_on(&self, host: IpAddr) -> bool {
        self.blocked.range(SocketAddr::new(host, 0)..).next().is_some_and(|(addr, _)| addr.ip() == host)
    }

    /// Blocks `addr`, or notes that its block is in use. A new block is checked with a ping at once, because it may only
    /// be presumed. Returns false if the table is full.
    pub(super) fn note_use(&mut self, context: &mut Context, addr: SocketAddr) -> bool {
        let now = context.now();
        if let Some(block) = self.blocked.get_mut(&addr) {
            block.used = now;
            return true;
        }
        if self.blocked.len() >= table_max(context) {
            return false;
        }
        if self.blocked.is_empty() {
            self.next_retry = now + self.retry_pause(context);
        }
        let seq = self.seq_for(context, addr);
        self.reached.remove(&addr);
        self.blocked.insert(addr, Block { seq, used: now, on_udp_until: Time::ZERO });
        ping(context, addr, seq);
        announce(context, addr);
        true
    }

    pub(super) fn keep_on_udp(&mut self, addr: SocketAddr, until: Time) {
        if let Some(block) = self.blocked.get_mut(&addr) {
            block.on_udp_until = until;
        }
    }

    /// The node at `addr` sends through a tunnel, so it has found that UDP doesn't pass between the two.
    pub(super) fn on_inbound_tunnel(&mut self, context: &mut Context, addr: SocketAddr, name: NodeName) {
        let is_new = !self.contains(addr);
        if addr == context.swim.addr().socket_addr() || !self.note_use(context, addr) {
            return;
        }
        self.keep_on_udp(addr, Time::ZERO);
        // The trial shows whether the other hosts are blocked too.
        if is_new && !self.has_all_hosts && !context.is_own_host(addr.ip()) {
            self.begin_trial(context, addr, name);
        }
    }

    fn seq_for(&mut self, context: &mut Context, addr: SocketAddr) -> u32 {
        let known = self
            .blocked
            .get(&addr)
            .map(|block| block.seq)
            .or_else(|| self.trials.get(&addr).map(|it| it.seq));
        if let Some(seq) = known {
            return seq;
        }
        loop {
            let seq = context.random_seq();
            if let Entry::Vacant(vacant) = self.pings.entry(seq) {
                vacant.insert(addr);
                return seq;
            }
        }
    }

    // Trials

    pub(super) fn begin_trial(&mut self, context: &mut Context, addr: SocketAddr, name: NodeName) {
        if self.trials.contains_key(&addr) {
            return;
        }
        if self.trials.len() >= TRIALS_MAX {
            if self.waiting_trials.len() < table_max(context) {
                self.waiting_trials.insert(addr, name);
            }
            return;
        }
        if self.trials.is_empty() {
            self.witness_seq = context.random_seq();
        }
        let (seq, now) = (self.seq_for(context, addr), context.now());
        self.trials.insert(addr, Trial { name, seq, begun: now, pings: 0, due: now });
    }

    /// Sends the pings that are due. Returns the nodes that have missed all of theirs, and must now respond over TCP.
    pub(super) fn advance_trials(&mut self, context: &mut Context) -> Vec<(SocketAddr, NodeName)> {
        let (now, timeout) = (context.now(), probe_timeout(context));
        self.end_expired_trials(now);
        while self.trials.len() < TRIALS_MAX
            && let Some((addr, name)) = self.waiting_trials.pop_first()
        {
            if self.contains(addr) || self.wants_tunnel(context, addr) {
                self.note_use(context, addr);
            } else {
                self.begin_trial(context, addr, name);
            }
        }
        let mut silent = Vec::new();
        for (&addr, trial) in self.trials.iter_mut().filter(|(_, trial)| trial.due <= now) {
            if trial.pings < TRIAL_PINGS {
                ping(context, addr, trial.seq);
                // After ordinary loss, the first ping usually ends the trial.
                if trial.pings > 0
                    && self.other_host_acked < Some(trial.begun)
                    && let Some(witness) = witness(context, &self.blocked, addr)
                {
                    ping(context, witness, self.witness_seq);
                }
                trial.due = now + timeout / TRIAL_PAUSE_DIVISOR;
            } else {
                silent.push((addr, trial.name.clone()));
                trial.due = now + timeout * OPENING_TIMEOUTS;
            }
            trial.pings += 1;
        }
        silent
    }

    fn end_expired_trials(&mut self, now: Time) {
        let expired = self.trials.iter().filter(|(_, trial)| trial.pings > TRIAL_PINGS && trial.due <= now);
        for addr in expired.map(|(addr, _)| *addr).collect::<Vec<_>>() {
            self.end_trial(addr);
        }
    }

    /// The node at `addr` has responded to the hello of a tunnel. If it has missed all pings of a trial, it is blocked.
    pub(super) fn on_tcp_response(&mut self, context: &mut Context, addr: SocketAddr) {
        let Some(trial) = self.trials.get(&addr).filter(|trial| trial.pings > TRIAL_PINGS) else { return };
        let has_all_hosts = !context.is_own_host(addr.ip()) && self.other_host_acked < Some(trial.begun);
        debug!(member = %trial.name, %addr, has_all_hosts, "udp is blocked; datagrams use a tunnel over tcp");
        let is_blocked = self.note_use(context, addr);
        let is_news = is_blocked && has_all_hosts && !self.has_all_hosts;
        if is_news {
            self.has_all_hosts = true;
            self.reached.retain(|addr| context.is_own_host(addr.ip()));
        }
        if is_news || is_blocked && self.next_survey <= context.now() {
            (self.is_survey_due, self.next_survey) = (true, context.now() + SURVEY_INTERVAL);
        }
        self.end_trial(addr);
    }

    fn end_trial(&mut self, addr: SocketAddr) {
        if let Some(trial) = self.trials.remove(&addr)
            && !self.contains(addr)
        {
            self.pings.remove(&trial.seq);
        }
    }

    // The return of UDP

    pub(super) fn note_udp_ack(&mut self, context: &Context, from: SocketAddr) {
        if !context.is_own_host(from.ip()) {
            self.other_host_acked = Some(context.now());
            self.has_all_hosts = false;
        }
    }

    /// Ends the trial or the block that an ack over UDP refutes, and returns its address.
    pub(super) fn on_ack(&mut self, context: &mut Context, seq: u32) -> Option<SocketAddr> {
        let addr = self.pings.remove(&seq)?;
        self.trials.remove(&addr);
        if self.unblock(addr) {
            debug!(%addr, "udp passes; datagrams use it again");
            if self.has_block_on(addr.ip()) && self.reached.len() < table_max(context) {
                self.reached.insert(addr);
            }
            // If UDP has returned for all, each ack causes two more, and a large pool takes only a few round trips.
            self.retry_next(context);
            self.retry_next(context);
        }
        Some(addr)
    }

    pub(super) fn is_own_ping(&self, seq: u32) -> bool {
        seq == self.witness_seq
    }

    fn unblock(&mut self, addr: SocketAddr) -> bool {
        let Some(block) = self.blocked.remove(&addr) else { return false };
        if !self.trials.contains_key(&addr) {
            self.pings.remove(&block.seq);
        }
        if !self.has_block_on(addr.ip()) {
            self.reached.retain(|other| other.ip() != addr.ip());
        }
        true
    }

    /// Pings the next blocked address if that is due, and returns when there is more to do.
    pub(super) fn review(&mut self, context: &mut Context) -> Time {
        if !self.blocked.is_empty() && self.next_retry <= context.now() {
            self.next_retry = context.now() + self.retry_pause(context);
            self.retry_next(context);
        }
        let retry = if self.blocked.is_empty() { Time::FAR } else { self.next_retry };
        // A trial may have ended since the waiting ones were looked at.
        let has_room = !self.waiting_trials.is_empty() && self.trials.len() < TRIALS_MAX;
        let waiting =
            if has_room { context.now() + probe_timeout(context) / TRIAL_PAUSE_DIVISOR } else { Time::FAR };
        self.trials.values().map(|trial| trial.due).fold(retry.min(waiting), Time::min)
    }

    fn retry_pause(&self, context: &Context) -> Duration {
        let shortest = probe_timeout(context) * 2;
        let factor = context.swim.roster().len() / (RETRYING_MEMBERS * self.blocked.len().max(1));
        shortest.saturating_mul(factor.try_into().unwrap_or(u32::MAX)).min(RETRY_PAUSE_MAX).max(shortest)
    }

    /// Pings the blocked address whose turn it is, and forgets those on the way that are no longer needed.
    fn retry_next(&mut self, context: &mut Context) {
        loop {
            let later =
                self.last_retried.and_then(|last| self.blocked.range((Excluded(last), Unbounded)).next());
            let Some((&addr, block)) = later.or_else(|| self.blocked.first_key_value()) else { return };
            self.last_retried = Some(addr);
            if context.record_at(addr).is_some() || context.now().since(block.used) < KEPT_FOR {
                return ping(context, addr, block.seq);
            }
            self.unblock(addr);
        }
    }
}

fn table_max(context: &Context) -> usize {
    context.swim.roster().len() + STRANGERS_MAX
}

/// The ping has no name, because a block concerns the address, whichever node has it.
fn ping(context: &mut Context, addr: SocketAddr, seq: u32) {
    context.swim.post_over_udp(addr, true, Body::Check { seq, node: "".into(), full: false });
}

/// A member at a newly blocked address may have missed this node's greeting, or its latest change.
fn announce(context: &mut Context, addr: SocketAddr) {
    if let Some(node) = context.record_at(addr).map(|record| record.node.name.clone()) {
        let seq = context.random_seq();
        context.swim.post(addr, true, Body::Changed { seq, node });
    }
}

/// A random member on a third host, whose ack would show that UDP passes elsewhere.
fn witness(
    context: &mut Context,
    blocked: &BTreeMap<SocketAddr, Block>,
    tried: SocketAddr,
) -> Option<SocketAddr> {
    let mut rng = Rng::from_seed(context.random_seq().into());
    let picked = context.swim.roster().pick(1, &mut rng, |record| {
        let addr = record.node.addr.socket_addr();
        let is_elsewhere = addr.ip() != tried.ip() && !context.is_own_host(addr.ip());
        record.state == State::Alive && is_elsewhere && !blocked.contains_key(&addr)
    });
    picked.first().map(|node| node.addr.socket_addr())
}

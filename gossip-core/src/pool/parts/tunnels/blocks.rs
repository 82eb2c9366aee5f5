//! Finds out which addresses UDP doesn't reach, and when it reaches them again: rules 1 to 3 of `design/TUNNELS.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use tracing::debug;

use crate::base::name::NodeName;
use crate::base::rng::Rng;
use crate::base::time::Time;
use crate::pool::context::Context;
use crate::pool::parts::tunnels::outbound::OPENING_TIMEOUTS;
use crate::pool::parts::tunnels::probe_timeout;
use crate::swim::effect::Body;
use crate::swim::node::State;

/// The UDP pings of a trial. If a fifth of all packets is lost, one trial in 460 gets no ack.
const TRIAL_PINGS: u32 = 6;

/// They are this part of `probe_timeout` apart.
const TRIAL_PAUSE_DIVISOR: u32 = 16;

/// The limit on trials at a time. The result of one usually covers the addresses that have to wait.
const TRIALS_MAX: usize = 4;

/// The limit on the addresses in a table, in addition to one for each known node.
const STRANGERS_MAX: usize = 1024;

/// How long the block of an address without a member is kept after its last use.
const KEPT_FOR: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct Blocks {
    blocked: BTreeMap<SocketAddr, Block>,
    /// The addresses that UDP reaches, although their host has a blocked address.
    reached: BTreeSet<SocketAddr>,
    /// All other hosts count as blocked.
    has_all_hosts: bool,
    /// That has become true since the last flush.
    is_news: bool,
    trials: BTreeMap<SocketAddr, Trial>,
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
        self.blocked.is_empty()
    }

    /// Whether no address is blocked or on trial.
    pub(super) fn is_idle(&self) -> bool {
        self.pings.is_empty()
    }

    pub(super) fn contains(&self, addr: SocketAddr) -> bool {
        self.blocked.contains_key(&addr)
    }

    pub(super) fn has_all_hosts(&self) -> bool {
        self.has_all_hosts
    }

    pub(super) fn take_news_of_all_hosts(&mut self) -> bool {
        std::mem::take(&mut self.is_news)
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
            self.next_retry = now + retry_pause(context);
        }
        let seq = self.seq_for(context, addr);
        self.reached.remove(&addr);
        self.blocked.insert(addr, Block { seq, used: now, on_udp_until: Time::ZERO });
        ping(context, addr, seq);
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
        let known =
            self.blocked.get(&addr).map(|block| block.seq).or(self.trials.get(&addr).map(|it| it.seq));
        if let Some(seq) = known {
            return seq;
        }
        loop {
            let seq = context.random_seq();
            if !self.pings.contains_key(&seq) {
                self.pings.insert(seq, addr);
                return seq;
            }
        }
    }

    // Trials

    pub(super) fn begin_trial(&mut self, context: &mut Context, addr: SocketAddr, name: NodeName) {
        if self.trials.len() >= TRIALS_MAX || self.trials.contains_key(&addr) {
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
        let (mut silent, mut expired) = (Vec::new(), Vec::new());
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
            } else if trial.pings == TRIAL_PINGS {
                silent.push((addr, trial.name.clone()));
                trial.due = now + timeout * OPENING_TIMEOUTS;
            } else {
                expired.push(addr);
            }
            trial.pings += 1;
        }
        for addr in expired {
            self.end_trial(addr);
        }
        silent
    }

    /// The node at `addr` has responded to the hello of a tunnel. If it has missed all pings of a trial, it is blocked.
    pub(super) fn on_tcp_response(&mut self, context: &mut Context, addr: SocketAddr) {
        let Some(trial) = self.trials.get(&addr).filter(|trial| trial.pings > TRIAL_PINGS) else { return };
        let has_all_hosts = !context.is_own_host(addr.ip()) && self.other_host_acked < Some(trial.begun);
        debug!(member = %trial.name, %addr, has_all_hosts, "udp is blocked; datagrams use a tunnel over tcp");
        if self.note_use(context, addr) && has_all_hosts && !self.has_all_hosts {
            (self.has_all_hosts, self.is_news) = (true, true);
            self.reached.retain(|addr| context.is_own_host(addr.ip()));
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
        self.has_all_hosts &= !self.blocked.is_empty();
        true
    }

    /// Pings the next blocked address if that is due, and returns when there is more to do.
    pub(super) fn review(&mut self, context: &mut Context) -> Time {
        if !self.is_empty() && self.next_retry <= context.now() {
            self.next_retry = context.now() + retry_pause(context);
            self.retry_next(context);
        }
        let retry = if self.is_empty() { Time::FAR } else { self.next_retry };
        self.trials.values().map(|trial| trial.due).fold(retry, Time::min)
    }

    /// Pings the blocked address whose turn it is, and forgets those on the way that are no longer needed.
    fn retry_next(&mut self, context: &mut Context) {
        loop {
            let later =
                self.last_retried.and_then(|last| self.blocked.range((Excluded(last), Unbounded)).next());
            let Some((&addr, block)) = later.or(self.blocked.first_key_value()) else { return };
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

fn retry_pause(context: &Context) -> Duration {
    probe_timeout(context) * 2
}

/// The ping has no name, because a block concerns the address, whichever node has it.
fn ping(context: &mut Context, addr: SocketAddr, seq: u32) {
    context.swim.post_over_udp(addr, true, Body::Check { seq, node: "".into(), full: false });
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

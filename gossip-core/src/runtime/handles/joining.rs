//! Joining, waiting until the node is ready, and leaving. Seeds are resolved and contacted at the same time.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::base::time::Time;
use crate::pool::api::config::PoolConfig;
use crate::pool::api::joined::{Joined, SeedError, family_hint};
use crate::pool::api::readiness::Readiness;
use crate::pool::exchange::ExchangeError;
use crate::pool::machine::{Machine, Task};
use crate::runtime::call::{Call, Output};
use crate::runtime::driver::input::{CallId, Command, Input};
use crate::runtime::driver::reply::ReplyTo;
use crate::runtime::error::Error;
use crate::runtime::handles::pool::{AsyncPool, Pool, unexpected};
use crate::runtime::node::lookup::{LOOKUP_GRACE, Lookups};
use crate::runtime::node::map_gate::Joiner;
use crate::runtime::node::own_host;
use crate::runtime::threads::callers::ShutdownWait;
use crate::runtime::worker::refusal::refused_by;

interruptible!(
    /// Joins the pool by exchanging state with `seeds`: `host`, `host:port`, `[v6]:port` or `name/host:port`. The
    /// default port is the one to which this node is bound. A seed that doesn't resolve may be a live member's name.
    ///
    /// All seeds are resolved at once and their addresses are tried eight at a time, at most a random 64 for each name.
    /// Once another member has been reached, names that take more than two seconds to resolve fail. Nothing continues
    /// after `timeout`. The error is [`Error::Join`] if no seed was reached, or [`Error::Timeout`] if `timeout` is
    /// zero. [`add_seeds`](Self::add_seeds) joins without blocking. A pool that has neither a key nor
    /// `allow_unencrypted` fails at once if a seed is the address of another host. During the first join of a node that has
    /// had no members, its [`map`](Self::map) isn't ready.
    ///
    /// The call also waits, within `timeout`, until [`merge_remote_state`](crate::Delegate::merge_remote_state) has
    /// returned for the seeds' states, unless it is made from a callback of this pool. Event queues contain the states
    /// when it returns.
    pub async fn join<S: AsRef<str>>(&self, seeds: &[S], timeout: Duration) -> Result<Joined, Error> {
        let seeds = seeds.iter().map(|seed| seed.as_ref().to_owned()).collect();
        self.join_after(self.0.leaves(), seeds, timeout).await
    }

    /// Finishes the accepted requests, delivers this node's broadcasts, hands over the map, notifies the other members,
    /// and waits for that. After [`Error::Timeout`] the node has left anyway, but its last broadcasts or writes may be
    /// lost. After a success, check [`leave_confirmed`](Self::leave_confirmed). The pool can join again later.
    /// With a `map_file`, a successful leave has also saved the map. A new node that has written to the map first waits up
    /// to 2 s for its join.
    ///
    /// The program needn't stop serving first. New requests are not taken, nor are queued ones that can't finish in time.
    /// Until you respond to a request, and while its caller waits, you can still write, broadcast and call, also in other
    /// pools that are leaving. A successful leave loses none of that. Handlers have until the last quarter of the
    /// timeout, or its last second if that is later.
    pub async fn leave(&self, timeout: Duration) -> Result<(), Error> {
        self.0.run(Task::Leave, timeout).await.map(drop)
    }

    /// Waits until this node has joined another member and loaded the shared map, or `timeout` has expired, and says
    /// which. Meanwhile it resolves and tries the pool's seeds every second. Call it once, before the program serves.
    ///
    /// A timeout is not an error, because the first node has no member to join. A pool without seeds and members returns
    /// [`Readiness::Alone`] at once. After [`Readiness::Joined`], later calls return that at once, even during a
    /// network partition. The call fails after a leave.
    ///
    /// With [`min_members`](crate::PoolConfig::min_members), the result is [`Readiness::Incomplete`] until the node has
    /// listed that many members, even without seeds.
    ///
    /// A [worker](crate::Config::worker_ports) fails with [`Error::Net`] if another application has its ports.
    ///
    /// Like [`join`](Self::join), it also waits for [`merge_remote_state`](crate::Delegate::merge_remote_state).
    pub async fn wait_ready(&self, timeout: Duration) -> Result<Readiness, Error> {
        let deadline = self.0.resources.clock.now() + timeout;
        let command = |reply| Command::Task {
            task: Task::Ready,
            timeout,
            progress: None,
            reply: ReplyTo::Channel(reply),
        };
        let readiness = Readiness::of(&self.0.request(command).await??).ok_or(Error::Cancelled)?;
        if readiness == Readiness::Joined {
            self.await_merges(deadline).await;
        }
        let refusal =
            |machine: &mut Machine, _| Ok((machine.application_that_ended_wait(), machine.is_command()));
        if readiness == Readiness::Incomplete
            && let Ok((Some(worker), is_command)) = self.0.with_machine(refusal).await
        {
            let is_agent = self.0.resources.port.seed_role().is_agent();
            return Err(refused_by(worker, self.config(), is_command || is_agent).into());
        }
        Ok(readiness)
    }
);

brief!(
    /// Why this node isn't [ready](Self::wait_ready), as a text for operators. `None` if it is.
    pub async fn why_not_ready(&self) -> Result<Option<String>, Error> {
        let pool = Arc::downgrade(&self.0);
        let ask = move |machine: &mut Machine, _| {
            // A caller that learns of the readiness may read the map at once.
            pool.upgrade().inspect(|pool| _ = pool.update_map_view(machine));
            Ok(machine.why_not_ready())
        };
        self.0.with_machine(ask).await
    }
);

immediate!(
    /// Whether the latest [`leave`](Self::leave) has succeeded and is *confirmed*: during that leave, a member that stays
    /// has confirmed all shared entries and broadcasts that this node holds, whoever wrote them, or no member may stay.
    /// A seed that a new node hasn't reached may stay. A `map_file` is enough for the entries if no member with a map does.
    /// A successful leave that isn't confirmed logs a warning, because data may be lost.
    ///
    /// It is false before a leave, and again after a join. You can still read it after the shutdown.
    pub fn leave_confirmed(&self) -> bool {
        self.0.leave_confirmed.load(Relaxed)
    }

    /// Whether the map outlives the latest [`leave`](Self::leave): a member that stays has confirmed its shared entries and
    /// deletions, or they are saved in the `map_file`, or there are none. Unlike
    /// [`leave_confirmed`](Self::leave_confirmed), it is false for the last member of a pool without a file.
    ///
    /// It is false before a leave, and again after a join. You can still read it after the shutdown.
    pub fn leave_kept_map(&self) -> bool {
        self.0.leave_kept_map.load(Relaxed)
    }

    /// Adds up to 64 seeds, in the format of [`join`](Self::join), and returns at once. Like the configured seeds, they
    /// are retried whenever they aren't members. The pool keeps the last 64 that were added. A pool that has left joins
    /// again.
    ///
    /// [`Notice::SeedsTried`](crate::Notice::SeedsTried) reports the first attempt within three times `tcp_timeout`.
    /// Fails with [`Error::Config`] for an invalid seed or one that needs a key, and with
    /// [`Error::NotStarted`] before the start.
    pub fn add_seeds<S: AsRef<str>>(&self, seeds: &[S]) -> Result<(), Error> {
        let seeds: Vec<_> = seeds.iter().map(|seed| seed.as_ref().to_owned()).collect();
        PoolConfig { seeds: seeds.clone(), ..self.config().clone() }.check()?;
        if self.0.keeps_to_host.load(Relaxed) {
            own_host::check_seeds(&seeds, self.0.resources.port.local_addrs())?;
        }
        let pool = self.clone();
        let leaves = self.0.leaves();
        let (added, joiner) = (seeds.clone(), Joiner::begin(&self.0));
        // Nothing waits for this command, so its number doesn't matter.
        let expect_seeds = Command::Machine(Box::new(move |machine, now| {
            machine.expect_seeds(now, &added);
            joiner.hand_over(machine);
        }));
        self.0.send(Input::Command(CallId(0), expect_seeds))?;
        self.0.runtime()?.spawn(self.0.resources.scope.clone().run_boxed(async move {
            let timeout = Machine::added_seeds_timeout(pool.config().tcp_timeout);
            let tried = match pool.join_after(leaves, seeds.clone(), timeout).await {
                Ok(joined) => joined,
                Err(Error::Join(failed)) => Joined { failed, ..Joined::default() },
                // `Notice::Ended` reports this.
                Err(Error::Closed | Error::Fatal(_)) => return,
                Err(error) => Joined::untried(&seeds, &error.to_string()),
            };
            let _ = pool.0.send(Input::SeedsTried { seeds, leaves, tried });
        }));
        Ok(())
    }
);

impl Pool {
    /// Begins [`wait_ready`](Self::wait_ready) and returns at once. `done` is called as by [`call`](Self::call).
    pub fn call_wait_ready(
        &self,
        timeout: Duration,
        done: impl FnOnce(Result<Readiness, Error>) + Send + 'static,
    ) -> Result<Call, Error> {
        let pool = self.to_async();
        self.begin(async move { pool.wait_ready(timeout).await }, done)
    }
}

impl AsyncPool {
    /// Joins, unless there have been more than `leaves` leaves by the time that the seeds are resolved.
    async fn join_after(
        &self,
        leaves: usize,
        seeds: Vec<String>,
        timeout: Duration,
    ) -> Result<Joined, Error> {
        self.0.runtime()?;
        if timeout.is_zero() {
            return Err(Error::Timeout(timeout));
        }
        if self.0.keeps_to_host.load(Relaxed)
            && let Some(seed) = own_host::seed_elsewhere(&seeds, self.0.resources.port.local_addrs())
        {
            let error = ExchangeError::other_host();
            let failed = SeedError { seed: seed.clone(), reason: error.to_string(), exchange: Some(error) };
            return Err(Error::Join(vec![failed]));
        }
        let deadline = self.0.resources.clock.now() + timeout;
        let pool = self.clone();
        let join = async move {
            pool.note_lookups(seeds.clone(), seeds.clone()).await?;
            let lookups = pool.0.lookup().seeds(seeds.clone(), timeout, true);
            pool.join_found(leaves, seeds, lookups, deadline).await
        };
        let joiner = Joiner::begin(&self.0);
        let joined = self.0.on_node(join).await?;
        drop(joiner);
        self.await_merges(deadline).await;
        Ok(joined)
    }

    /// The program has set no key, so the plain reason would puzzle it.
    async fn add_keyless_advice(&self, failed: &mut [SeedError]) {
        for SeedError { reason, exchange, .. } in failed {
            if let Some(error) = exchange.clone().filter(|error| matches!(error, ExchangeError::Refused(_)))
                && let Ok(Some(advice)) =
                    self.0.with_machine(move |machine, _| Ok(machine.keyless_advice(&error))).await
            {
                *reason = format!("{advice}: {reason}");
            }
        }
    }

    /// Waits until the delegate has merged the states that have arrived.
    async fn await_merges(&self, deadline: Time) {
        // A callback of this pool must not wait for the merge, which runs after it.
        if let Ok(_waiting) = ShutdownWait::for_end_of(self.0.resources.callback_owner()) {
            let callbacks = Arc::clone(&self.0.callbacks);
            let left = self.0.resources.clock.until(deadline);
            let merged = async move { Ok(tokio::time::timeout(left, callbacks.states_merged()).await) };
            // The join has succeeded even if this fails.
            let _ = self.0.on_node(merged).await;
        }
    }

    /// Joins seeds as soon as their addresses are found.
    async fn join_found(
        &self,
        leaves: usize,
        seeds: Vec<String>,
        mut lookups: Lookups,
        deadline: Time,
    ) -> Result<Joined, Error> {
        let mut report = Joined::default();
        let mut joins = JoinSet::new();
        let mut lookup_timer = pin!(sleep(LOOKUP_GRACE));
        loop {
            let (outcome, found) = tokio::select! {
                Some(outcome) = joins.join_next() => (Some(outcome), None),
                found = lookups.next(), if !lookups.are_done() => (None, found?),
                () = &mut lookup_timer, if !report.reached.is_empty() && joins.is_empty() && !lookups.are_done() => {
                    // This node may have reached only itself.
                    match self.num_members() {
                        0 | 1 => lookup_timer.set(sleep(LOOKUP_GRACE)),
                        _ => lookups.give_up(),
                    }
                    continue;
                }
                else => break,
            };
            let left = self.0.resources.clock.until(deadline);
            match found {
                Some(targets) if left.is_zero() => {
                    let late: Vec<_> =
                        targets.iter().map(|seed| (seed.addr, ExchangeError::Timeout)).collect();
                    report.failed.extend(Joined::of(&[], &late).failed);
                }
                Some(targets) if !targets.is_empty() => {
                    let pool = self.clone();
                    joins.spawn(async move { pool.0.run(Task::Join { seeds: targets, leaves }, left).await });
                }
                _ => {}
            }
            match outcome.transpose().map_err(|_| self.0.closed())?.transpose()? {
                Some(Output::Joined(Joined { reached, failed, .. })) => {
                    report.reached.extend(reached);
                    report.failed.extend(failed);
                }
                Some(other) => return Err(unexpected(&other)),
                None => {}
            }
        }
        self.note_lookups(seeds, lookups.resolved.failed.iter().map(|failed| failed.seed.clone()).collect())
            .await?;
        if let Ok(own) = self.local_node().map(|member| member.addr()) {
            for SeedError { seed, reason, exchange } in &mut report.failed {
                let failure = seed.parse().ok().zip(exchange.as_ref());
                if let Some(hint) = failure.and_then(|(seed, error)| family_hint(own, seed, error)) {
                    *reason = format!("{reason}; {hint}");
                }
            }
        }
        self.add_keyless_advice(&mut report.failed).await;
        let is_mistake =
            |error: &ExchangeError| matches!(error, ExchangeError::NameInUse(_)) || error.is_other_host();
        if report.failed.iter().any(|seed| seed.exchange.as_ref().is_some_and(is_mistake))
            && self.num_members() <= 1
        {
            // The node has reached only itself, which must not hide the error.
            report.reached.clear();
        }
        lookups.resolved.outcome(report)
    }
}

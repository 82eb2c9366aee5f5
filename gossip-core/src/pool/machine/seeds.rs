//! Passes the seeds and their addresses to `parts/rejoin`, and begins the joins that it asks for.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tracing::debug;

use crate::base::addr::Target;
use crate::base::seed::host_of;
use crate::base::time::Time;
use crate::pool::api::action::{Action, Notice};
use crate::pool::api::joined::Joined;
use crate::pool::context::TaskKind;
use crate::pool::machine::Machine;
use crate::pool::parts::rejoin::JoinAttempt;

impl Machine {
    /// Replaces the configured seeds, and tries to join those that aren't members. The driver finds the new list in
    /// [`config`](Self::config).
    pub fn change_seeds(&mut self, now: Time, seeds: Vec<String>) {
        self.at(now);
        self.context.config.seeds = seeds;
        self.rejoin.on_change(&self.context);
        self.begin_own_wait();
        self.serve_rejoin();
    }

    /// The driver has begun to try added seeds, so [`wait_ready`](Self::wait_ready) has something to wait for.
    #[doc(hidden)]
    pub fn expect_seeds(&mut self, now: Time, seeds: &[String]) {
        self.at(now);
        self.rejoin.expect_seeds();
        self.withdraw_topics_until_ready();
        if !self.context.swim.has_peers() && !self.services.is_serving() {
            self.rejoin.expect_response(&self.context, seeds);
        }
        // The first attempt can take half a minute.
        if self.check_ready().is_err() || self.startup.has_follower_with_map {
            self.begin_own_wait();
        }
    }

    /// Whether the node has been given any address to join by itself.
    pub(crate) fn has_seeds(&self) -> bool {
        self.rejoin.has_seeds(&self.context)
    }

    /// The timeout of the first attempt to join added seeds.
    pub fn added_seeds_timeout(tcp_timeout: Duration) -> Duration {
        tcp_timeout.saturating_mul(3)
    }

    /// Keeps added `seeds` after the first attempt to join them, and reports its result `tried`. `leaves` is the number
    /// of [leaves](Self::leaves) before the application added them.
    pub fn handle_seeds_tried(&mut self, now: Time, seeds: Vec<String>, leaves: usize, tried: Joined) {
        // If no seed had an address, no join has undone an earlier leave.
        if self.has_left() && leaves == self.leaves_begun && !seeds.is_empty() {
            self.unawaited_join = self.join(now, Vec::new(), None).ok();
        }
        self.seeds.add(seeds);
        self.change_seeds(now, self.seeds.all());
        self.later_actions.push_back(Action::Tell(Notice::SeedsTried(tried)));
    }

    /// The response to `Action::Resolve`: the addresses of the seeds, and the number of seeds that could not be
    /// resolved. Joins those that aren't members.
    pub fn set_seeds(&mut self, now: Time, targets: Vec<Target>, unresolved: usize) {
        self.at(now);
        self.rejoin.on_seeds(&self.context, targets, unresolved);
        self.wake_roll();
        self.serve_rejoin();
    }

    /// How long a seed's name may have no address without a warning.
    pub(crate) fn seed_restart_grace(&self) -> Duration {
        self.rejoin.restart_grace(&self.context)
    }

    /// Joins seeds that have been resolved while others are still pending, unless they are members.
    pub fn try_seeds(&mut self, now: Time, targets: Vec<Target>) {
        self.at(now);
        self.rejoin.on_some_seeds(&self.context, targets);
        self.serve_rejoin();
    }

    /// Notes the addresses of seeds whose names have both families, before they are set or tried.
    #[doc(hidden)]
    pub fn note_dual_stack(&mut self, addresses: Vec<SocketAddr>) {
        self.rejoin.on_dual_stack(addresses);
    }

    /// Notes the addresses of each seed, before they are set.
    pub(crate) fn note_seed_names(&mut self, seeds: Vec<(String, Vec<IpAddr>)>) {
        self.rejoin.on_seed_names(seeds.into_iter().map(|(seed, ips)| (host_of(&seed), ips)).collect());
    }

    /// Notes which of the `seeds` of a join have no address, or none yet. They may be other nodes, which have the map.
    pub fn note_lookups(&mut self, seeds: &[String], unresolved: Vec<String>) {
        self.rejoin.on_called_names(seeds, unresolved);
        self.serve_rejoin();
    }

    #[inline]
    pub(super) fn serve_rejoin(&mut self) {
        if self.rejoin.must_advance() {
            self.advance_rejoin();
        }
    }

    #[inline(never)]
    fn advance_rejoin(&mut self) {
        self.startup.counted_version = None;
        while self.rejoin.must_advance() {
            for JoinAttempt { target, timeout } in self.rejoin.advance(&mut self.context) {
                let addr = target.addr;
                debug!(%addr, "joining again");
                let task = self.begin_join(TaskKind::Rejoin, vec![target], Some(timeout));
                self.rejoin.on_begun(&self.context, task, addr);
            }
        }
        let outlook = self.rejoin.outlook();
        if let Some(map) = &mut self.map {
            map.forget_sources(&self.context, |name| self.rejoin.is_lost(name));
            map.on_outlook(&self.context, outlook);
        }
    }
}

//! The state of a node.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use gossip_core::{CommandError, Error, Gossip, NodeName, PoolId};
use indexmap::IndexMap;
use tokio::time::sleep;

use super::bus::{Bus, RECENT};
use super::numbers::PoolFacts;
use super::pool::PoolView;
use crate::api::members::{NodeFacts, Snapshot, endpoint, is_meant};
use crate::base::json::Object;
use crate::base::text::Text;
use crate::base::time::now;

const NUMBERS_PERIOD: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Joining,
    Serving,
    ShuttingDown,
}

pub(crate) struct View {
    pub(crate) node: Gossip,
    pub(crate) bus: Bus,
    pub(crate) phase: Cell<Phase>,
    /// A pool or a task of the agent has ended, which happens only after a bug.
    pub(super) is_broken: Cell<bool>,
    pools: BTreeMap<PoolId, Rc<PoolView>>,
    started: String,
}

impl View {
    /// It shows the pools that the node has now. Their events appear once `notices::pass_on` runs for them.
    pub(crate) fn new(node: Gossip) -> Self {
        let pools = node.pools().into_iter().map(|pool| (pool.id(), Rc::new(PoolView::new(pool.to_async()))));
        Self {
            pools: pools.collect(),
            node,
            bus: Bus::default(),
            phase: Phase::Joining.into(),
            is_broken: Cell::new(false),
            started: now(),
        }
    }

    /// Sorted by id.
    pub(crate) fn pools(&self) -> impl ExactSizeIterator<Item = &Rc<PoolView>> + Clone {
        self.pools.values()
    }

    pub(crate) fn pool(&self, id: u64) -> Option<&Rc<PoolView>> {
        self.pools.get(&PoolId(id.try_into().ok()?))
    }

    /// Whether the node and all its pools run. A pool ends by itself only after a bug.
    pub(crate) fn is_running(&self) -> bool {
        self.node.is_running() && !self.is_broken.get()
    }

    /// Why the agent isn't ready, or `None` if it is.
    pub(crate) async fn readiness_problem(&self) -> Option<String> {
        match self.phase.get() {
            Phase::Joining => {}
            Phase::Serving => return None,
            Phase::ShuttingDown => return Some("shutting down".to_owned()),
        }
        let mut parts = vec!["joining".to_owned()];
        for view in self.pools() {
            let (id, config, missing) = (view.id(), view.pool.config(), view.members_missing());
            if missing > 0 {
                parts.push(format!(
                    "pool {id} is missing {missing} of {} members (min_members)",
                    config.min_members
                ));
            }
            // Other pools only wait for a first member.
            if (config.map_size > 0 || config.min_hosts > 1)
                && let Ok(Some(why)) = view.pool.why_not_ready().await
            {
                parts.push(format!("pool {id}: {why}"));
            }
        }
        Some(parts.join("; "))
    }

    /// If the task panics, `/healthz` fails and systemd's watchdog expires, so that the agent is restarted.
    pub(crate) fn supervised<T: Future<Output = ()>>(
        self: &Rc<Self>,
        task: T,
    ) -> impl Future<Output = ()> + use<T> {
        let view = Rc::clone(self);
        async move {
            if AssertUnwindSafe(task).catch_unwind().await.is_err() {
                view.is_broken.set(true);
                view.bus.log(
                    "error",
                    "a task of the agent has panicked; restart the agent, and please report this bug",
                );
            }
        }
    }

    async fn facts(&self) -> Result<Vec<PoolFacts>, Error> {
        let mut facts = Vec::new();
        for view in self.pools() {
            facts.push(PoolFacts::of(&view.pool).await?);
        }
        Ok(facts)
    }

    /// The whole state of the node. No event is published between its creation and the return.
    pub(crate) async fn snapshot(&self) -> Result<Snapshot, Error> {
        let facts = self.facts().await?;
        let (node, mut earlier) = (&self.node, self.bus.recent());
        Ok(Snapshot {
            time: now(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            started: self.started.clone(),
            node: NodeFacts {
                name: node.node_name().into(),
                addresses: node.local_addrs().iter().copied().map(endpoint).collect(),
                advertise: endpoint(node.advertise_addr()),
            },
            pools: self.pools().zip(&facts).map(|(view, facts)| view.snapshot(facts)).collect(),
            port: self.port_counters(),
            followers: self.bus.followers.count(),
            told: self.bus.published.get(),
            events: earlier.split_off(earlier.len().saturating_sub(RECENT)),
            earlier,
        })
    }

    fn port_counters(&self) -> Object {
        self.node.stats().rows().into_iter().fold(Object::new(), |all, (name, count)| all.with(name, count))
    }

    /// Samples the counters once a second, because no event reports them. That is also the followers' sign of life.
    pub(crate) async fn publish_numbers(self: Rc<Self>) {
        loop {
            sleep(NUMBERS_PERIOD).await;
            let Ok(facts) = self.facts().await else { continue };
            let pools = || self.pools().zip(&facts);
            for (view, facts) in pools() {
                view.sample(facts, &self.started);
            }
            if self.bus.followers.count() > 0 {
                let numbers: IndexMap<_, _> =
                    pools().map(|(view, facts)| (view.id().0, view.numbers(facts))).collect();
                self.bus.publish(
                    "numbers",
                    None,
                    Object::new().with("pools", numbers).with("port", self.port_counters()),
                );
            }
        }
    }

    /// Makes the pool forget a member or those of a host, and lists the dead ones as left at once.
    pub(crate) async fn forget(&self, view: &PoolView, target: &Text) -> Result<(), Error> {
        let meant: Vec<_> = {
            let records = view.records.borrow();
            let members = records.former.iter().map(|former| &former.member);
            members.filter(|member| is_meant(target, member)).map(|member| member.name().clone()).collect()
        };
        match view.pool.forget(&target.0).await {
            // The agent lists former members for longer than the pool tries to reconnect to them.
            Err(Error::Command(CommandError::UnknownMember(_))) if !meant.is_empty() => {}
            result => result?,
        }
        for name in &meant {
            self.publish_forgotten(view, name);
        }
        Ok(())
    }

    pub(super) fn publish_forgotten(&self, view: &PoolView, name: &NodeName) {
        let row = view.records.borrow_mut().former.forget(name);
        if let Some(row) = row {
            self.bus.publish("leave", Some(view.id()), row);
        }
    }
}

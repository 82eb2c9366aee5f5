//! The counters and warnings of a pool, for snapshots and for the event `numbers`.

use std::collections::VecDeque;
use std::net::IpAddr;

use gossip_core::config_keys::get;
use gossip_core::{AsyncPool, Error, Member, POOL_KEYS, PoolStats, State};
use indexmap::IndexMap;

use super::pool::{Listed, PoolView, Records, Sample};
use crate::api::members::{FORMER_MEMBERS_MAX, UnreachableRow, describe, endpoint};
use crate::base::json::Object;
use crate::base::text::Text;
use crate::base::time::now;

/// The samples of the traffic, one for each second.
const HISTORY: usize = 60;

/// The facts that must be requested from the pool's task. They are collected first, so that a snapshot needs no wait between its parts.
pub(super) struct PoolFacts {
    stats: PoolStats,
    hosts_missing: Vec<IpAddr>,
    hosts_refusing: Vec<IpAddr>,
    lost: Vec<Member>,
    unreachable: Vec<UnreachableRow>,
    has_keys: bool,
    not_ready: Option<String>,
}

impl PoolFacts {
    pub(super) async fn of(pool: &AsyncPool) -> Result<Self, Error> {
        let (stats, (hosts_missing, lost), hosts_refusing, (unreachable, _), keys, not_ready) = tokio::try_join!(
            pool.stats(),
            pool.absent(),
            pool.refusing_hosts(),
            pool.unreachable_nodes(),
            pool.keys(),
            pool.why_not_ready(),
        )?;
        let unreachable = unreachable.iter().map(|node| UnreachableRow {
            name: (&node.name).into(),
            endpoint: endpoint(node.advertised),
            seen_at: node.seen_at.map(|ip| ip.to_string()),
            text: node.to_string().as_str().into(),
        });
        let unreachable = unreachable.collect();
        Ok(Self {
            stats,
            hosts_missing,
            hosts_refusing,
            lost,
            unreachable,
            has_keys: !keys.is_empty(),
            not_ready,
        })
    }
}

impl PoolView {
    pub(super) fn snapshot(&self, facts: &PoolFacts) -> Object {
        let (config, members) = (self.pool.config(), self.pool.members());
        let setting = |name| get(POOL_KEYS, config, name).unwrap_or_default();
        let numbers = self.numbers(facts);
        let records = self.records.borrow();
        Object::new()
            .with("id", config.id.0)
            .with("framing", setting("framing"))
            .with("label", setting("label"))
            .with("map_size", config.map_size)
            .with("self", members.local().map(|own| Text::from(own.name())))
            .with("members", members.iter().map(|member| records.row(member)).collect::<Vec<_>>())
            .with("gone", records.former.iter().map(|former| former.row()).collect::<Vec<_>>())
            .with("history", &records.packet_history)
            .with("publication_history", &records.publication_history)
            .and(numbers)
    }

    pub(super) fn numbers(&self, facts: &PoolFacts) -> Object {
        let (records, machine) = (&mut *self.records.borrow_mut(), &facts.stats.machine);
        let mut counters: IndexMap<_, _> = facts.stats.rows().into_iter().collect();
        counters.insert("refused".to_owned(), machine.refused.occurred().map(|(_, count)| count).sum());
        counters.insert("callback_errors".to_owned(), facts.stats.callback_panics);
        let names = |records: &Records, has: fn(&Listed) -> bool| -> Vec<Text> {
            records.listed.iter().filter(|(_, listed)| has(listed)).map(|(name, _)| name.into()).collect()
        };
        Object::new()
            .with_some("unreachable", Some(&facts.unreachable).filter(|nodes| !nodes.is_empty()))
            .with_some("hosts_refusing", Some(&facts.hosts_refusing).filter(|hosts| !hosts.is_empty()))
            .with("hosts_missing", &facts.hosts_missing)
            .with("lost", records.unseen_deaths(&facts.lost))
            .with("encrypted", records.verifies_outgoing && facts.has_keys)
            .with("health_score", machine.health)
            .with("isolated", machine.isolated > 0 || records.probes_fail || self.suspects_everyone())
            .with(
                "others_ended",
                self.pool.num_members() == 1 && records.former.have_all_crashed(&facts.lost),
            )
            .with("first_contact", &records.first_contact)
            .with("not_ready", &facts.not_ready)
            .with("udp_blocked", names(records, |listed| listed.is_udp_blocked))
            .with("tcp_blocked", names(records, |listed| listed.is_tcp_blocked))
            .with("declared_dead", self.declared_dead.get())
            .with("stats", counters)
    }

    /// If all of several other members are suspected, this node is probably isolated.
    fn suspects_everyone(&self) -> bool {
        let members = self.pool.members();
        members.len() > 2 && members.iter().filter(|member| member.state != State::Suspect).nth(1).is_none()
    }

    /// Notes the traffic and the lost members. `started` is the time at which the counters were zero.
    pub(super) fn sample(&self, facts: &PoolFacts, started: &str) {
        let (records, stats) = (&mut *self.records.borrow_mut(), &facts.stats.machine);
        let add = |history: &mut VecDeque<Sample>, received, sent| {
            match history.len() {
                // A rate needs two samples.
                0 => history.push_back((started.to_owned(), 0, 0)),
                HISTORY => drop(history.pop_front()),
                _ => {}
            }
            history.push_back((now(), received, sent));
        };
        add(&mut records.packet_history, stats.packets_received, stats.packets_sent);
        add(&mut records.publication_history, stats.publications_received, stats.publications_sent);
        records.note_lost(&facts.lost);
    }
}

impl Records {
    fn note_lost(&mut self, lost: &[Member]) {
        let mut known = std::mem::take(&mut self.lost_since);
        self.lost_since =
            lost.iter().map(|it| (it.name().clone(), known.remove(it.name()).unwrap_or_else(now))).collect();
    }

    /// The lost members that have no other row. Each has the time at which this node learnt of its death.
    fn unseen_deaths(&mut self, lost: &[Member]) -> Vec<Object> {
        self.note_lost(lost);
        let is_unseen = |member: &&Member| {
            self.former.get(member.name().as_bytes()).is_none() && !self.listed.contains_key(member.name())
        };
        let unseen = lost.iter().filter(is_unseen).take(FORMER_MEMBERS_MAX);
        unseen.map(|member| describe(member).with("since", self.lost_since.get(member.name()))).collect()
    }
}

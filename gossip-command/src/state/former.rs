//! The members that have gone, and why they have died. The pool forgets a dead worker within seconds, and then reports it
//! as left.

use gossip_core::internal::runtime::worker::name::is_name_of_worker;
use gossip_core::{Death, Explanation, Member, NodeName, State};
use indexmap::IndexMap;

use crate::api::members::{FORMER_MEMBERS_MAX, describe};
use crate::base::json::Object;
use crate::base::text::Text;
use crate::base::time::now;

#[derive(Clone)]
pub(super) struct Former {
    pub(super) member: Member,
    since: String,
    /// It was dead, and `gossip forget` has turned it into a member that has left.
    is_forgotten: bool,
    /// The last explanation that the pool gave while it listed the member as dead.
    death: Option<Explanation>,
}

impl Former {
    pub(super) fn is_dead(&self) -> bool {
        self.member.state == State::Dead
    }

    pub(super) fn row(&self) -> Object {
        describe(&self.member)
            .with("since", &self.since)
            .with_some("forgotten", self.is_forgotten.then_some(true))
    }

    /// The explanation and its text, if that of the pool would hide a death. `present` is the pool's, if it has one.
    pub(super) fn explain(&self, present: Option<&Explanation>) -> Option<(Explanation, String)> {
        let is_dead_worker = self.is_dead() && is_name_of_worker(self.member.name().as_bytes());
        let is_hidden = present.is_none_or(|why| why.member.state == State::Left);
        let summary = if self.is_forgotten && present.is_none_or(|why| !why.member.state.is_live()) {
            "was dead, and has been forgotten\nthe pool no longer tries to reconnect to it"
        } else if is_dead_worker && is_hidden {
            "is dead\nit was a worker, so the pool no longer tries to reconnect to it"
        } else {
            return None;
        };
        let mut why = present.or(self.death.as_ref())?.clone();
        why.member.state = self.member.state;
        let conclusion = self.death.as_ref().map_or("it was declared dead", Explanation::conclusion);
        let (name, address) = (Text::from(self.member.name()), self.member.addr());
        Some((why, format!("{name} ({address}) {summary}\nconclusion: {conclusion}")))
    }
}

/// The latest come last.
#[derive(Default)]
pub(super) struct FormerMembers(IndexMap<NodeName, Former>);

impl FormerMembers {
    pub(super) fn get(&self, name: &[u8]) -> Option<&Former> {
        self.0.get(name)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Former> {
        self.0.values()
    }

    /// Returns its row.
    pub(super) fn add(&mut self, member: &Member) -> Object {
        self.push(Former { member: member.clone(), since: now(), is_forgotten: false, death: None })
    }

    fn push(&mut self, former: Former) -> Object {
        let row = former.row();
        self.remove(former.member.name());
        self.0.insert(former.member.name().clone(), former);
        if self.0.len() > FORMER_MEMBERS_MAX {
            self.0.shift_remove_index(0);
        }
        row
    }

    pub(super) fn remove(&mut self, name: &NodeName) {
        self.0.shift_remove(name);
    }

    pub(super) fn note_death(&mut self, why: Explanation) {
        if let Some(former) = self.0.get_mut(why.member.name()).filter(|_| why.member.state == State::Dead) {
            former.death = Some(why);
        }
    }

    /// Lists a dead member as left, and returns its new row. `None` if it is no longer listed as dead.
    pub(super) fn forget(&mut self, name: &NodeName) -> Option<Object> {
        let mut former = self.0.get(name).filter(|former| former.is_dead())?.clone();
        (former.member.state, former.since, former.is_forgotten) = (State::Left, now(), true);
        Some(self.push(former))
    }

    /// Whether the crash of every dead or `lost` member is proved, so that the network is not the cause.
    pub(super) fn have_all_crashed(&self, lost: &[Member]) -> bool {
        let has_crashed =
            |former: &Former| former.death.as_ref().is_some_and(|why| why.death == Some(Death::Crash));
        !self.0.is_empty()
            && self.iter().filter(|former| former.is_dead()).all(has_crashed)
            && lost.iter().all(|member| self.0.get(member.name()).is_some_and(has_crashed))
    }
}

//! The invariants of membership, checked on each node after every event.
//!
//! An [`Observer`] compares its node's member list with the one at the previous check. For each member, the incarnation
//! and then the state (alive, suspect, gone) may only rise, unless the member was forgotten in between or its name has
//! moved. The [`GroundTruth`] records the incarnations that nodes have announced, so that no node can list a higher one. It
//! also records where they run, so that no name moves away from a running process.
//!
//! Checks are cheap: they run only when a machine's version has changed, and members that have kept their position in
//! the table are compared without a search.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::base::addr::NodeAddr;
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::action::{Notice, UserMessage};
use crate::sim::checks::map::Expiries;
use crate::swim::node::{Member, State};

/// The highest incarnation that each node has announced in any of its runs, and the addresses of the running processes
/// with its name.
#[derive(Debug, Default)]
pub(crate) struct GroundTruth {
    claims: BTreeMap<NodeName, u32>,
    homes: BTreeSet<(NodeName, NodeAddr)>,
    pub(crate) expiries: Expiries,
}

impl GroundTruth {
    /// Records that the node `name` has announced this incarnation.
    pub(crate) fn claim(&mut self, name: &NodeName, incarnation: u32) {
        let claimed = self.claims.entry(name.clone()).or_default();
        *claimed = incarnation.max(*claimed);
    }

    /// Records that a process with this name has started or stopped at this address.
    pub(crate) fn settle(&mut self, name: &NodeName, addr: NodeAddr, runs: bool) {
        let home = (name.clone(), addr);
        _ = if runs { self.homes.insert(home) } else { self.homes.remove(&home) };
    }

    /// Whether no process with the member's name runs at the member's address.
    fn is_vacant(&self, member: &Member) -> bool {
        !self.homes.contains(&(member.name().clone(), member.node.addr))
    }

    fn allows(&self, member: &Member) -> Result<(), String> {
        match self.claims.get(member.name()) {
            Some(&claimed) if member.incarnation <= claimed => Ok(()),
            Some(claimed) => Err(format!("holds {}, which itself never went beyond {claimed}", show(member))),
            None => Err(format!("holds {}, a name that no node of its pool has", show(member))),
        }
    }
}

/// The member list of one run of a node, as of the last check.
#[derive(Debug, Default)]
pub(crate) struct Observer {
    reclaim: Duration,
    entries: Vec<SeenMember>,
    places: BTreeMap<NodeName, usize>,
    announced: BTreeSet<NodeName>,
    /// The relayed broadcasts that the application has received, by instance and sequence number.
    relayed: BTreeSet<(u64, u64)>,
    isolated: bool,
    /// The states that had changed at the last check.
    pub(crate) changes: Vec<(NodeName, State)>,
}

#[derive(Debug)]
struct SeenMember {
    member: Member,
    since: Time,
}

impl Observer {
    /// `reclaim` is the node's `dead_node_reclaim_time`.
    pub(crate) fn new(reclaim: Duration) -> Self {
        Self { reclaim, ..Self::default() }
    }

    /// Checks an event of the application: joins and leaves alternate, no relayed broadcast arrives twice, and
    /// *isolated* and *healed* alternate.
    pub(crate) fn on_notice(&mut self, notice: &Notice) -> Result<(), String> {
        let (member, fits) = match notice {
            Notice::Joined(member) => {
                (member, self.announced.insert(member.name().clone()) && member.state == State::Alive)
            }
            Notice::Left(member) => (member, self.announced.remove(member.name()) && !member.state.is_live()),
            Notice::Updated(member) => {
                (member, self.announced.contains(member.name()) && member.state == State::Alive)
            }
            Notice::Restarted(member) => (member, self.announced.contains(member.name())),
            Notice::Suspected(member) => {
                (member, self.announced.contains(member.name()) && member.state == State::Suspect)
            }
            Notice::Message(message) => return self.on_message(message),
            Notice::Isolated if std::mem::replace(&mut self.isolated, true) => {
                return Err("is told twice that it is isolated".to_owned());
            }
            Notice::Healed { .. } => {
                self.isolated = false;
                return Ok(());
            }
            _ => return Ok(()),
        };
        if fits { Ok(()) } else { Err(format!("is told of {} out of turn: {notice:?}", member.name())) }
    }

    fn on_message(&mut self, message: &UserMessage) -> Result<(), String> {
        let Some(origin) = &message.origin else { return Ok(()) };
        if self.relayed.insert((origin.instance, origin.sequence)) {
            Ok(())
        } else {
            Err(format!("is told twice of broadcast {} of {}", origin.sequence, origin.node))
        }
    }

    /// Checks the node's current member list. Returns the numbers of members that are alive, suspect, dead and have
    /// left.
    pub(crate) fn check(
        &mut self,
        now: Time,
        members: impl Iterator<Item = Member>,
        truth: &GroundTruth,
    ) -> Result<[u64; 4], String> {
        self.changes.clear();
        let before = std::mem::take(&mut self.entries);
        self.entries.reserve(before.len() + 1);
        let (mut met, mut counted) = (0, [0; 4]);
        for (place, member) in members.enumerate() {
            counted[member.state as usize] += 1;
            let stayed = before.get(place).filter(|entry| is_same(&entry.member, &member));
            let moved = || before.get(*self.places.get(member.name())?);
            let known = stayed.or_else(|| moved().filter(|entry| is_same(&entry.member, &member)));
            met += usize::from(known.is_some());
            if stayed.is_none() {
                self.places.insert(member.name().clone(), place);
            }
            let entry = self.compare(now, known, member, truth)?;
            self.entries.push(entry);
        }
        if met < before.len() {
            self.forget(&before)?;
        }
        if self.places.len() != self.entries.len() {
            return Err(format!("lists {} members of {} names", self.entries.len(), self.places.len()));
        }
        let live = counted[State::Alive as usize] + counted[State::Suspect as usize];
        if live != self.announced.len() as u64 {
            return Err(format!("holds {live} live members but told of {}", self.announced.len()));
        }
        Ok(counted)
    }

    fn compare(
        &mut self,
        now: Time,
        known: Option<&SeenMember>,
        member: Member,
        truth: &GroundTruth,
    ) -> Result<SeenMember, String> {
        if let Some(entry) = known.filter(|entry| is_unchanged(&entry.member, &member)) {
            return Ok(SeenMember { member, since: entry.since });
        }
        truth.allows(&member)?;
        if let Some(entry) = known {
            self.check_transition(now, entry, &member, truth)?;
        }
        let state = known.map(|entry| entry.member.state);
        if state != Some(member.state) {
            self.changes.push((member.name().clone(), member.state));
        }
        if member.state.is_live() != self.announced.contains(member.name()) {
            return Err(format!("holds {} without having told the application", show(&member)));
        }
        let since = known.filter(|entry| entry.member.state == member.state).map_or(now, |entry| entry.since);
        Ok(SeenMember { member, since })
    }

    /// Checks that a member's record may replace the previous one.
    fn check_transition(
        &self,
        now: Time,
        old: &SeenMember,
        new: &Member,
        truth: &GroundTruth,
    ) -> Result<(), String> {
        let before = &old.member;
        // In one event, a node may remove a dead member and add it again. That creates a new record.
        let is_new_record = !before.state.is_live() && !Arc::ptr_eq(&before.node, &new.node);
        let from = (before.incarnation, rank(before.state));
        let to = (new.incarnation, rank(new.state));
        let violation = if before.node.addr != new.node.addr {
            let reclaimable = !self.reclaim.is_zero() && now.since(old.since) > self.reclaim;
            let free = before.state == State::Left || before.state == State::Dead && reclaimable;
            let free = free || truth.is_vacant(before);
            (!free).then_some("moves a name that is not free")
        } else if to < from && !is_new_record {
            Some("goes back")
        } else if to == from && (before.state, new.state) == (State::Left, State::Dead) {
            // A change from dead to left is allowed: an operator has forgotten the member.
            Some("changes how a node went")
        } else {
            None
        };
        violation
            .map_or(Ok(()), |violation| Err(format!("{violation}: from {} to {}", show(before), show(new))))
    }

    /// Checks that only members that were dead or had left have been removed.
    fn forget(&mut self, before: &[SeenMember]) -> Result<(), String> {
        for entry in before {
            let name = entry.member.name();
            let place = self.places.get(name).and_then(|&place| self.entries.get(place));
            if place.is_some_and(|place| is_same(&place.member, &entry.member)) {
                continue;
            }
            self.places.remove(name);
            if entry.member.state.is_live() {
                return Err(format!("forgot {}", show(&entry.member)));
            }
        }
        Ok(())
    }
}

fn is_same(one: &Member, other: &Member) -> bool {
    Arc::ptr_eq(&one.node, &other.node) || one.name() == other.name()
}

fn is_unchanged(one: &Member, other: &Member) -> bool {
    Arc::ptr_eq(&one.node, &other.node) && one.incarnation == other.incarnation && one.state == other.state
}

/// The order of states. Within one incarnation, the state may only rise.
fn rank(state: State) -> u8 {
    match state {
        State::Alive => 0,
        State::Suspect => 1,
        State::Dead | State::Left => 2,
    }
}

/// Formats a member as one line.
pub(crate) fn show(member: &Member) -> String {
    format!("{} {} {} (incarnation {})", member.name(), member.addr(), member.state, member.incarnation)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::swim::node::{Meta, Node, Versions};

    fn member(name: &str, state: State, incarnation: u32) -> Member {
        let addr = NodeAddr::from(std::net::SocketAddr::from(([10, 0, 0, 1], 7946)));
        let node = Node { name: name.into(), addr, meta: Meta::default(), versions: Versions::default() };
        Member { node: Arc::new(node), state, incarnation }
    }

    /// An observer that has seen one member, at incarnation 3.
    fn observer_with(state: State) -> (Observer, GroundTruth) {
        let mut observer = Observer::new(Duration::ZERO);
        let mut truth = GroundTruth::default();
        truth.claim(&"a".into(), 9);
        observer.on_notice(&Notice::Joined(member("a", State::Alive, 3))).unwrap();
        if !state.is_live() {
            observer.on_notice(&Notice::Left(member("a", state, 3))).unwrap();
        }
        observer.check(Time::ZERO, [member("a", state, 3)].into_iter(), &truth).unwrap();
        (observer, truth)
    }

    fn then(before: State, members: &[Member]) -> Result<(), String> {
        let (mut observer, truth) = observer_with(before);
        for member in members.iter().filter(|member| member.state.is_live() && !before.is_live()) {
            observer.on_notice(&Notice::Joined(member.clone())).unwrap();
        }
        let node = &observer.entries[0].member.node.clone();
        let of_the_same_record =
            members.iter().map(|member| Member { node: Arc::clone(node), ..member.clone() });
        observer.check(Time::ZERO, of_the_same_record, &truth).map(|_| ())
    }

    #[test]
    fn incarnations_and_states_may_rise() {
        assert_eq!(then(State::Alive, &[member("a", State::Suspect, 3)]), Ok(()));
        assert_eq!(then(State::Suspect, &[member("a", State::Alive, 4)]), Ok(()));
        assert_eq!(then(State::Dead, &[member("a", State::Alive, 4)]), Ok(()));
        assert_eq!(then(State::Dead, &[member("a", State::Left, 3)]), Ok(()));
        assert_eq!(then(State::Left, &[]), Ok(()));
    }

    #[test]
    fn an_invalid_transition_is_reported() {
        let cases = [
            (State::Suspect, &[(State::Alive, 3)][..], "goes back"),
            (State::Alive, &[(State::Alive, 2)], "goes back"),
            (State::Dead, &[(State::Alive, 3)], "goes back"),
            (State::Left, &[(State::Dead, 3)], "changes how a node went"),
            (State::Alive, &[(State::Alive, 10)], "never went beyond 9"),
            (State::Suspect, &[], "forgot"),
            (State::Alive, &[(State::Alive, 3), (State::Alive, 3)], "lists 2 members of 1 names"),
        ];
        for (before, after, expected) in cases {
            let after: Vec<_> = after.iter().map(|&(state, number)| member("a", state, number)).collect();
            let error = then(before, &after).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn a_forgotten_member_may_return_with_a_lower_incarnation() {
        let (mut observer, truth) = observer_with(State::Dead);
        let reborn = member("a", State::Alive, 1);
        observer.on_notice(&Notice::Joined(reborn.clone())).unwrap();

        assert!(observer.check(Time::ZERO, [reborn].into_iter(), &truth).is_ok());
    }

    #[test]
    fn joining_and_leaving_alternate() {
        let (mut observer, _) = observer_with(State::Alive);

        assert!(observer.on_notice(&Notice::Joined(member("a", State::Alive, 4))).is_err());
        assert!(observer.on_notice(&Notice::Left(member("b", State::Dead, 1))).is_err());
    }
}

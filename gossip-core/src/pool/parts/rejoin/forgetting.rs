//! Which lost members an operator sees, and how they are forgotten.
//!
//! A node knows only the deaths since its start, and a worker those of [lost hosts](super::workers::lost_hosts) too. So a command
//! asks the members for theirs. A worker's further pools forget what its first pool has forgotten.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::net::IpAddr;

use super::Rejoin;
use super::lost::LOST_MAX;
use crate::base::compact;
use crate::base::name::NodeName;
use crate::pool::context::Context;
use crate::swim::diagnosis::evidence::Death;
use crate::swim::node::{Member, State};
use crate::swim::roster::Record;
use crate::wire::message::Dead;

impl Rejoin {
    /// The members to which this node tries to reconnect, and whether the crash of each is proved.
    pub(crate) fn own_lost_members(&self) -> impl Iterator<Item = (Member, bool)> {
        self.lost.members().zip(self.lost.deaths().map(|(_, death)| death == Death::Crash))
    }

    /// Those, and the ones that members have reported and of which this node knows no better.
    pub(crate) fn all_lost_members(&self, context: &Context) -> Vec<Member> {
        let is_news = |member: &&Member| {
            let record = context.swim.roster().last_known(member.name().as_bytes());
            !self.lost.contains(member.name()) && record.is_none_or(|record| record.state == State::Dead)
        };
        self.lost.members().chain(self.reported.iter().filter(is_news).cloned()).collect()
    }

    /// Replaces the reported members. Several members usually report the same ones.
    pub(crate) fn set_reported(&mut self, mut reported: Vec<Member>) {
        compact::sort_by_key(&mut reported, |member| (member.name().clone(), !member.incarnation));
        reported.dedup_by(|later, first| later.name() == first.name());
        reported.truncate(LOST_MAX);
        self.reported = reported;
    }

    /// A node is reported to have left, or has been forgotten. If it is a lost member, this node stops reconnecting to
    /// it and passes the message on.
    pub(crate) fn on_leave_message(&mut self, context: &mut Context, name: &[u8], incarnation: u32) {
        // This may have been the last lost member of a node that is alone.
        self.must_advance |= !context.swim.has_peers() && !self.lost.is_empty();
        self.workers.dead.on_forgotten(name);
        self.reported.retain(|member| member.name().as_bytes() != name || member.incarnation > incarnation);
        self.lost.on_leave_message(context, name, incarnation);
    }

    /// Makes all members stop reconnecting to a member, unless it responds. Returns false if the name is unknown.
    pub(crate) fn forget(&mut self, context: &mut Context, name: &NodeName) -> bool {
        let now = context.now();
        if let Some(record) = context.swim.roster().get(name.as_bytes()).filter(|it| it.state.is_live()) {
            let node = Cow::Borrowed(name.as_bytes());
            let dead = Dead { incarnation: record.incarnation, node: node.clone(), from: node };
            context.swim.handle_gone(now, None, &dead);
            self.lost.forget_when_gone(context, name, dead.incarnation);
            return true;
        }
        self.wake();
        let known = self.lost.forget(context, name.as_bytes());
        let place = self.reported.iter().position(|member| member.name() == name);
        let reported = place.map(|place| self.reported.remove(place).incarnation);
        let Some(incarnation) = known.max(reported) else {
            // A program may forget a member in each pool, although the further ones have followed the first.
            return context.is_later_pool() && self.lost.forgotten.iter().any(|node| node.name == *name);
        };
        if known < reported {
            context.swim.give_up(name.as_bytes(), incarnation);
        }
        self.workers.dead.on_forgotten(name.as_bytes());
        context.swim.notify_all_of_forgotten(now, name.clone(), incarnation);
        true
    }

    /// Forgets the other members with this address. Returns false if this node knows of none.
    pub(crate) fn forget_host(&mut self, context: &mut Context, host: IpAddr) -> bool {
        let listed = context.swim.roster().iter().map(Record::member);
        let mut members = self.all_lost_members(context);
        members.extend(listed.filter(|member| member.name() != context.swim.name()));
        members.retain(|member| member.addr().ip() == host);
        let names = members.iter().filter(|it| it.state != State::Left).map(|it| it.name().clone());
        for name in compact::collect::<_, BTreeSet<_>>(names) {
            self.forget(context, &name);
        }
        !members.is_empty() || self.lost.forgotten.iter().any(|node| node.addr.socket_addr().ip() == host)
    }

    /// The next member that this worker's further pools are to forget.
    pub(crate) fn take_forgotten(&mut self, context: &Context) -> Option<NodeName> {
        if context.is_later_pool() {
            return None;
        }
        self.lost.forgotten.pop_front().map(|node| node.name.clone())
    }

    /// The first pool has forgotten a member. If this pool still lists it, it is forgotten at its death.
    pub(crate) fn follow_first_pool(&mut self, context: &mut Context, name: &NodeName) {
        let live = context.swim.roster().get(name.as_bytes()).filter(|record| record.state.is_live());
        // The pools count incarnations separately.
        let incarnation = live.map_or(u32::MAX, |record| record.incarnation);
        self.on_leave_message(context, name.as_bytes(), incarnation);
    }
}

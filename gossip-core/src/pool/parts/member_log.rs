//! Logs the deaths of members and their returns: the first ones by name, and the rest of a wave in a summary.

use std::time::Duration;

use tracing::info;

use crate::base::evict::make_room;
use crate::base::limit::Quota;
use crate::base::name::NodeName;
use crate::base::printable::Line;
use crate::base::small_map::SmallMap;
use crate::base::time::{Span, Time};
use crate::pool::context::{Context, Timer};
use crate::swim::diagnosis::evidence::Death;
use crate::swim::effect::Effect;
use crate::swim::node::{Member, State};
use crate::swim::roster::Record;

/// In each period, this many changes get a record of their own. A summary lists as many names.
const NAMED: usize = 10;
const PERIOD: Duration = Duration::from_secs(10);

/// How many dead members are remembered, so that their return can be logged.
const DEAD_MAX: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct MemberLog {
    dead_since: SmallMap<NodeName, Time>,
    quota: Quota,
    died: Summary,
    returned: Summary,
}

/// The members that have got no record of their own.
#[derive(Debug, Default)]
struct Summary {
    count: usize,
    first_names: Vec<String>,
}

impl MemberLog {
    pub(crate) fn on_effect(&mut self, context: &mut Context, effect: &Effect) {
        match effect {
            Effect::Left(member) if member.state == State::Dead => self.on_death(context, member),
            Effect::Joined(member) => self.on_join(context, member),
            _ => {}
        }
    }

    fn on_death(&mut self, context: &mut Context, member: &Member) {
        make_room(&mut self.dead_since, DEAD_MAX, |since| *since);
        self.dead_since.insert(member.name().clone(), context.now());
        if !self.quota.take(context.now(), NAMED, PERIOD) {
            return self.died.add(context, member);
        }
        let cause = match context.swim.roster().get(member.name().as_bytes()).and_then(Record::death) {
            Some(Death::Crash) => "its process has ended",
            Some(Death::Isolation) => "no member responds to this node",
            _ => "it does not respond",
        };
        info!(member = %Line(member.name()), addr = %member.addr(), cause, "member is dead");
    }

    fn on_join(&mut self, context: &mut Context, member: &Member) {
        let Some(since) = self.dead_since.remove(member.name()) else { return };
        if !self.quota.take(context.now(), NAMED, PERIOD) {
            return self.returned.add(context, member);
        }
        let after = Span(context.now().since(since));
        info!(member = %Line(member.name()), addr = %member.addr(), %after, "member is back");
    }

    pub(crate) fn summarise(&mut self) {
        if let Some((count, first)) = self.died.take() {
            info!(count, first, "more members are dead");
        }
        if let Some((count, first)) = self.returned.take() {
            info!(count, first, "more members are back");
        }
    }
}

impl Summary {
    fn add(&mut self, context: &mut Context, member: &Member) {
        self.count += 1;
        if self.first_names.len() < NAMED {
            self.first_names.push(Line(member.name()).to_string());
        }
        if context.timers.get(Timer::MemberLog).is_none() {
            context.timers.set(context.now() + PERIOD, Timer::MemberLog);
        }
    }

    fn take(&mut self) -> Option<(usize, String)> {
        let Self { count, first_names } = std::mem::take(self);
        (count > 0).then(|| (count, first_names.join(", ")))
    }
}

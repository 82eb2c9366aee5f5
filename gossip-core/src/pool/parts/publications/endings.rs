//! Rule 7: a subscriber that has seen a publisher go without a goodbye tells the other subscribers, because that
//! publisher may never have reached them.
//!
//! Usually it has reached all. So that they don't all call each other, only a few begin at once, and the others stand
//! down when they have been told twice.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::publication::SUBSCRIBERS;
use crate::pool::api::rendezvous::fnv1a;
use crate::pool::context::Context;
use crate::pool::parts::publications::calls::{Attempts, Calls, Purpose};
use crate::pool::parts::publications::sources::Sources;
use crate::wire::publications::{EndedPublisher, HiddenRequest};

/// So many subscribers begin at once. Their number doubles with each further step.
const FIRST_TELLERS: usize = 4;
const STEP: Duration = Duration::from_secs(1);

/// A subscriber that has yet to begin stands down once so many have told it.
const TOLD_ENOUGH: u8 = 2;

/// A member that can't be reached at all is declared dead within this time, and then reports a loss by itself.
const TRIED_FOR: Duration = Duration::from_secs(120);

/// The most publishers whose ends are passed on at a time, and the most open requests for all of them.
const ENDINGS_MAX: usize = 256;
const OPEN_MAX: usize = 64;

/// By the publishers' instances.
#[derive(Debug, Default)]
pub(super) struct Endings(BTreeMap<u64, Ending>);

#[derive(Debug)]
struct Ending {
    publisher: EndedPublisher,
    /// `None` once this node has begun to tell the members.
    begins: Option<Time>,
    until: Time,
    untold: BTreeMap<NodeName, Attempts>,
}

impl Endings {
    pub(super) fn add(&mut self, context: &Context, publisher: EndedPublisher) {
        if self.0.len() >= ENDINGS_MAX {
            return;
        }
        let own = context.swim.name();
        // A successor of the publisher has subscribed after its end.
        let others =
            || context.servers.of(SUBSCRIBERS).filter(|(name, _)| *name != own && **name != publisher.name);
        let own_place = fnv1a(own.as_bytes()) ^ publisher.instance;
        let rank = others().filter(|(_, hash)| hash ^ publisher.instance < own_place).count();
        let steps = (rank / FIRST_TELLERS + 1).ilog2();
        let untold = others().map(|(name, _)| (name.clone(), Attempts::default())).collect();
        let begins = (steps > 0).then(|| context.now() + STEP * steps);
        self.0.insert(
            publisher.instance,
            Ending { publisher, begins, until: context.now() + TRIED_FOR, untold },
        );
    }

    pub(super) fn on_result(&mut self, now: Time, instance: u64, member: &NodeName, is_told: bool) {
        let Some(ending) = self.0.get_mut(&instance) else { return };
        if is_told {
            ending.untold.remove(member);
        } else if let Some(attempts) = ending.untold.get_mut(member) {
            attempts.on_failure(now);
        }
    }

    /// Returns when there is more to do.
    pub(super) fn advance(&mut self, context: &mut Context, calls: &mut Calls, sources: &Sources) -> Time {
        let (now, mut due) = (context.now(), Time::FAR);
        self.0.retain(|instance, ending| {
            ending.untold.retain(|member, _| context.servers.serves(member, SUBSCRIBERS));
            let stands_down = ending.begins.is_some() && sources.times_told(*instance) >= TOLD_ENOUGH;
            let is_over = ending.untold.is_empty() || now >= ending.until || context.swim.has_left();
            !is_over && !stands_down && sources.is_gone(*instance)
        });
        let mut open =
            self.0.values().flat_map(|it| it.untold.values()).filter(|it| it.open.is_some()).count();
        for (&instance, ending) in &mut self.0 {
            ending.begins.take_if(|begins| *begins <= now);
            if let Some(begins) = ending.begins {
                due = due.min(begins);
                continue;
            }
            for (member, attempts) in &mut ending.untold {
                // At the limit, the result of an open request causes the next call.
                if attempts.due() > now {
                    due = due.min(attempts.due());
                } else if open < OPEN_MAX {
                    let (name, publisher) = (context.swim.name().clone(), ending.publisher.clone());
                    let request = HiddenRequest::Ended { instance: context.instance(), name, publisher };
                    let purpose = Purpose::Ended(member.clone(), instance);
                    attempts.open =
                        Some(calls.begin(context, purpose, vec![member.clone()], request.encode()));
                    open += 1;
                }
            }
        }
        due
    }
}

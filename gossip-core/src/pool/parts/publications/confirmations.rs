//! Rule 2: a new subscriber asks each member until that lists it as a subscriber.
//!
//! The question is a request over a link. In a large pool, the notification of the subscription asks it first, and the ack
//! has the answer. A link opens only if an ack lacks the answer, or is overdue.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::publication::SUBSCRIBERS;
use crate::pool::context::Context;
use crate::pool::parts::publications::calls::{Attempts, Calls, Purpose};
use crate::pool::parts::publications::questions::{ask_if_listed, members};
use crate::wire::publications::Answer;

/// The longest wait for an ack. It leaves the link most of the time of the first call.
const ACK_WAIT: Duration = Duration::from_millis(500);

/// A missing ack leads to a link only while fewer questions than this are open. In an overloaded pool all acks are late,
/// and a connection to each member would add to the load.
const OPEN_MAX: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Confirmations {
    members: BTreeMap<NodeName, Confirmation>,
    /// The acks that are missing, as far as the last advance has counted them.
    missing_acks: usize,
}

#[derive(Debug)]
enum Confirmation {
    /// The member has been notified, and its ack is due at this time.
    ByAck(Time),
    ByLink(Attempts),
    Done,
}

impl Confirmations {
    /// Returns when there is more to do, or `None` if all members have confirmed.
    pub(super) fn advance(&mut self, context: &mut Context, calls: &mut Calls) -> Option<Time> {
        let (now, mut due) = (context.now(), None);
        let is_open = |it: &&Confirmation| matches!(it, Confirmation::ByLink(Attempts { open: Some(_), .. }));
        let mut open = self.members.values().filter(is_open).count();
        self.missing_acks = 0;
        for member in members(context).map(|record| record.node.name.clone()).collect::<Vec<_>>() {
            let confirmation = self.members.entry(member.clone()).or_insert_with(|| begin(context, &member));
            if matches!(confirmation, Confirmation::ByAck(until) if *until <= now && open < OPEN_MAX) {
                (*confirmation, open) = (Confirmation::ByLink(Attempts::default()), open + 1);
            }
            let next = match confirmation {
                Confirmation::Done => continue,
                Confirmation::ByAck(until) => {
                    self.missing_acks += 1;
                    // If it is overdue, it waits for the end of an open question.
                    if *until > now { *until } else { Time::FAR }
                }
                Confirmation::ByLink(attempts) => {
                    if attempts.due() <= now {
                        let purpose = Purpose::ListsMe(member.clone());
                        attempts.open = Some(ask_if_listed(context, calls, purpose, member));
                    }
                    attempts.due()
                }
            };
            due = Some(next.min(due.unwrap_or(Time::FAR)));
        }
        due
    }

    pub(super) fn on_answer(&mut self, now: Time, member: &NodeName, is_final: bool) {
        match self.members.get_mut(member) {
            Some(confirmation) if is_final => *confirmation = Confirmation::Done,
            Some(Confirmation::ByLink(attempts)) => attempts.on_failure(now),
            _ => {}
        }
    }

    /// A member has acknowledged a notification. Returns whether there is something to do.
    pub(super) fn on_ack(&mut self, member: &NodeName, is_listed: bool) -> bool {
        let was_awaited = matches!(self.members.get(member), Some(Confirmation::ByAck(_)));
        if is_listed {
            self.members.insert(member.clone(), Confirmation::Done);
            self.missing_acks = self.missing_acks.saturating_sub(was_awaited.into());
        } else if was_awaited {
            self.members.insert(member.clone(), Confirmation::ByLink(Attempts::default()));
        }
        self.missing_acks == 0 || !is_listed
    }

    /// An answer of this member no longer counts, because another process has its name.
    pub(super) fn forget(&mut self, member: &NodeName) {
        self.members.remove(member);
    }
}

fn begin(context: &mut Context, member: &NodeName) -> Confirmation {
    let now = context.now();
    if !context.swim.is_large_pool() || member == context.swim.name() {
        return Confirmation::ByLink(Attempts::default());
    }
    context.swim.ensure_notified(now, member);
    Confirmation::ByAck(now + context.config.probe_timeout.min(ACK_WAIT))
}

/// The payload of the ack for the member at `to`, if this node lists it as a subscriber: that member's boot id, and the
/// answer that a link would carry.
pub(super) fn write_answer(context: &Context, to: SocketAddr, next: u64) -> Option<Vec<u8>> {
    let record = context.record_at(to).filter(|it| context.servers.serves(&it.node.name, SUBSCRIBERS))?;
    let answer = Answer { is_yes: true, instance: context.instance(), next };
    Some([&record.last_boot_id().to_be_bytes()[..], &answer.encode()].concat())
}

/// The answer in the payload of an ack, if it is about this process.
pub(super) fn read_answer(context: &Context, payload: &[u8]) -> Option<Answer> {
    Answer::decode(payload.strip_prefix(&context.swim.start().to_be_bytes())?).filter(|answer| answer.is_yes)
}

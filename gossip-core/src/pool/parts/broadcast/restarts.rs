//! Orders two named messages that different processes of one member have sent.
//!
//! Each process numbers its messages from 1, and its instance is random. But an instance contains the start number,
//! and the member table says which start is the present one.

use super::Broadcast;
use super::envelope::RelayedBody;
use crate::pool::context::Context;

/// A member's restart is known after so many probe timeouts, once this node has asked about it.
const TIMEOUTS_TO_LEARN: u32 = 4;

/// How a message relates to the stored one of its origin and name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Precedence {
    /// There is none of another process, or that process is the earlier one.
    Later,
    Earlier,
    /// The member table may be out of date. The message is ignored for now, and a digest lists it again.
    Unknown,
}

impl Broadcast {
    pub(super) fn precedence(
        &self,
        context: &mut Context,
        body: &RelayedBody<'_>,
        topic: &[u8],
    ) -> Precedence {
        let instance = body.id.instance;
        let Some(stored) = self.store.latest(topic).filter(|stored| stored.id.instance != instance) else {
            return Precedence::Later;
        };
        if is_listed(context, body.origin, stored.id.instance) {
            // Either the message is old, or the member has restarted unnoticed.
            context.swim.check_reported_start(body.origin, start_of(instance));
            return Precedence::Unknown;
        }
        if !is_listed(context, body.origin, instance) {
            // Both processes have ended. The better guess is the order in which this node first heard of them.
            let is_earlier = self.seen.known_since(instance).zip(self.seen.known_since(stored.id.instance));
            let is_earlier = is_earlier.is_some_and(|(own, other)| own < other);
            return if is_earlier { Precedence::Earlier } else { Precedence::Later };
        }
        let is_settled = context.now().since(stored.came) > context.config.probe_timeout * TIMEOUTS_TO_LEARN;
        if stored.was_listed || is_settled {
            return Precedence::Later;
        }
        context.swim.check_reported_start(body.origin, start_of(stored.id.instance));
        Precedence::Unknown
    }
}

/// Whether `instance` is the last process of the member `origin` that the member table knows.
pub(super) fn is_listed(context: &Context, origin: &[u8], instance: u64) -> bool {
    context.swim.roster().last_known(origin).is_some_and(|record| record.last_start() == start_of(instance))
}

/// As in `Context::new`.
fn start_of(instance: u64) -> u64 {
    (instance >> 32).max(1)
}

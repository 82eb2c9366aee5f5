//! Received reliable messages. Each is delivered once, and its sender receives the application's verdict.
//!
//! A message arrives twice if its first connection broke before the verdict was sent. The copy has the same ticket, and
//! gets the same verdict.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tracing::debug;

use crate::base::ids::ExchangeId;
use crate::base::time::Time;
use crate::pool::api::action::{Action, UserMessage};
use crate::pool::context::Context;
use crate::pool::exchange::{Refusal, Verdict};
use crate::pool::parts::messages::receipts::{Novelty, Receipts};
use crate::pool::parts::messages::unproven::{Advice, UnprovenStreams};
use crate::wire::message::Ticket;

/// A peer with many messages sends the next one within this time.
const BETWEEN_MESSAGES: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(crate) struct Receiving {
    receipts: Receipts,
    /// The messages that the application has, by sender and sequence number, and the exchanges that brought them again.
    repeats: BTreeMap<(u64, u64), Vec<ExchangeId>>,
    /// The message that each exchange brought, while the application has it.
    open: BTreeMap<ExchangeId, Ticket>,
    unproven: UnprovenStreams,
}

impl Receiving {
    pub(crate) fn open(&self) -> usize {
        self.open.len()
    }

    /// The next message begins to arrive on a connection that was idle.
    pub(crate) fn on_begun(&self, context: &mut Context, id: ExchangeId) {
        if let Some(stream) = context.inbound(id) {
            stream.idle_since = Some(Time::FAR);
        }
    }

    /// A message has arrived, with a ticket if its sender waits for a verdict.
    pub(crate) fn on_message(
        &mut self,
        context: &mut Context,
        id: ExchangeId,
        bytes: Bytes,
        encrypted: bool,
        ticket: Option<Ticket>,
    ) {
        let at = context.now();
        let pool = context.config.id;
        let Some(stream) = context.inbound(id) else { return };
        stream.idle_since = Some(at);
        let from = stream.peer;
        let message =
            UserMessage { pool, bytes, from, sender: None, reliable: true, encrypted, at, origin: None };
        let Some(ticket) = ticket else { return context.deliver(message) };
        let number = (ticket.instance, ticket.sequence);
        if let Some(others) = self.repeats.get_mut(&number) {
            context.stats.messages_repeated += 1;
            // No more than there are connections, however often they are reopened.
            others.retain(|other| context.streams.contains_key(other));
            return others.push(id);
        }
        // Without encryption, whoever can record a message can also forge one.
        let name = ticket.to.as_ref().map(|to| &to.name).filter(|name| encrypted && !name.is_empty());
        if name.is_some_and(|name| name != context.swim.name()) {
            context.stats.messages_not_taken += 1;
            return respond(context, id, Err(Refusal::OtherName));
        }
        let novelty = self.receipts.register(&ticket, context.swim.start());
        // Without encryption, a wrong epoch doesn't suggest a recording.
        let asks = !encrypted && matches!(novelty, Novelty::Refused(_));
        context.stats.messages_repeated += u64::from(novelty != Novelty::New && !asks);
        match novelty {
            Novelty::New => {}
            Novelty::Repeated(verdict) => return respond(context, id, verdict),
            Novelty::Refused(why) => return respond(context, id, Err(why)),
            Novelty::Obsolete => return context.close(id),
        }
        self.repeats.insert(number, Vec::new());
        let known = context.swim.roster().get(ticket.from.as_bytes()).filter(|record| record.state.is_live());
        let message = UserMessage { sender: known.map(|record| record.node.name.clone()), ..message };
        self.open.insert(id, ticket);
        context.stats.messages_received += 1;
        context.act(Action::Deliver { id, message });
    }

    /// The application has accepted or refused the message of an [`Action::Deliver`].
    pub(crate) fn on_verdict(&mut self, context: &mut Context, id: ExchangeId, verdict: Verdict) {
        let Some(ticket) = self.open.remove(&id) else { return };
        let others = self.repeats.remove(&(ticket.instance, ticket.sequence)).unwrap_or_default();
        self.receipts.set_verdict(&ticket, verdict);
        match verdict {
            Ok(()) => context.stats.messages_taken += 1,
            Err(refusal) => {
                context.stats.messages_not_taken += 1;
                debug!(%refusal, "the application refused a message");
            }
        }
        std::iter::once(id).chain(others).for_each(|id| respond(context, id, verdict));
    }

    /// Closes an inbound connection, or returns false. If many have not delivered a complete message yet, it is one of
    /// those ([`UnprovenStreams`]). Otherwise it is the one that has been idle for longest, unless its next message is
    /// imminent. If `is_urgent`, any idle one will do, then one on which a message is arriving, and finally the one
    /// that has waited longest for the application.
    pub(crate) fn make_room(&mut self, context: &mut Context, is_urgent: bool) -> bool {
        match self.unproven.advise(context, is_urgent) {
            Advice::Close(id) => return crowd_out(context, id),
            Advice::Wait if !is_urgent => return false,
            Advice::Wait | Advice::Ignore => {}
        }
        let waiting = context
            .streams
            .iter()
            .filter_map(|(id, stream)| Some((self.open.contains_key(id), stream.idle_since?, *id)));
        let Some((waits, since, id)) = waiting.min() else { return false };
        if !is_urgent && (waits || context.now().since(since) < BETWEEN_MESSAGES) {
            return false;
        }
        crowd_out(context, id)
    }

    /// Closes idle inbound connections.
    pub(crate) fn close_idle(&self, context: &mut Context) {
        let streams = context.streams.iter().filter(|(_, stream)| stream.idle_since.is_some());
        let idle: Vec<_> = streams.map(|(id, _)| *id).filter(|id| !self.open.contains_key(id)).collect();
        // The latest acknowledgement may still be on its way.
        for id in idle {
            context.act(Action::Finish { id });
        }
    }
}

fn crowd_out(context: &mut Context, id: ExchangeId) -> bool {
    context.close(id);
    context.stats.streams_crowded_out += 1;
    true
}

fn respond(context: &mut Context, id: ExchangeId, verdict: Verdict) {
    let now = context.now();
    let generation = context.layers.generation();
    if let Some(stream) = context.inbound(id) {
        stream.idle_since = Some(now);
        let rests = stream.generation == generation;
        context.act(Action::Settle { id, verdict, rests });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::api::config::PoolConfig;
    use crate::pool::context::Purpose;

    #[test]
    fn a_connection_on_which_a_message_arrives_is_not_closed_while_another_is_idle() {
        let mut context = Context::of(PoolConfig::lan(1));
        let mut receiving = Receiving::default();
        let [busy, idle] = [1, 2].map(|sequence| {
            let id = context.add_stream(Purpose::Inbound, ([10, 0, 0, 2], 7).into());
            let ticket = Ticket { instance: 1, sequence, from: "n1".into(), to: None };
            receiving.on_message(&mut context, id, "one".into(), false, Some(ticket));
            receiving.on_verdict(&mut context, id, Ok(()));
            context.advance(context.now() + BETWEEN_MESSAGES);
            id
        });

        receiving.on_begun(&mut context, busy);

        assert!(receiving.make_room(&mut context, false));
        assert!(context.streams.contains_key(&busy) && !context.streams.contains_key(&idle));
        assert!(!receiving.make_room(&mut context, false), "it can wait");
        assert!(receiving.make_room(&mut context, true));
    }
}

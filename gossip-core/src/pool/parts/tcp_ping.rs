//! TCP pings of members that don't respond over UDP. If datagrams are lost, a member may still respond over TCP.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::base::ids::{AskId, ExchangeId};
use crate::base::name::NodeName;
use crate::base::time::Time;
use crate::pool::api::action::Question;
use crate::pool::context::{Context, Purpose, target};
use crate::pool::exchange::{ExchangeError, Opening};
use crate::swim::diagnosis::evidence::StreamPing;
use crate::swim::node::Node;

#[derive(Debug, Default)]
pub(crate) struct TcpPings {
    /// Pings that wait for the consent of the application.
    waiting: BTreeMap<AskId, TcpPing>,
    /// The numbers and receivers of pings in progress.
    running: BTreeMap<ExchangeId, (u32, Arc<Node>)>,
}

#[derive(Debug)]
struct TcpPing {
    seq: u32,
    node: Arc<Node>,
    deadline: Time,
}

impl TcpPings {
    pub(crate) fn begin(&mut self, context: &mut Context, seq: u32, node: Arc<Node>, deadline: Time) {
        if !context.allows_tcp_ping(&node.name) {
            return context.swim.stream_ping_ended(seq, StreamPing::NotTried);
        }
        let ping = TcpPing { seq, node, deadline };
        if !context.asks.allow_stream_ping {
            return self.send(context, ping);
        }
        // The other half of the remaining time is for the ping itself.
        let latest = context.now() + deadline.since(context.now()) / 2;
        let id = context.ask(Question::AllowStreamPing(ping.node.name.clone()), latest);
        self.waiting.insert(id, ping);
    }

    pub(crate) fn on_reply(&mut self, context: &mut Context, id: AskId, is_allowed: bool) {
        let Some(ping) = self.waiting.remove(&id) else { return };
        if is_allowed && ping.deadline > context.now() {
            self.send(context, ping);
        } else {
            context.swim.stream_ping_ended(ping.seq, StreamPing::NotTried);
        }
    }

    fn send(&mut self, context: &mut Context, TcpPing { seq, node, deadline }: TcpPing) {
        let opening = Opening::Ping { seq, node: node.name.clone() };
        let id = context.open(Purpose::TcpPing, target(&node), opening, deadline);
        self.running.insert(id, (seq, node));
    }

    pub(crate) fn receiver_of(&self, id: ExchangeId) -> Option<&NodeName> {
        self.running.get(&id).map(|(_, node)| &node.name)
    }

    pub(crate) fn on_ack(&self, context: &mut Context, id: ExchangeId) {
        if let Some(&(seq, _)) = self.running.get(&id) {
            if context.stats.streams_accepted > 0 {
                context.swim.note_reached();
            }
            context.swim.stream_ping_answered(context.now(), seq);
        }
    }

    pub(crate) fn on_end(&mut self, context: &mut Context, id: ExchangeId, error: Option<ExchangeError>) {
        let Some((seq, node)) = self.running.remove(&id) else { return };
        let Some(error) = error else { return };
        if matches!(&error, ExchangeError::Connect(broken) if broken.is_refusal()) {
            context.swim.stream_ping_refused(context.now(), seq);
        }
        if matches!(error, ExchangeError::Connect(_) | ExchangeError::ConnectTimeout) {
            context.swim.note_failed_connection(context.now(), &node);
        }
        context.swim.stream_ping_ended(seq, StreamPing::Failed(error.to_string()));
    }
}

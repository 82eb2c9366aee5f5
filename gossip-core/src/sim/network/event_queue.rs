//! The queue of future events.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use crate::base::addr::Target;
use crate::base::ids::{AskId, ExchangeId};
use crate::base::time::Time;
use crate::pool::api::action::Reply;
use crate::pool::api::joined::SeedError;
use crate::pool::exchange::Verdict;
use crate::pool::machine::crashes::WatchSignal;
use crate::sim::network::ports::HostId;
use crate::sim::network::stream::{Piece, Side, StreamId};
use crate::sim::random::Fingerprint;
use crate::wire::keyring::Keyring;

/// An event of the simulation.
#[derive(Debug)]
pub(crate) enum SimEvent {
    /// An input arrives at a node.
    Input(HostId, NodeInput),
    /// The retransmission timer of a stream fires.
    Resend { stream: StreamId, from: Side },
    /// A function that the scenario has scheduled is due.
    Scheduled(u64),
}

/// An input of a node.
#[derive(Debug)]
pub(crate) enum NodeInput {
    /// A datagram, prefix included.
    Packet { from: SocketAddr, to: SocketAddr, bytes: Vec<u8> },
    /// The next part of a stream, at that side of it.
    Piece { stream: StreamId, at: Side, piece: Piece },
    /// The machine's timer. It is ignored if the timer has been set again.
    Timer,
    /// No further input has arrived in time for the node's turn.
    EndOfTurn,
    /// An exchange's timer. It is ignored if the timer has been set again.
    ExchangeTimer(ExchangeId),
    /// A response for the machine. It is ignored if the node has restarted since `life`.
    Answer { life: u32, answer: NodeReply },
}

/// A response from the application, the disk or the name servers.
#[derive(Debug)]
pub(crate) enum NodeReply {
    /// The addresses of the configured seeds, and the number of seeds without one.
    Seeds {
        targets: Vec<Target>,
        by_seed: Vec<(String, Vec<IpAddr>)>,
    },
    /// The addresses of added seeds.
    AddedSeeds(Box<SeedAttempt>, Vec<Target>),
    Reply(AskId, Reply),
    /// The application refuses, for this reason.
    Refusal(AskId, String),
    /// The application is done with a reliable message.
    Verdict(ExchangeId, Verdict),
    /// From another pool of the process.
    Watch(WatchSignal),
    /// The time for a save of the map has passed.
    MapSaved,
    RollStored,
    KeysSaved,
    /// The content of the key file.
    KeysRead(Box<Keyring>),
}

/// The first attempt to join added seeds.
#[derive(Debug)]
pub(crate) struct SeedAttempt {
    pub(crate) seeds: Vec<String>,
    /// The number of leaves before they were added.
    pub(crate) leaves: usize,
    pub(crate) unresolved: Vec<SeedError>,
}

/// Future events, ordered by time and then by insertion.
#[derive(Debug, Default)]
pub(crate) struct EventQueue {
    events: BTreeMap<(Time, u64), SimEvent>,
    planned: u64,
}

impl EventQueue {
    /// Schedules `event` at `at`, after the events that already have that time.
    pub(crate) fn push(&mut self, at: Time, event: SimEvent) {
        self.planned += 1;
        self.events.insert((at, self.planned), event);
    }

    /// The next event no later than `limit`.
    pub(crate) fn pop(&mut self, limit: Time) -> Option<(Time, SimEvent)> {
        let next = self.events.first_entry().filter(|next| next.key().0 <= limit)?;
        let ((at, _), event) = next.remove_entry();
        Some((at, event))
    }
}

impl NodeInput {
    pub(crate) fn is_packet(&self) -> bool {
        matches!(self, Self::Packet { .. })
    }
}

impl SimEvent {
    /// Adds the node and the received bytes to a fingerprint. Any other difference between two runs changes later
    /// bytes.
    pub(crate) fn add_to_fingerprint(&self, fingerprint: &mut Fingerprint) {
        match self {
            Self::Input(node, input) => {
                fingerprint.word(node.index() as u64);
                match input {
                    NodeInput::Packet { bytes, .. } => fingerprint.bytes(bytes),
                    NodeInput::Piece { piece, .. } => fingerprint.bytes(piece.bytes()),
                    _ => {}
                }
            }
            Self::Resend { stream, .. } => fingerprint.word(stream.0),
            Self::Scheduled(number) => fingerprint.word(*number),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_happen_at_their_time_and_in_the_order_of_planning() {
        let mut queue = EventQueue::default();
        for (at, number) in [(2, 1), (1, 2), (2, 3), (1, 4)] {
            queue.push(Time::from_nanos(at), SimEvent::Scheduled(number));
        }

        let mut until = |at| {
            let next = || queue.pop(Time::from_nanos(at)).map(|(_, event)| format!("{event:?}"));
            std::iter::from_fn(next).collect::<Vec<_>>()
        };

        assert!(until(0).is_empty());
        assert_eq!(until(1), ["Scheduled(2)", "Scheduled(4)"]);
        assert_eq!(until(9), ["Scheduled(1)", "Scheduled(3)"]);
    }
}

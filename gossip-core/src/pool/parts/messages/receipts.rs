//! Recognises reliable messages that arrived before, however long ago, in bounded memory.
//!
//! A sender has one message at a time in each of its slots, so the latest sequence number of a slot covers all earlier
//! ones. A message in an unknown slot must have this node's *epoch*. The epoch begins as the node's boot
//! id, and rises whenever slots are forgotten. A live sender learns it from the refusal and tries again; a
//! recording can't do that, and a sender doesn't if an earlier process may have the message.

use std::collections::BTreeMap;

use crate::pool::exchange::{Refusal, Verdict};
use crate::wire::message::Ticket;

/// At this number of slots, the half that was used least recently is forgotten.
const SLOTS_MAX: usize = 16_384;

#[derive(Debug, Default)]
pub(super) struct Receipts {
    /// By sender and slot.
    latest: BTreeMap<(u64, u64), Receipt>,
    count: u64,
    purges: u64,
}

#[derive(Debug)]
struct Receipt {
    sequence: u64,
    /// The count of messages at its arrival.
    arrival: u64,
    /// `None` while the application has the message.
    verdict: Option<Verdict>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Novelty {
    New,
    Repeated(Verdict),
    /// Its sender has moved on, so nobody waits for a response.
    Obsolete,
    Refused(Refusal),
}

impl Receipts {
    /// Registers a message. `start` is this node's boot id.
    pub(super) fn register(&mut self, ticket: &Ticket, start: u64) -> Novelty {
        let known = self.latest.get(&slot(ticket));
        match known {
            Some(&Receipt { sequence, verdict: Some(verdict), .. }) if sequence == ticket.sequence => {
                return Novelty::Repeated(verdict);
            }
            Some(receipt) if receipt.sequence >= ticket.sequence => return Novelty::Obsolete,
            _ => {}
        }
        if let Some(to) = &ticket.to {
            let epoch = start + self.purges;
            let oldest = if known.is_some() { start } else { epoch };
            if !(oldest..=epoch).contains(&to.epoch) {
                return Novelty::Refused(Refusal::Outdated(epoch));
            }
        }
        self.count += 1;
        self.latest
            .insert(slot(ticket), Receipt { sequence: ticket.sequence, arrival: self.count, verdict: None });
        if self.latest.len() >= SLOTS_MAX {
            let mut arrivals: Vec<_> = self.latest.values().map(|receipt| receipt.arrival).collect();
            let median = *arrivals.select_nth_unstable(SLOTS_MAX / 2).1;
            self.latest.retain(|_, receipt| receipt.arrival >= median);
            self.purges += 1;
        }
        Novelty::New
    }

    pub(super) fn set_verdict(&mut self, ticket: &Ticket, verdict: Verdict) {
        let receipt = self.latest.get_mut(&slot(ticket));
        if let Some(receipt) = receipt.filter(|receipt| receipt.sequence == ticket.sequence) {
            receipt.verdict = Some(verdict);
        }
    }
}

/// Some senders name no slot, so each of their messages occupies one.
fn slot(ticket: &Ticket) -> (u64, u64) {
    (ticket.instance, ticket.to.as_ref().map_or(ticket.sequence, |to| to.slot.into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::message::Addressee;

    #[test]
    fn a_message_whose_slot_was_forgotten_is_not_new_again() {
        let mut receipts = Receipts::default();
        let mut register = |instance, sequence, epoch| {
            let to = Some(Box::new(Addressee { epoch, slot: 0, name: "".into() }));
            receipts.register(&Ticket { instance, sequence, from: "a".into(), to }, 70)
        };
        let last = SLOTS_MAX as u64;
        assert!((1..=last).all(|sender| register(sender, 5, 70) == Novelty::New));

        assert_eq!(register(1, 5, 70), Novelty::Refused(Refusal::Outdated(71)));
        assert_eq!(register(1, 6, 71), Novelty::New);
        assert_eq!(register(1, 5, 70), Novelty::Obsolete);
        assert_eq!(register(last, 6, 70), Novelty::New);
        assert!(receipts.latest.len() < SLOTS_MAX);
    }
}

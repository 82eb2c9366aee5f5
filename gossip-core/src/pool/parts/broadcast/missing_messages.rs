//! Messages that other members have and this node lacks.
//!
//! A message is requested only after a short wait, because most arrive by themselves. A request
//! without an answer is repeated, to the member that listed the message last.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use crate::base::time::Time;
use crate::pool::parts::broadcast::catalogue::Catalogue;
use crate::pool::parts::broadcast::envelope::Id;

/// Further messages are left out: a later digest lists them again.
pub(crate) const MISSING_MAX: usize = 4096;

/// Requests for one message. After that, a digest has to list it again.
const TRIES: u32 = 8;

#[derive(Debug, Default)]
pub(crate) struct MissingMessages {
    messages: BTreeMap<Id, MissingMessage>,
    /// No message is due earlier.
    first_due: Time,
}

#[derive(Debug)]
struct MissingMessage {
    from: SocketAddr,
    due: Time,
    tries: u32,
}

impl MissingMessages {
    /// The member at `from` has a message. A new one is requested at `due`.
    pub(crate) fn add(&mut self, id: Id, from: SocketAddr, due: Time) {
        let count = self.messages.len();
        match self.messages.get_mut(&id) {
            Some(missing) => missing.from = from,
            None if count < MISSING_MAX => {
                self.first_due = if count == 0 { due } else { due.min(self.first_due) };
                self.messages.insert(id, MissingMessage { from, due, tries: 0 });
            }
            None => {}
        }
    }

    /// Returns whether the message was requested.
    pub(crate) fn remove(&mut self, id: Id) -> bool {
        self.messages.remove(&id).is_some_and(|missing| missing.tries > 0)
    }

    /// Removes `last` and the earlier messages of its origin.
    pub(crate) fn remove_up_to(&mut self, last: Id) {
        self.messages.extract_if(Id { sequence: 0, ..last }..=last, |_, _| true).for_each(drop);
    }

    /// What to request now, by address. The same is due again after `patience`.
    pub(crate) fn take_due(&mut self, now: Time, patience: Duration) -> BTreeMap<SocketAddr, Catalogue> {
        let mut requests: BTreeMap<_, Catalogue> = BTreeMap::new();
        let mut first_due = Time::FAR;
        self.messages.retain(|id, missing| {
            if missing.due <= now {
                if missing.tries == TRIES {
                    return false;
                }
                missing.tries += 1;
                missing.due = now + patience;
                requests.entry(missing.from).or_default().insert(*id);
            }
            first_due = first_due.min(missing.due);
            true
        });
        self.first_due = first_due;
        requests
    }

    /// When to take what is due, perhaps in vain.
    pub(crate) fn first_due(&self) -> Option<Time> {
        (!self.messages.is_empty()).then_some(self.first_due)
    }

    pub(crate) fn len(&self) -> usize {
        self.messages.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(100);

    fn addr(port: u16) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, 1], port))
    }

    fn id(sequence: u64) -> Id {
        Id { instance: 1, sequence }
    }

    #[test]
    fn what_arrives_in_time_is_not_requested() {
        let mut missing = MissingMessages::default();
        missing.add(id(1), addr(1), Time::ZERO + TICK);

        assert!(missing.take_due(Time::ZERO, TICK).is_empty());
        assert!(!missing.remove(id(1)));
        assert!(missing.take_due(Time::ZERO + TICK, TICK).is_empty());
    }

    #[test]
    fn a_request_goes_again_to_the_latest_sender_and_ends_at_last() {
        let mut missing = MissingMessages::default();
        missing.add(id(1), addr(1), Time::ZERO);
        let mut asked = Vec::new();

        while let Some(due) = missing.first_due() {
            asked.extend(missing.take_due(due, TICK).into_keys());
            missing.add(id(1), addr(2), Time::FAR);
            if missing.first_due() == Some(Time::FAR) {
                break;
            }
        }

        assert_eq!((asked.len(), asked[0]), (TRIES as usize, addr(1)));
        assert!(asked[1..].iter().all(|asked| *asked == addr(2)));
    }

    #[test]
    fn the_number_of_missing_messages_is_bounded() {
        let mut missing = MissingMessages::default();

        (1..=2 * MISSING_MAX as u64).for_each(|sequence| missing.add(id(sequence), addr(1), Time::ZERO));

        assert_eq!(missing.len(), MISSING_MAX);
        assert!(missing.take_due(Time::ZERO, TICK)[&addr(1)].contains(id(MISSING_MAX as u64)));
        assert!(missing.remove(id(1)) && missing.len() == MISSING_MAX - 1);
    }
}

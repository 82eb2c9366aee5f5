//! When the network was in trouble. Promises with a time limit apply only outside of these periods.

use gossip_core::Time;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// A few packets in a hundred are lost.
    Loss,
    /// Some members can't reach each other: a partition, an outage, heavy loss or a suspended process.
    Cut,
}

#[derive(Default)]
pub struct Network {
    /// Each trouble that has begun, and its end.
    troubles: Vec<(Trouble, Time)>,
}

impl Network {
    pub fn begin(&mut self, trouble: Trouble, end: Time) {
        self.troubles.push((trouble, end));
    }

    /// Whether every packet since `time` has arrived.
    pub fn is_perfect_since(&self, time: Time) -> bool {
        self.troubles.iter().all(|&(_, end)| end < time)
    }

    /// Whether all members could reach each other since `time`.
    pub fn is_whole_since(&self, time: Time) -> bool {
        self.end_of_cuts().is_none_or(|end| end < time)
    }

    /// The end of the last cut, which may lie in the future.
    pub fn end_of_cuts(&self) -> Option<Time> {
        self.troubles.iter().filter(|(trouble, _)| *trouble == Trouble::Cut).map(|&(_, end)| end).max()
    }
}

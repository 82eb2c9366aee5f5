//! The quality of a network path: latency, loss, duplication and corruption.
//!
//! The latency is drawn for each packet, so a variable latency also reorders packets.

use std::time::Duration;

use crate::base::rng::Rng;

/// The quality of a network path.
#[derive(Debug, Clone, PartialEq)]
pub struct Quality {
    /// The one-way delay.
    pub latency: Latency,
    /// Share of packets that are lost, independently of each other: 0 to 1.
    pub loss: f64,
    /// Periods with a higher loss.
    pub bursts: Option<Bursts>,
    /// Share of datagrams that arrive twice.
    pub duplication: f64,
    /// Share of datagrams of which one bit is flipped on the way.
    pub corruption: f64,
}

impl Quality {
    /// A quiet local network: 0.2 to 1 ms, nothing lost.
    pub fn lan() -> Self {
        let latency = Latency::Uniform(Duration::from_micros(200), Duration::from_millis(1));
        Self { latency, loss: 0.0, bursts: None, duplication: 0.0, corruption: 0.0 }
    }

    /// A wide-area network: 40 ms and an exponential tail of 10 ms on average, 0.1 % lost.
    pub fn wan() -> Self {
        let latency = Latency::Tail { least: Duration::from_millis(40), mean: Duration::from_millis(10) };
        Self { latency, loss: 0.001, bursts: None, duplication: 0.0, corruption: 0.0 }
    }

    /// The same link losing this share of its packets.
    pub fn with_loss(self, loss: f64) -> Self {
        Self { loss, ..self }
    }

    /// The same link with bursts of loss.
    pub fn with_bursts(self, bursts: Bursts) -> Self {
        Self { bursts: Some(bursts), ..self }
    }

    /// The same link delivering this share of its datagrams twice.
    pub fn with_duplication(self, duplication: f64) -> Self {
        Self { duplication, ..self }
    }

    /// The same link damaging this share of its datagrams.
    pub fn with_corruption(self, corruption: f64) -> Self {
        Self { corruption, ..self }
    }

    /// The same link with another latency.
    pub fn with_latency(self, latency: Latency) -> Self {
        Self { latency, ..self }
    }
}

impl Default for Quality {
    fn default() -> Self {
        Self::lan()
    }
}

/// Time from one end of a link to the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Latency {
    /// Always the same; nothing is ever reordered.
    Fixed(Duration),
    /// Anything between the two.
    Uniform(Duration, Duration),
    /// At least `least`, and an exponentially distributed rest: most packets are quick,
    /// some are very late.
    Tail {
        /// The minimum.
        least: Duration,
        /// The mean of the additional delay.
        mean: Duration,
    },
}

impl Latency {
    /// One packet's time.
    fn draw(self, rng: &mut Rng) -> Duration {
        match self {
            Self::Fixed(time) => time,
            Self::Uniform(least, most) => least + rng.up_to(most.saturating_sub(least)),
            Self::Tail { least, mean } => least + mean.mul_f64(-(1.0 - rng.unit()).ln()),
        }
    }
}

/// Bursts of loss, in the Gilbert-Elliott model.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Bursts {
    /// Chance, with each packet, that a burst begins.
    pub begin: f64,
    /// Chance, with each packet, that it ends; its inverse is the length of a burst.
    pub end: f64,
    /// Share lost during it.
    pub loss: f64,
}

/// The random state of a computer's outgoing packets.
#[derive(Debug, Clone)]
pub(crate) struct Link {
    rng: Rng,
    bad: bool,
}

impl Link {
    pub(crate) fn new(seed: u64) -> Self {
        Self { rng: Rng::from_seed(seed), bad: false }
    }

    /// How long the next packet takes, or `None` if it is lost.
    pub(crate) fn carry(&mut self, quality: &Quality) -> Option<Duration> {
        let loss = self.loss(quality);
        let lost = self.rng.chance(loss);
        let latency = quality.latency.draw(&mut self.rng);
        if lost { None } else { Some(latency) }
    }

    /// The latency of the packet's duplicate, if it is duplicated.
    pub(crate) fn double(&mut self, quality: &Quality) -> Option<Duration> {
        let doubled = quality.duplication > 0.0 && self.rng.chance(quality.duplication);
        doubled.then(|| quality.latency.draw(&mut self.rng))
    }

    /// Flips a bit of the datagram by chance, and returns whether it did.
    pub(crate) fn corrupt(&mut self, quality: &Quality, datagram: &mut [u8]) -> bool {
        let damaged = quality.corruption > 0.0 && self.rng.chance(quality.corruption);
        if damaged && let Some(byte) = datagram.get_mut(self.rng.below(datagram.len())) {
            *byte ^= 1 << self.rng.below(8);
        }
        damaged
    }

    /// A length for the next piece of a stream, of which `rest` bytes are left. Mostly
    /// up to two segments, and sometimes only a few bytes, to test the readers.
    pub(crate) fn cut(&mut self, rest: usize) -> usize {
        let longest = if self.rng.chance(0.1) { 8 } else { 2 * 1460 };
        (1 + self.rng.below(longest)).min(rest)
    }

    fn loss(&mut self, quality: &Quality) -> f64 {
        let Some(bursts) = quality.bursts else { return quality.loss };
        let turn = if self.bad { bursts.end } else { bursts.begin };
        self.bad ^= self.rng.chance(turn);
        if self.bad { bursts.loss } else { quality.loss }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fates(quality: &Quality, packets: usize) -> Vec<Option<Duration>> {
        let mut link = Link::new(1);
        (0..packets).map(|_| link.carry(quality)).collect()
    }

    #[test]
    fn losses_come_near_the_given_share() {
        let lost = fates(&Quality::lan().with_loss(0.2), 10_000).iter().filter(|fate| fate.is_none()).count();

        assert!((1800..2200).contains(&lost), "{lost} of 10000");
    }

    #[test]
    fn bursts_lose_packets_in_a_row() {
        let bursts = Bursts { begin: 0.01, end: 0.1, loss: 1.0 };
        let fates = fates(&Quality::lan().with_bursts(bursts), 10_000);

        let runs: Vec<_> =
            fates.chunk_by(|a, b| a.is_none() == b.is_none()).filter(|run| run[0].is_none()).collect();
        let lost: usize = runs.iter().map(|run| run.len()).sum();

        assert!((5..20).contains(&(lost / runs.len())), "{lost} lost in {} bursts", runs.len());
    }

    #[test]
    fn a_tail_has_its_least_and_its_mean() {
        let least = Duration::from_millis(40);
        let mean = Duration::from_millis(10);
        let times = fates(&Quality::lan().with_latency(Latency::Tail { least, mean }), 10_000);

        let total: Duration = times.iter().flatten().sum();

        assert!(times.iter().flatten().all(|&time| time >= least));
        assert!((Duration::from_millis(49)..Duration::from_millis(51)).contains(&(total / 10_000)));
    }

    #[test]
    fn pieces_of_streams_are_never_empty_nor_longer_than_what_is_left() {
        let mut link = Link::new(3);

        assert!((0..1000).all(|_| link.cut(1) == 1));
        assert!((0..1000).all(|_| (1..=2920).contains(&link.cut(1 << 20))));
    }
}

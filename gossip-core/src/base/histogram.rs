//! Samples counted in fixed buckets, so that histograms of several pools can be added up.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

/// Buckets with an upper bound. One more bucket counts the larger samples.
pub const BOUNDS: usize = 15;

/// The unit and the buckets of a histogram.
pub trait Scale: fmt::Debug + Copy + Default + PartialEq + Eq + 'static {
    /// The largest sample of each bucket.
    const UPPER: [u64; BOUNDS];
    /// Recorded units per output unit.
    const PER_UNIT: f64;
}

/// Durations: recorded in nanoseconds, output in seconds, 1 ms to 60 s.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Seconds;

/// Sizes in bytes, 1 KiB to 16 MiB.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Bytes;

/// Lengths of queues, 0 to 20000.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Items;

const fn multiples(unit: u64, mut counts: [u64; BOUNDS]) -> [u64; BOUNDS] {
    let mut place = 0;
    while place < BOUNDS {
        counts[place] *= unit;
        place += 1;
    }
    counts
}

impl Scale for Seconds {
    /// Milliseconds.
    const UPPER: [u64; BOUNDS] =
        multiples(1_000_000, [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000, 30_000, 60_000]);
    const PER_UNIT: f64 = 1e9;
}

impl Scale for Bytes {
    /// Kibibytes.
    const UPPER: [u64; BOUNDS] =
        multiples(1 << 10, [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 16_384]);
    const PER_UNIT: f64 = 1.0;
}

impl Scale for Items {
    const UPPER: [u64; BOUNDS] = [0, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000, 20_000];
    const PER_UNIT: f64 = 1.0;
}

/// Number, sum and distribution of samples.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Histogram<S> {
    /// Samples in each bucket; the last one has no bound.
    buckets: [u64; BOUNDS + 1],
    sum: u64,
    scale: PhantomData<S>,
}

impl<S: Scale> Histogram<S> {
    /// Counts a sample.
    pub fn record(&mut self, sample: u64) {
        self.record_many(sample, 1);
    }

    /// Counts `times` equal samples.
    pub fn record_many(&mut self, sample: u64, times: u64) {
        let place = S::UPPER.iter().position(|upper| sample <= *upper).unwrap_or(BOUNDS);
        if let Some(bucket) = self.buckets.get_mut(place) {
            *bucket = bucket.saturating_add(times);
        }
        self.sum = self.sum.saturating_add(sample.saturating_mul(times));
    }

    /// How many samples there were.
    pub fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }

    /// All samples together, in the unit of the scale: seconds, bytes, items.
    pub fn sum(&self) -> f64 {
        self.sum as f64 / S::PER_UNIT
    }

    /// The upper bound of each bucket, in the unit of the scale, with the number of samples
    /// up to it. [`count`](Self::count) is the bucket without a bound.
    pub fn cumulative(&self) -> impl Iterator<Item = (f64, u64)> + '_ {
        let up_to = self.buckets.iter().scan(0, |total, bucket| {
            *total += bucket;
            Some(*total)
        });
        S::UPPER.iter().map(|upper| *upper as f64 / S::PER_UNIT).zip(up_to)
    }
}

impl Histogram<Seconds> {
    /// Counts a duration.
    pub fn time(&mut self, duration: Duration) {
        self.record(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX));
    }

    /// All durations together.
    pub fn total(&self) -> Duration {
        Duration::from_nanos(self.sum)
    }
}

impl Histogram<Bytes> {
    /// All sizes together, in bytes.
    pub fn total(&self) -> u64 {
        self.sum
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recording_many_equals_recording_one_by_one() {
        let mut singly = Histogram::<Items>::default();
        let mut together = Histogram::default();

        for _ in 0..7 {
            singly.record(3);
        }
        together.record_many(3, 7);

        assert_eq!(together, singly);
    }

    #[test]
    fn a_sample_is_counted_in_every_bucket_that_ends_at_it_or_later() {
        let mut histogram = Histogram::<Seconds>::default();

        for millis in [0, 1, 2, 3, 60_000, 60_001] {
            histogram.time(Duration::from_millis(millis));
        }

        let up_to: Vec<_> = histogram.cumulative().collect();
        assert_eq!(up_to[..3], [(0.001, 2), (0.002, 3), (0.005, 4)]);
        assert_eq!(up_to.last(), Some(&(60.0, 5)));
        assert_eq!(histogram.count(), 6);
        assert_eq!(histogram.total(), Duration::from_millis(120_007));
        assert_eq!(histogram.sum(), 120.007);
    }

    #[test]
    fn the_bounds_of_every_scale_rise() {
        fn rises<S: Scale>() -> bool {
            S::UPPER.is_sorted_by(|one, next| one < next)
        }

        assert!(rises::<Seconds>() && rises::<Bytes>() && rises::<Items>());
        assert_eq!((Bytes::UPPER[0], Bytes::UPPER[BOUNDS - 1]), (1 << 10, 16 << 20));
    }

    #[test]
    fn the_sum_saturates() {
        let mut histogram = Histogram::<Seconds>::default();

        histogram.time(Duration::MAX);
        histogram.time(Duration::MAX);

        assert_eq!((histogram.count(), histogram.total()), (2, Duration::from_nanos(u64::MAX)));
    }
}
